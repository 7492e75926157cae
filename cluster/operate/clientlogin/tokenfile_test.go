package clientlogin

import (
	"os"
	"path/filepath"
	"testing"
)

func TestATokenFileIsReadAsEditorsSaveIt(t *testing.T) {
	name := filepath.Join(t.TempDir(), "token")
	for _, file := range []string{"a.b", "\ufeffa.b\r\n", "\xff\xfea\x00.\x00b\x00\r\x00\n\x00", "\xfe\xff\x00a\x00.\x00b"} {
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readTokenFile(t.Context(), name, nil); got != "a.b" || err != nil {
			t.Errorf("the file %q gives %q and the error %v, want a.b", file, got, err)
		}
	}
}
