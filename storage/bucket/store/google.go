package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"cloud.google.com/go/compute/metadata"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// googleHost is the only host of Google that the S3 library accepts.
const googleHost = "storage.googleapis.com"

const googleRegion = "auto"

// isOtherGoogleHost reports whether an endpoint is a private or regional one of Google.
func isOtherGoogleHost(endpoint *url.URL) bool {
	return strings.Contains(endpoint.Hostname(), ".googleapis.com") && endpoint.Hostname() != googleHost
}

// openGoogle opens a bucket of Google Cloud Storage. Its XML API is that of S3, with HMAC keys or a bearer token.
func openGoogle(u *url.URL) (*s3, error) {
	if err := checkCloudAddress(u); err != nil {
		return nil, err
	}
	if u.Host == "" || u.Port() != "" {
		return nil, errors.New("the address of the bucket must begin with gs://BUCKET")
	}
	query := u.Query()
	endpoint, err := parseEndpoint(cmp.Or(query.Get("endpoint"), "https://"+googleHost), "")
	if err != nil {
		return nil, err
	}
	base, err := newTransport()
	if err != nil {
		return nil, err
	}
	s := &s3{bucket: u.Host, prefix: prefixOf(u), transport: watchedTransport{base}, isGoogle: true}
	var transport http.RoundTripper = errorCheck{&s.transport}
	id, secret := variable("GS_ACCESS_KEY_ID"), variable("GS_SECRET_ACCESS_KEY")
	if id == "" || secret == "" { // the library then signs nothing
		login := googleLogin{client: &http.Client{Transport: base, Timeout: firstStallLimit}, mayAskInstance: query.Get("instance-role") == "true"}
		// The margin covers a slow upload. The metadata service renews its token some minutes before the end.
		transport = bearerTransport{transport, oauth2.ReuseTokenSourceWithExpiry(nil, login, 2*time.Minute)}
	}
	host := endpoint.Host
	if isOtherGoogleHost(endpoint) {
		transport = hostTransport{next: transport, host: host, keyID: id, secret: secret}
		host = googleHost
	}
	client, err := minio.NewCore(host, &minio.Options{
		Creds: credentials.NewStaticV4(id, secret, ""), Secure: endpoint.Scheme == "https", Transport: transport,
		Region: googleRegion, BucketLookup: minio.BucketLookupPath, MaxRetries: s3Tries,
	})
	if err != nil {
		return nil, fmt.Errorf("the address of the bucket: %w", err)
	}
	s.client = *client
	return s, nil
}

// hostTransport sends each request to a host that the S3 library refuses.
type hostTransport struct {
	next          http.RoundTripper
	host          string
	keyID, secret string // "": requests are not signed
}

func (t hostTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.URL.Host = t.host
	request.Host = t.host
	// The library's signature covers the host that it knows.
	return t.next.RoundTrip(signer.SignV4(*request, t.keyID, t.secret, "", googleRegion))
}

// bearerTransport adds a token to each request.
type bearerTransport struct {
	next   http.RoundTripper
	tokens oauth2.TokenSource
}

func (t bearerTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	authorized := make(chan error, 1)
	go func() { // a source takes no context
		token, err := t.tokens.Token()
		if err == nil {
			token.SetAuthHeader(request)
		}
		authorized <- loginError("Google", err)
	}()
	select {
	case <-request.Context().Done():
		return nil, request.Context().Err()
	case err := <-authorized:
		if err != nil {
			return nil, err
		}
		return t.next.RoundTrip(request)
	}
}

// googleLogin gets tokens. The library's search for credentials would ask the metadata service without the operator's consent.
type googleLogin struct {
	client         *http.Client
	mayAskInstance bool
}

// Token implements [oauth2.TokenSource]. It reads the credentials each time, so a file can be replaced.
func (l googleLogin) Token() (*oauth2.Token, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), oauth2.HTTPClient, l.client), firstStallLimit)
	defer cancel()
	if text := variable("GOOGLE_CREDENTIALS"); text != "" {
		return l.tokenOf(ctx, []byte(text))
	}
	if name := variable("GOOGLE_APPLICATION_CREDENTIALS"); name != "" {
		text, err := os.ReadFile(name)
		if err != nil { // without the name, which is the key itself after a common mistake
			return nil, fmt.Errorf("the file in GOOGLE_APPLICATION_CREDENTIALS cannot be read: %w", errors.Unwrap(err))
		}
		return l.tokenOf(ctx, text)
	}
	if l.mayAskInstance {
		return instanceToken(ctx)
	}
	return nil, errors.New("there are no credentials: set GOOGLE_APPLICATION_CREDENTIALS, or both GS_ACCESS_KEY_ID and GS_SECRET_ACCESS_KEY, or add instance-role=true to the address for the identity of this instance or pod")
}

func (l googleLogin) tokenOf(ctx context.Context, text []byte) (*oauth2.Token, error) {
	text = textfile.Decode(text)
	var file struct {
		Type   google.CredentialsType `json:"type"`
		Source struct {
			File        string `json:"file"`
			Environment string `json:"environment_id"`
		} `json:"credential_source"`
	}
	switch err := json.Unmarshal(text, &file); {
	case err != nil, file.Type != google.ServiceAccount && file.Type != google.AuthorizedUser && file.Type != google.ExternalAccount:
		return nil, errors.New("want credentials as JSON in UTF-8, of the type service_account, authorized_user or external_account")
	case file.Type == google.ExternalAccount && (file.Source.File == "" || file.Source.Environment != "") && !l.mayAskInstance:
		return nil, errors.New("the credential_source is no file, so it may be a metadata service: add instance-role=true to the address to allow that")
	}
	// The exchange of an external token accepts no narrower scope.
	found, err := google.CredentialsFromJSONWithType(ctx, text, file.Type, "https://www.googleapis.com/auth/cloud-platform")
	if err != nil {
		return nil, err
	}
	return found.TokenSource.Token()
}

// instanceToken asks the metadata service. The library's source would remember for ever that the service
// was absent, as it can be in the first seconds of a pod.
func instanceToken(ctx context.Context) (*oauth2.Token, error) {
	text, err := metadata.GetWithContext(ctx, "instance/service-accounts/default/token")
	if err != nil {
		return nil, err
	}
	var token oauth2.Token
	if json.Unmarshal([]byte(text), &token) != nil || token.AccessToken == "" {
		return nil, errors.New("the metadata service has sent no token")
	}
	token.Expiry = time.Now().Add(time.Duration(token.ExpiresIn) * time.Second)
	return &token, nil
}
