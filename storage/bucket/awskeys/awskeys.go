// Package awskeys finds AWS credentials, for the backup to S3 and for the IAM login of Amazon MSK.
//
// It uses the first of these sources that is configured:
//
//  1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN;
//  2. a profile in ~/.aws, with keys, a role, single sign-on or a credential_process;
//  3. a web identity (EKS with IRSA): AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN;
//  4. a container's endpoint (ECS, EKS Pod Identity): AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI;
//  5. the role of the instance, only with [Source.MayAskInstance].
//
// If that source fails, the caller gets its error. The next one is not tried, since it would be
// another identity. The chain of minio-go is not used, because it drops errors and goes on without keys.
// That of AWS is used only for roles, because its order differs: it puts a web identity before a profile.
package awskeys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// requestTimeout bounds the requests for one set of keys.
	requestTimeout = 10 * time.Second
	// rereadInterval is how long keys without an expiry are used before their source is read again.
	rereadInterval = time.Minute
	// retryInterval is the time after a failed renewal, while the former keys are valid.
	retryInterval = 10 * time.Second
)

// ErrNoSource means that no source of keys is configured.
var ErrNoSource = errors.New("no AWS credentials are configured")

// Keys sign requests to AWS.
type Keys struct {
	ID, Secret, SessionToken string
	Expires                  time.Time // zero: not known
}

// Source returns keys, and renews them. Any goroutine may call the methods.
type Source struct {
	// Profile is the only source, if it is not empty.
	Profile string
	// MayAskInstance allows requests to the metadata address of a cloud's instance.
	MayAskInstance bool

	mutex sync.Mutex
	last  *lookup
}

// lookup is one reading of the sources, for which several callers may wait.
type lookup struct {
	done    chan struct{} // closed when the other fields are set
	keys    Keys
	err     error
	renewAt time.Time
}

// Get returns valid keys. Those that expire are renewed after four fifths of their time. If that
// fails, they are used until they expire.
func (s *Source) Get(ctx context.Context) (Keys, error) {
	l := s.currentLookup()
	select {
	case <-l.done:
		return l.keys, l.err
	case <-ctx.Done():
		return Keys{}, fmt.Errorf("the AWS credentials have not come yet: %w", ctx.Err())
	}
}

// currentLookup returns the last lookup, or starts one if that is due.
func (s *Source) currentLookup() *lookup {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	var former Keys
	if s.last != nil {
		select {
		case <-s.last.done:
		default:
			return s.last
		}
		if time.Now().Before(s.last.renewAt) {
			return s.last
		}
		former = s.last.keys
	}
	l := &lookup{done: make(chan struct{})}
	s.last = l
	go func() {
		defer close(l.done)
		l.keys, l.err = s.find()
		// Keys expire by the wall clock, which goes on while a machine sleeps.
		switch now := time.Now().Round(0); {
		case l.err != nil && now.Before(former.Expires):
			l.keys, l.err, l.renewAt = former, nil, now.Add(min(retryInterval, former.Expires.Sub(now)))
		case l.err != nil: // the next call tries again
		case l.keys.Expires.IsZero():
			l.renewAt = now.Add(rereadInterval)
		default:
			l.renewAt = now.Add(l.keys.Expires.Sub(now) / 5 * 4)
		}
	}()
	return l
}

func (s *Source) profileName() string { return cmp.Or(s.Profile, os.Getenv("AWS_PROFILE"), "default") }

// Region returns the region of the environment or the profile, or "".
func (s *Source) Region() string {
	if region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")); region != "" {
		return region
	}
	values, _ := readProfile(s.profileName()) // Get reports the error if it needs the profile
	return values["region"]
}

// find returns the keys of the first source that is configured.
func (s *Source) find() (Keys, error) {
	if keys := (Keys{ID: os.Getenv("AWS_ACCESS_KEY_ID"), Secret: os.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: os.Getenv("AWS_SESSION_TOKEN")}); s.Profile == "" && keys.ID+keys.Secret != "" {
		return keys.Checked("the environment")
	}
	name := s.profileName()
	origin := "the AWS profile " + name
	values, err := readProfile(name)
	keys := Keys{ID: values["aws_access_key_id"], Secret: values["aws_secret_access_key"], SessionToken: values["aws_session_token"]}
	isChosen := s.Profile != "" || os.Getenv("AWS_PROFILE") != ""
	switch {
	// A service with a role often has no access to its home directory.
	case err != nil && (isChosen || !errors.Is(err, fs.ErrPermission)):
		return Keys{}, err
	case values["role_arn"] != "":
		return s.assumeRole(name, values)
	case keys.ID+keys.Secret != "":
		return keys.Checked(origin)
	case values["sso_role_name"] != "":
		return retrieve(origin, &credentials.FileAWSCredentials{Profile: name}, s.client())
	case values["credential_process"] != "":
		if keys, err = runProcess(values["credential_process"]); err != nil {
			return Keys{}, fmt.Errorf("the credential_process of %s: %w", origin, err)
		}
		return keys.Checked("the output of the credential_process of " + origin)
	case s.Profile != "" || isChosen && len(values) == 0:
		return Keys{}, fmt.Errorf("%s has no keys: %s", origin, ExportAdvice)
	}
	// The library's provider chooses by the same variables, and asks the instance if none is set.
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return retrieve("the web identity of AWS_WEB_IDENTITY_TOKEN_FILE", &credentials.IAM{Endpoint: os.Getenv("AWS_ENDPOINT_URL_STS"), Region: s.Region()}, s.client())
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return retrieve("the container's endpoint for credentials", &credentials.IAM{}, directClient)
	case s.MayAskInstance:
		return retrieve("the role of the instance", &credentials.IAM{Endpoint: strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")}, directClient)
	}
	return Keys{}, cmp.Or(err, ErrNoSource)
}

// ExportAdvice names a way to get keys from a source that this package lacks.
const ExportAdvice = "'aws configure export-credentials --format env' prints keys for the environment"

// directClient uses no proxy, which would see the keys, or answer with those of its own machine.
var directClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// retrieve returns the keys of one of the library's providers, which have no time limit of their own.
func retrieve(origin string, p credentials.Provider, client *http.Client) (Keys, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	v, err := p.RetrieveWithCredContext(&credentials.CredContext{Client: client, Context: ctx})
	if err != nil {
		return Keys{}, fmt.Errorf("could not get AWS credentials from %s: %w", origin, err)
	}
	return Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken, v.Expiration}.Checked("the response of " + origin)
}

// Checked returns the keys without surrounding space, or an error with their origin if one is missing.
func (k Keys) Checked(origin string) (Keys, error) {
	k.ID, k.Secret, k.SessionToken = strings.TrimSpace(k.ID), strings.TrimSpace(k.Secret), strings.TrimSpace(k.SessionToken)
	switch {
	case k.ID+k.Secret == "":
		return Keys{}, fmt.Errorf("there are no AWS keys in %s", origin)
	case k.ID == "" || k.Secret == "":
		return Keys{}, fmt.Errorf("AWS needs both the id of an access key and its secret, and there is only one in %s", origin)
	}
	return k, nil
}
