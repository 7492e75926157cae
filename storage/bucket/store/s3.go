package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/kraftgo/kraftgo/storage/bucket/awskeys"
)

// s3Tries is how often the library sends a request. Callers try again too, at their own pace.
const s3Tries = 3

// s3 is a prefix in a bucket of a server that speaks S3.
type s3 struct {
	client         minio.Core
	keys           *keyProvider
	bucket, prefix string             // the prefix is "" or ends with a slash
	encryption     encrypt.ServerSide // nil: uploads ask for none
	transport      watchedTransport
	// trust adds the private authorities to the transport. It runs at the first request, since a node opens
	// its bucket often, and uses only the first store.
	trust func() error
	// isGoogle says that the address begins with gs://. Such a store has no keys and trust.
	isGoogle bool
}

func openS3(u *url.URL) (*s3, error) {
	if err := checkAddress(u); err != nil {
		return nil, err
	}
	query := u.Query()
	endpoint, region, err := serverOf(query)
	if err != nil {
		return nil, err
	}
	if isOtherGoogleHost(endpoint) {
		return nil, errors.New("the endpoint of the bucket is a private or regional one of Google: begin the address with gs://, and give the keys in GS_ACCESS_KEY_ID and GS_SECRET_ACCESS_KEY")
	}
	encryption, err := encryptionOf(query)
	if err != nil {
		return nil, err
	}
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	keys := &keyProvider{source: awskeys.Source{Profile: query.Get("profile"), MayAskInstance: query.Get("instance-role") == "true"}}
	s := &s3{
		keys: keys, bucket: u.Host, prefix: prefixOf(u), encryption: encryption, transport: watchedTransport{transport},
		trust: sync.OnceValue(func() error { return keys.source.Trust(transport.TLSClientConfig) }),
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Creds: credentials.New(keys), Secure: endpoint.Scheme == "https", Transport: errorCheck{s},
		Region: region, BucketLookup: addressings[query.Get("addressing")], MaxRetries: s3Tries,
	})
	if err != nil {
		return nil, fmt.Errorf("the address of the bucket: %w", err)
	}
	if query.Get("dual-stack") == "false" {
		client.SetS3EnableDualstack(false)
	}
	s.client = *client
	return s, nil
}

// RoundTrip implements [http.RoundTripper]. A bad bundle of authorities matters only if the server needs it.
func (s *s3) RoundTrip(request *http.Request) (*http.Response, error) {
	bundleErr := s.trust()
	response, err := s.transport.RoundTrip(request)
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); !ok {
		return response, err
	}
	if bundleErr != nil {
		err = fmt.Errorf("%w, and %v", err, bundleErr) // not wrapped: a missing file must not pass for a missing object
	}
	return nil, fmt.Errorf("%w. Start kraftgo with the file of the server's CA in AWS_CA_BUNDLE", err)
}

// keyProvider gives the library the keys of a source.
type keyProvider struct {
	source      awskeys.Source
	isAnonymous atomic.Bool // the last request had no keys
}

// RetrieveWithCredContext implements [credentials.Provider]. Without any source, requests are not
// signed, which some servers accept.
func (p *keyProvider) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.source.Get(cmp.Or(c.Context, context.Background()))
	isAnonymous := errors.Is(err, awskeys.ErrNoSource)
	p.isAnonymous.Store(isAnonymous)
	switch {
	case isAnonymous:
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	case errors.Is(err, ErrNotFound): // a missing file with a token must not pass for a missing object
		return credentials.Value{}, errors.New(err.Error())
	}
	return credentials.Value{AccessKeyID: keys.ID, SecretAccessKey: keys.Secret, SessionToken: keys.SessionToken, SignerType: credentials.SignatureV4}, err
}

// Retrieve implements [credentials.Provider].
func (p *keyProvider) Retrieve() (credentials.Value, error) {
	return p.RetrieveWithCredContext(&credentials.CredContext{})
}

// IsExpired implements [credentials.Provider]. The source keeps the keys, so the library need not.
func (*keyProvider) IsExpired() bool { return true }

// explain adds the next step to an error of the server. The parameter right is what the request needs.
func (s *s3) explain(err error, right, name string) error {
	if err == nil {
		return nil
	}
	if s.isGoogle {
		right = strings.TrimPrefix(right, "s3:")
	}
	switch answer := minio.ToErrorResponse(err); {
	case answer.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", name, ErrNotFound)
	case answer.Code == minio.NoSuchBucket:
		return fmt.Errorf("the server has no bucket %s: create it, or correct the address", s.bucket)
	case answer.Code == "RetentionPolicyNotMet", answer.Code == "ObjectUnderActiveHold": // Google's; Object Lock keeps versions instead
		return fmt.Errorf("the server denies %s for %s/%s%s (%s): %w", right, s.bucket, s.prefix, name, withReason(answer.Code, answer.Message), ErrImmutable)
	case answer.StatusCode == http.StatusNotImplemented && isDirectoryBucket(s.bucket):
		return fmt.Errorf("%s for %s (%v): %w", right, s.bucket, err, ErrDirectoryBucket)
	case s.isGoogle && isDenial(answer.StatusCode):
		return fmt.Errorf("the server denies %s for %s/%s%s (%s): check the credentials and this machine's clock. They need the role roles/storage.objectUser, "+
			"and on Compute Engine the access scope storage-rw or cloud-platform", right, s.bucket, s.prefix, name, withReason(answer.Code, answer.Message))
	case answer.Code == minio.InvalidAccessKeyID || answer.Code == minio.SignatureDoesNotMatch:
		return fmt.Errorf("the server refuses the credentials (%s): check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and the region. The endpoint and the region of a profile count only with profile=NAME in the address", withReason(answer.Code, answer.Message))
	case answer.Code == "RequestTimeTooSkewed": // its status is that of a missing right
		return fmt.Errorf("the server refuses the time of the request (%w): set the clock of the machine that sent it, or that of the server", err)
	case answer.StatusCode == http.StatusForbidden && s.keys.isAnonymous.Load():
		return fmt.Errorf("the server denies %s for %s/%s%s, and %w: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add instance-role=true to the address for the role of this instance",
			right, s.bucket, s.prefix, name, awskeys.ErrNoSource)
	case answer.StatusCode == http.StatusForbidden:
		return fmt.Errorf("the server denies %s for %s/%s%s (%w): give credentials with that permission, for example in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", right, s.bucket, s.prefix, name, err)
	}
	return fmt.Errorf("%s for %s/%s%s: %w", right, s.bucket, s.prefix, name, err)
}

// ErrDirectoryBucket is the error for a kind of bucket that refuses Content-MD5, and lists objects in no order.
var ErrDirectoryBucket = errors.New("the name is that of a directory bucket (S3 Express One Zone), which is not supported, since it refuses every upload: use a general purpose bucket")

// isDirectoryBucket goes by the suffixes that Amazon reserves for such buckets and their access points.
func isDirectoryBucket(name string) bool {
	return strings.HasSuffix(name, "--x-s3") || strings.HasSuffix(name, "--xa-s3")
}

// CheckKind returns an error if an address names a kind of bucket that is not supported. [Open] accepts
// such an address, since the name may have no meaning on another server than Amazon's.
func CheckKind(address string) error {
	if u, err := url.Parse(address); err == nil && u.Scheme == "s3" && isDirectoryBucket(u.Host) {
		return fmt.Errorf("%s: %w", u.Host, ErrDirectoryBucket)
	}
	return nil
}

// Put implements [Store]. Content-MD5 is the one checksum that Object Lock and all servers accept.
func (s *s3) Put(ctx context.Context, name string, content []byte) error {
	_, err := s.client.Client.PutObject(countingStalls(ctx), s.bucket, s.prefix+name, bytes.NewReader(content), int64(len(content)),
		minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true, ServerSideEncryption: s.encryption})
	if minio.ToErrorResponse(err).Code == minio.AccessDenied && s.encryption == nil && !s.isGoogle {
		return fmt.Errorf("%w. If the bucket's policy demands encryption, add sse=AES256 or sse=aws:kms to the address", s.explain(err, "s3:PutObject", name))
	}
	return s.explain(err, "s3:PutObject", name)
}

// Get implements [Store].
func (s *s3) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	buffer, err := getInRanges(ctx, limit, buffer, func(ctx context.Context, from int) (objectRange, error) {
		var options minio.GetObjectOptions
		if err := options.SetRange(int64(from), int64(limit)-1); err != nil {
			return objectRange{}, err
		}
		body, info, header, err := s.client.GetObject(ctx, s.bucket, s.prefix+name, options)
		if from == 0 && minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
			return emptyObject, nil
		}
		return objectRange{body, info.Size, info.ETag, header.Get("Content-Range")}, err
	})
	return buffer, s.explain(err, "s3:GetObject", name)
}

// List implements [Store].
func (s *s3) List(ctx context.Context, folder, after string) iter.Seq2[string, error] {
	options := minio.ListObjectsOptions{Prefix: s.prefix + folder, Recursive: true}
	if after != "" {
		options.StartAfter = s.prefix + after
	}
	return func(yield func(string, error) bool) {
		for o := range s.client.ListObjectsIter(countingStalls(ctx), s.bucket, options) {
			if o.Err != nil {
				yield("", s.explain(o.Err, "s3:ListBucket", folder))
				return
			}
			// Consoles and some servers keep an empty object for each folder.
			if !strings.HasSuffix(o.Key, "/") && !yield(strings.TrimPrefix(o.Key, s.prefix), nil) {
				return
			}
		}
		if err := ctx.Err(); err != nil { // the library ends a cancelled listing as if it were complete
			yield("", err)
		}
	}
}

// Delete implements [Store].
func (s *s3) Delete(ctx context.Context, name string) error {
	if err := s.explain(s.client.RemoveObject(countingStalls(ctx), s.bucket, s.prefix+name, minio.RemoveObjectOptions{}), "s3:DeleteObject", name); !errors.Is(err, ErrNotFound) {
		return err
	}
	return nil
}
