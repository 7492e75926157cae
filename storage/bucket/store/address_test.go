package store

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// setAWS replaces all that the machine says of AWS by keys in the environment, and a file of profiles.
func setAWS(t *testing.T, profiles string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, profiles))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", writeFile(t, ""))
	t.Setenv("AWS_ACCESS_KEY_ID", "ENV")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
}

// The requests end in a function, so no name is resolved and no socket is opened.
func TestOnlyOptionsChangeServerAndIdentity(t *testing.T) {
	const keys = "aws_access_key_id = FILE\naws_secret_access_key = s\nregion = far\nendpoint_url = https://all.invalid\n"
	setAWS(t, "[default]\n"+keys+"[profile own]\n"+keys+"services = own\n[services own]\ns3 =\n  endpoint_url = https://s3.invalid\n")
	t.Setenv("AWS_REGION", "eu-west-1")
	for options, want := range map[string]string{
		"":                          "backups.s3.dualstack.eu-west-1.amazonaws.com/a as ENV in eu-west-1 []",
		"dual-stack=false":          "backups.s3.eu-west-1.amazonaws.com/a",
		"addressing=path":           "//s3.dualstack.eu-west-1.amazonaws.com/backups/a",
		"endpoint=http://h.invalid": "//h.invalid/backups/a",
		"endpoint=http://h.invalid&addressing=virtual": "//backups.h.invalid/a",
		"profile=default":                 "//all.invalid/backups/a as FILE in far",
		"profile=own&region=near":         "//s3.invalid/backups/a as FILE in near",
		"profile=misspelt":                "the AWS profile misspelt",
		"sse=AES256":                      "[AES256] []",
		"sse=aws:kms":                     "[aws:kms] []",
		"sse-kms-key=arn:aws:kms:r:1:k/2": "[aws:kms] [arn:aws:kms:r:1:k/2]",
		"sse=AES256&sse-kms-key=k":        "want sse=aws:kms",
		"region=eu;sse=AES256":            "& between its options",
		"region=eu?sse=AES256":            "& between its options",
		"sse":                             "with a value",
		"sse=AES256&sse=aws:kms":          "the option sse once",
		"sse=yes":                         "want AES256 or aws:kms",
	} {
		var got string
		s, _, err := Open("s3://backups?" + options)
		if err == nil {
			s.(*s3).transport.next = transportFunc(func(r *http.Request) (*http.Response, error) {
				_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
				scope := strings.Split(credential, "/")
				const sse = "X-Amz-Server-Side-Encryption"
				got = fmt.Sprintf("%s as %s in %s %v %v", r.URL, scope[0], scope[2], r.Header[sse], r.Header[sse+"-Aws-Kms-Key-Id"])
				return httptest.NewRecorder().Result(), nil
			})
			err = s.Put(t.Context(), "a", []byte("content"))
		}
		if !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%q: got %q and the error %v, want %q", options, got, err, want)
		}
	}
}

func TestAPrivateAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	bundle := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	for _, c := range []struct{ variable, profiles, want string }{
		{bundle, "", "<nil>"}, {"", "[default]\nca_bundle = " + bundle, "<nil>"}, {"", "", "AWS_CA_BUNDLE"}, {bundle + ".gone", "", "cannot be read"},
	} {
		setAWS(t, c.profiles)
		t.Setenv("AWS_CA_BUNDLE", c.variable)
		s, _, err := Open("s3://backups?region=r&endpoint=" + server.URL)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Delete(t.Context(), "a"); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: got the error %v", c, err)
		}
	}
}
