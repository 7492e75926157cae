//go:build linux || darwin

package servecmd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

func TestAPodFoundsNoClusterOverABackup(t *testing.T) {
	t.Parallel()
	used, keyFile := t.TempDir(), filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString([]byte("0123456789abcdefghijklmnopqrstuv"))), 0o600); err != nil {
		t.Fatal(err)
	}
	b, err := bucket.Open(used, keyFile)
	if err == nil {
		err = b.PutDescriptor(t.Context(), bucket.Descriptor{})
	}
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]string{
		"": "", config.NoBucket: "", t.TempDir(): "", used: "has the backup of an earlier cluster", filepath.Join(used, "unmounted"): "mount its disk",
	} {
		err := checkBucketIsNew(t.Context(), map[string]string{config.BucketURL: address, config.BucketKeyFile: keyFile})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the bucket %q: got the error %v, want %q", address, err, want)
		}
	}
}
