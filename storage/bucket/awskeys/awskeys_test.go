package awskeys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type variables = map[string]string

// mockAWS stands in for STS, for the endpoint of a container, and for the metadata of an instance.
type mockAWS struct {
	url, dir                string
	requests, instanceCalls atomic.Int32
	isDown                  atomic.Bool
	released                chan struct{} // closed when /slow is to respond
}

func (m *mockAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.requests.Add(1)
	expires := time.Now().Add(time.Hour).Format(time.RFC3339)
	const keys = `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "s", "Token": "t", "Expiration": %q}`
	switch path := strings.TrimSuffix(r.URL.Path, "/"); {
	case m.isDown.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case path == "/sts" && r.FormValue("WebIdentityToken") == "token" && r.FormValue("RoleArn") == "arn":
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>WEB</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
	case path == "/sts" && r.FormValue("Action") == "AssumeRole" && r.FormValue("RoleArn") != "denied":
		_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		caller, _, _ := strings.Cut(credential, "/")
		fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>%s-%s%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<SessionToken>t</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`,
			caller, r.FormValue("RoleArn"), r.FormValue("ExternalId"), expires)
	case path == "/sts":
		http.Error(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>AccessDenied</Code><Message>Not authorized</Message></Error></ErrorResponse>`, http.StatusForbidden)
	case path == "/container" && r.Header.Get("Authorization") == "token":
		fmt.Fprintf(w, keys, "CONTAINER", expires)
	case path == "/empty":
		fmt.Fprint(w, "{}")
	case path == "/slow":
		<-m.released
	case strings.HasPrefix(path, "/latest/"):
		if m.instanceCalls.Add(1); strings.HasSuffix(path, "/role") {
			fmt.Fprintf(w, keys, "INSTANCE", expires)
		} else {
			fmt.Fprint(w, "role")
		}
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func startMock(t *testing.T) *mockAWS {
	m := &mockAWS{dir: t.TempDir(), released: make(chan struct{})}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL
	for name, text := range map[string]string{"token": "token", "config": `
[profile keys]
aws_access_key_id = FILE
aws_secret_access_key = s
[profile region]
region = eu-west-1
[profile process]
credential_process = echo '{"Version": 1, "AccessKeyId": "PROCESS", "SecretAccessKey": "s"}'
[profile failing]
credential_process = echo the vault is locked >&2; false
[profile role]
role_arn = first
source_profile = keys
[profile chained]
role_arn = second
external_id = 42
source_profile = role
[profile web]
role_arn = arn
web_identity_token_file = ` + filepath.Join(m.dir, "token") + `
[profile denied]
role_arn = denied
source_profile = keys
[profile instance]
role_arn = first
credential_source = Ec2InstanceMetadata
[profile indirect]
role_arn = second
source_profile = instance
[profile sso]
sso_start_url = ` + m.url + `
sso_account_id = 1
sso_role_name = r
`} {
		if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// setEnvironment replaces all variables of AWS. Every address leads to the mock.
func (m *mockAWS) setEnvironment(t *testing.T, values variables) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", m.dir)
	t.Setenv("USERPROFILE", m.dir)
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(m.dir, "config"))
	t.Setenv("AWS_ENDPOINT_URL_STS", m.url+"/sts")
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", m.url)
	for name, value := range values {
		t.Setenv("AWS_"+name, value)
	}
}

func TestTheFirstConfiguredSourceDecides(t *testing.T) {
	m := startMock(t)
	const web, container = "WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_FULL_URI"
	token := filepath.Join(m.dir, "token")
	for _, c := range []struct {
		environment variables
		want        string
	}{
		{variables{"ACCESS_KEY_ID": "ENV", "SECRET_ACCESS_KEY": "s", "PROFILE": "keys", web: token}, "ENV"},
		{variables{"ACCESS_KEY_ID": "ENV"}, "only one in the environment"},
		{variables{"PROFILE": "keys", web: token}, "FILE"},
		{variables{"PROFILE": "misspelt"}, "misspelt has no keys"},
		{variables{"PROFILE": "process"}, "PROCESS"},
		{variables{"PROFILE": "failing"}, "the vault is locked"},
		{variables{"PROFILE": "sso"}, "aws sso login"}, // without a cached token, no request is sent
		{variables{"PROFILE": "region", web: token, "ROLE_ARN": "arn", container: m.url + "/container"}, "WEB"},
		{variables{web: token, "ROLE_ARN": "other"}, "Not authorized"},
		{variables{container: m.url + "/container", "CONTAINER_AUTHORIZATION_TOKEN": "token"}, "CONTAINER"},
		{variables{container: m.url + "/container", "CONTAINER_AUTHORIZATION_TOKEN_FILE": token}, "CONTAINER"},
		{variables{container: m.url + "/container"}, "endpoint for credentials: 401"},
		{variables{container: m.url + "/empty"}, "no AWS keys in the response"},
	} {
		if runtime.GOOS == "windows" && c.want == "PROCESS" {
			continue // its command is for sh
		}
		m.setEnvironment(t, c.environment)
		keys, err := (&Source{MayAskInstance: true}).Get(t.Context())
		if keys.ID != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) || m.instanceCalls.Load() > 0 {
			t.Errorf("%v: got the key %q and the error %v after %d requests to the instance, want %q after none", c.environment, keys.ID, err, m.instanceCalls.Load(), c.want)
		}
	}
}

func TestTheInstanceIsAskedOnlyOnRequest(t *testing.T) {
	m := startMock(t)
	m.setEnvironment(t, nil)
	if _, err := new(Source).Get(t.Context()); !errors.Is(err, ErrNoSource) || m.requests.Load() > 0 {
		t.Errorf("got the error %v after %d requests, want ErrNoSource after none", err, m.requests.Load())
	}
	if keys, err := (&Source{MayAskInstance: true}).Get(t.Context()); keys.ID != "INSTANCE" {
		t.Errorf("got the key %q and the error %v, want the instance's key", keys.ID, err)
	}
}

func TestKeysAreRenewedAndOutlastAFailedRenewal(t *testing.T) {
	m, s := startMock(t), new(Source)
	m.setEnvironment(t, variables{"CONTAINER_CREDENTIALS_FULL_URI": m.url + "/container", "CONTAINER_AUTHORIZATION_TOKEN": "token"})
	expect := func(step string, wantKeys bool, wantRequests int32) {
		t.Helper()
		if _, err := s.Get(t.Context()); (err == nil) != wantKeys || m.requests.Load() != wantRequests {
			t.Fatalf("%s: got the error %v after %d requests, want keys (%t) after %d", step, err, m.requests.Load(), wantKeys, wantRequests)
		}
	}
	expect("the first call", true, 1)
	expect("the second call", true, 1)
	if left := time.Until(s.last.renewAt); left < 47*time.Minute || left > 48*time.Minute {
		t.Errorf("keys for an hour are renewed in %s, want 48 minutes", left)
	}
	m.isDown.Store(true)
	s.last.renewAt = time.Time{}
	expect("a failed renewal", true, 2)
	expect("the call after it", true, 2)
	s.last.renewAt, s.last.keys.Expires = time.Time{}, time.Now()
	expect("expired keys", false, 3)
	m.isDown.Store(false)
	expect("the source is back", true, 4)
}

func TestACallerNeedNotWaitForASlowSource(t *testing.T) {
	m, s := startMock(t), new(Source)
	m.setEnvironment(t, variables{"CONTAINER_CREDENTIALS_FULL_URI": m.url + "/slow"})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Get(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got the error %v, want that of the context", err)
	}
	close(m.released)
	<-s.last.done
}

func TestAProfileAssumesARole(t *testing.T) {
	m := startMock(t)
	for profile, want := range map[string]string{
		"role": "FILE-first", "chained": "FILE-first-second42", "web": "WEB", "denied": "Not authorized", "instance": "instance-role=true", "indirect": "disabled",
	} {
		m.setEnvironment(t, variables{"PROFILE": profile})
		keys, err := new(Source).Get(t.Context())
		isWanted := keys.ID == want && !keys.Expires.IsZero() || err != nil && strings.Contains(err.Error(), want)
		if !isWanted || m.instanceCalls.Load() > 0 {
			t.Errorf("%s: got the key %q and the error %v after %d requests to the instance, want %q after none", profile, keys.ID, err, m.instanceCalls.Load(), want)
		}
	}
}
