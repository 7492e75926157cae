package clientlogin

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/storage/bucket/awskeys"
)

// This file has the IAM login of Amazon MSK. It has two forms: a mechanism of its own, and OAUTHBEARER
// with a token that the client makes. Both send a request for the action kafka-cluster:Connect, signed
// with AWS keys. The client never sends that request to AWS, and never sends the secret key.

const (
	iamMechanism          = "AWS_MSK_IAM"
	loginHandlerProperty  = "sasl.login.callback.handler.class"
	clientHandlerProperty = "sasl.client.callback.handler.class"
	iamBearerHandler      = "software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler"
	iamUserAgent          = "kraftgo"
	hashOfNothing         = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" // SHA-256 of the request's empty body
)

// UsesIAM reports whether properties, portable or not, ask for the IAM login of Amazon MSK.
func UsesIAM(properties map[string]string) bool {
	mechanism := properties["sasl.mechanism"]
	return mechanism == iamMechanism || mechanism == sasl.OAuthBearer && isAmazonClass(properties[loginHandlerProperty])
}

// isAmazonClass reports whether a class is one of Amazon's login library, which some programs have under a prefix of their own.
func isAmazonClass(name string) bool { return strings.Contains(name, "software.amazon.msk.auth.iam.") }

// iamLogin is the mechanism of either form.
type iamLogin struct {
	keys     aws.Credentials
	renewer  *awskeys.Source // replaces keys at each login; nil in a broker, and for keys that do not expire
	region   string          // for brokers whose names have none; it may be empty
	isBearer bool
}

// newIAMLogin returns the login for properties that have the keys.
func newIAMLogin(properties map[string]string) (iamLogin, error) {
	l := iamLogin{region: properties[awsRegion], isBearer: properties["sasl.mechanism"] == sasl.OAuthBearer, keys: aws.Credentials{
		AccessKeyID: properties[awsKeyID], SecretAccessKey: properties[awsSecretKey], SessionToken: properties[awsSessionToken],
	}}
	switch {
	case !l.keys.HasKeys():
		return l, fmt.Errorf("the IAM login lacks %s or %s; a broker never uses keys of its own", awsKeyID, awsSecretKey)
	case l.region != "" && !regionName.MatchString(l.region):
		return l, fmt.Errorf("the AWS region is %.40q: want a name such as eu-west-1", l.region)
	}
	return l, nil
}

var (
	regionName   = regexp.MustCompile(`^[a-z0-9-]{1,40}$`)
	regionInHost = regexp.MustCompile(`\.([a-z]+(?:-[a-z]+)+-\d+)\.amazonaws\.com(?:\.cn)?\.?$`)
)

// Name implements [clientsasl.Mechanism].
func (l iamLogin) Name() string {
	if l.isBearer {
		return sasl.OAuthBearer
	}
	return iamMechanism
}

// Authenticate implements [clientsasl.Mechanism].
func (l iamLogin) Authenticate(ctx context.Context, address string) (clientsasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	region := l.region
	if match := regionInHost.FindStringSubmatch(strings.ToLower(host)); match != nil {
		region = match[1]
	}
	if region == "" {
		return nil, nil, TokenError{fmt.Errorf("the name %s does not say in which AWS region it is: set %s in the client properties, or AWS_REGION", host, awsRegion)}
	}
	if l.isBearer {
		host = "kafka." + region + ".amazonaws.com"
	}
	if l.renewer != nil {
		keys, err := l.renewer.Get(ctx)
		if err != nil {
			return nil, nil, TokenError{err}
		}
		l.keys = aws.Credentials{AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.SessionToken}
	}
	signed, err := l.sign(ctx, host, region)
	if err != nil {
		return nil, nil, err
	}
	if l.isBearer {
		token := base64.RawURLEncoding.EncodeToString([]byte(signed.String() + "&User-Agent=" + iamUserAgent))
		return confirmingBearer{oauth.Auth{Token: token}.AsMechanism()}.Authenticate(ctx, address)
	}
	fields := map[string]string{"version": "2020_10_22", "host": host, "user-agent": iamUserAgent}
	for name, values := range signed.Query() {
		fields[strings.ToLower(name)] = values[0]
	}
	first, err := json.Marshal(fields)
	return l, first, err
}

// sign returns the URL of the request with its signature. It is valid for 15 minutes.
func (l iamLogin) sign(ctx context.Context, host, region string) (*url.URL, error) {
	query := url.Values{"Action": {"kafka-cluster:Connect"}, "X-Amz-Expires": {"900"}}
	request := &http.Request{Method: http.MethodGet, Header: http.Header{}, URL: &url.URL{Scheme: "https", Host: host, Path: "/", RawQuery: query.Encode()}}
	signed, _, err := signer.NewSigner().PresignHTTP(ctx, l.keys, request, hashOfNothing, "kafka-cluster", region, time.Now())
	if err != nil {
		return nil, err
	}
	return url.Parse(signed)
}

// Challenge implements [clientsasl.Session] for the mechanism AWS_MSK_IAM.
func (iamLogin) Challenge(response []byte) (done bool, next []byte, err error) {
	if len(response) == 0 {
		return false, nil, errors.New("the broker has not confirmed the IAM login")
	}
	return true, nil, nil
}
