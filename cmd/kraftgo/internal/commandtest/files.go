package commandtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
)

// WriteFile writes text to a new file, and returns its name.
func WriteFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "moves.json")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// WritePrivate writes a file that others cannot read, and returns its name.
func WritePrivate(t *testing.T, dir, name, text string) string {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// WriteIn writes a file into a directory, and returns its path.
func WriteIn(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// PasswordDir returns a directory with the password of each user, which is its name after "secret of ".
func PasswordDir(t *testing.T, users ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, user := range users {
		if err := os.WriteFile(filepath.Join(dir, user), []byte("secret of "+user+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// LoginFlags returns the flags with which a command logs in at an address, with a password of PasswordDir.
func LoginFlags(t *testing.T, address, user string) []string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" + props.JavaLogin(nil, false, user, "secret of "+user)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"-b", address, "--command-config", name}
}

// NumberedLines returns a line for each number in a range.
func NumberedLines(from, to int) string {
	var out strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintln(&out, i)
	}
	return out.String()
}
