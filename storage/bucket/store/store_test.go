package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
)

func list(ctx context.Context, s Store, folder, after string) (names []string, err error) {
	for name, err := range s.List(ctx, folder, after) {
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

// All stores behave alike. KRAFTGO_TEST_STORE adds a server, as in s3://bucket?endpoint=http://127.0.0.1:8333.
func TestStores(t *testing.T) {
	writeOnce := &Memory{}
	writeOnce.IsWriteOnce.Store(true)
	stores := map[string]Store{"memory": &Memory{}, "directory": Directory(t.TempDir()), "write-once": writeOnce}
	if address := os.Getenv("KRAFTGO_TEST_STORE"); address != "" {
		s, _, err := Open(strings.Replace(address, "?", "/"+rand.Text()+"?", 1))
		if err != nil {
			t.Fatal(err)
		}
		stores["server"] = s
	}
	for name, s := range stores {
		t.Run(name, func(t *testing.T) {
			ctx, want := t.Context(), []string{"0.json"}
			for i := range 1010 { // more than a page of S3
				want = append(want, fmt.Sprintf("a/%04d", i))
			}
			if name == "directory" { // each is synced
				want = want[:20]
			}
			for _, name := range append(want, "b/1") {
				if err := s.Put(ctx, name, []byte("of "+name)); err != nil {
					t.Fatal(err)
				}
			}
			for limit, want := range map[int]string{4: ">of b", 100: ">of b/1"} {
				if got, err := s.Get(ctx, "b/1", limit, []byte(">")); string(got) != want || err != nil {
					t.Errorf("Get of %d bytes: got %q and the error %v, want %q", limit, got, err, want)
				}
			}
			if s == Store(writeOnce) {
				putErr, deleteErr := s.Put(ctx, "b/1", nil), s.Delete(ctx, "b/1")
				got, err := s.Get(ctx, "b/1", 100, nil)
				if !errors.Is(putErr, ErrImmutable) || !errors.Is(deleteErr, ErrImmutable) || string(got) != "of b/1" {
					t.Errorf("Put gives %v, Delete %v, and Get then %q and %v; want two refusals and the old content", putErr, deleteErr, got, err)
				}
				writeOnce.IsWriteOnce.Store(false) // the policy ends
			}
			putErr := s.Put(ctx, "b/1", nil)
			if got, err := s.Get(ctx, "b/1", 4, nil); len(got) > 0 || err != nil || putErr != nil {
				t.Errorf("an object that is replaced by an empty one: got %q, and the errors %v and %v", got, putErr, err)
			}
			err := errors.Join(s.Delete(ctx, "b/1"), s.Delete(ctx, "b/1"))
			if _, getErr := s.Get(ctx, "b/1", 1, nil); err != nil || !errors.Is(getErr, ErrNotFound) {
				t.Errorf("Delete gives %v, and Get then %v; want none and that it is not found", err, getErr)
			}
			for _, c := range []struct {
				folder, after string
				want          []string
			}{{"", "", want}, {"a/", "a/0003", want[5:]}, {"a/", "a/001", want[11:]}, {"c/", "", nil}} {
				if got, err := list(ctx, s, c.folder, c.after); !slices.Equal(got, c.want) || err != nil {
					t.Errorf("List of %q after %q: got %d names and the error %v, want %d in order", c.folder, c.after, len(got), err, len(c.want))
				}
			}
		})
	}
}

func TestAMissingDirectoryIsNoEmptyStore(t *testing.T) {
	s := Directory(filepath.Join(t.TempDir(), "unmounted"))
	_, getErr := s.Get(t.Context(), "a", 1, nil)
	_, listErr := list(t.Context(), s, "a/", "")
	for _, err := range []error{getErr, listErr, s.Put(t.Context(), "a/b", nil), s.Delete(t.Context(), "a")} {
		if err == nil || errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), "mount its disk") {
			t.Errorf("got the error %v, want one about the directory", err)
		}
	}
}

func TestAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"s3://b/prod/": "s3://b/prod", "s3://b": "s3://b", "s3://b/p?region=r&endpoint=http://h:1": "s3://b/p?endpoint=http://h:1&region=r",
		"gs://b/p/": "gs://b/p", "gs://b?region=r": `"region"`, "gs:/b": "too few slashes", "gs://u:secret@b": "has a login",
		"azure://acc/c/p/?endpoint=http://h/acc": "azure://acc/c/p?endpoint=http://h/acc", "azure://acc": "ACCOUNT/CONTAINER", "azure://acc.blob.core.windows.net/c": "bare name",
		"azure://acc/c?sv=1&sig=secret": "has a login", "AccountName=a;AccountKey=secret": "has a login",
		"s3://b?endpoint=https://storage-mine.p.googleapis.com": "begin the address with gs://",
		"https://b/p": "want s3://", "s3://u:secret@b/p": "has a login", "s3://h:9000/b": "?endpoint=", "s3://b?endpont=x": `"endpont"`, "s3://b?endpoint=h": "must be https://",
	} {
		if _, got, err := Open(address); err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret@")) {
			t.Errorf("%s: got %q and the error %v, want %q", address, got, err, want)
		}
	}
}

// The error of a request names what is wrong with the credentials, and never means a missing object.
func TestS3ExplainsItsCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/latest/"): // the metadata of an instance; each of its steps accepts this
			fmt.Fprint(w, `{"Code": "Success", "AccessKeyId": "ROLE", "SecretAccessKey": "s"}`)
		case strings.Contains(r.Header.Get("Authorization"), "Credential=ROLE/"):
			w.WriteHeader(http.StatusNoContent)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{"CONFIG_FILE": none, "SHARED_CREDENTIALS_FILE": none, "ENDPOINT_URL_STS": server.URL, "EC2_METADATA_SERVICE_ENDPOINT": server.URL} {
		t.Setenv("AWS_"+name, value)
	}
	for _, c := range []struct{ option, tokenFile, want string }{
		{"", "", "no AWS credentials are configured"}, {"&instance-role=true", "", "<nil>"}, {"&instance-role=true", none, "AWS_WEB_IDENTITY_TOKEN_FILE: open " + none},
	} {
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", c.tokenFile)
		s, _, err := Open("s3://backups/p?region=r&endpoint=" + server.URL + c.option)
		if err == nil {
			err = s.Delete(t.Context(), "a")
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: got the error %v, want %q", c, err, c.want)
		}
	}
}

func TestS3BlamesAWrongClockAndNoRight(t *testing.T) {
	s := &s3{keys: &keyProvider{}}
	err := s.explain(minio.ErrorResponse{StatusCode: http.StatusForbidden, Code: "RequestTimeTooSkewed"}, "s3:ListBucket", "points/")
	if text := err.Error(); !strings.Contains(text, "set the clock") || strings.Contains(text, "credentials") {
		t.Errorf("got the error %q, want advice about the clock alone", text)
	}
}

func TestADirectoryBucketIsNamedAndStillOpens(t *testing.T) {
	setAWS(t, "")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotImplemented) }))
	defer server.Close()
	for name, want := range map[string]bool{"link--use1-az4--x-s3": true, "point--use1-az4--xa-s3": true, "link-x-s3": false} {
		address := "s3://" + name + "/p?region=r&endpoint=" + server.URL
		kindErr := CheckKind(address)
		putErr := mustOpen(t, address).Put(t.Context(), "a", nil)
		if errors.Is(kindErr, ErrDirectoryBucket) != want || errors.Is(putErr, ErrDirectoryBucket) != want {
			t.Errorf("%s: got the errors %v and %v; want that they name a directory bucket: %t", name, kindErr, putErr, want)
		}
	}
}
