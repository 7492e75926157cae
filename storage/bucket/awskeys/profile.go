package awskeys

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"gopkg.in/ini.v1"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// processTimeout bounds a credential_process, which may wait for its user.
const processTimeout = time.Minute

// runProcess returns the keys that a credential_process prints. The library would run it without a
// time limit, and would drop its error text.
func runProcess(command string) (Keys, error) {
	ctx, cancel := context.WithTimeout(context.Background(), processTimeout)
	defer cancel()
	shell, flag := "/bin/sh", "-c"
	if runtime.GOOS == "windows" {
		shell, flag = "cmd.exe", "/C"
	}
	process := exec.CommandContext(ctx, shell, flag, command)
	process.WaitDelay = time.Second
	out, err := process.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return Keys{}, fmt.Errorf("%w: %.300q", cmp.Or(ctx.Err(), err), bytes.TrimSpace(exit.Stderr))
	} else if err != nil {
		return Keys{}, err
	}
	var printed struct {
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	if json.Unmarshal(out, &printed) != nil { // its error may quote a secret
		return Keys{}, errors.New("the output is not the JSON that AWS defines")
	}
	return Keys{printed.AccessKeyID, printed.SecretAccessKey, printed.SessionToken, printed.Expiration}, nil
}

func configFile() string { return cmp.Or(os.Getenv("AWS_CONFIG_FILE"), inHome("config")) }

func credentialsFile() string {
	return cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), inHome("credentials"))
}

func inHome(name string) string {
	home, _ := os.UserHomeDir() // without one, the file is not found
	return filepath.Join(cmp.Or(home, "/"), ".aws", name)
}

// profileSyntax is that of Amazon's tools.
var profileSyntax = ini.LoadOptions{
	InsensitiveKeys: true, KeyValueDelimiters: "=", SpaceBeforeInlineComment: true, SkipUnrecognizableLines: true, IgnoreContinuation: true, PreserveSurroundedQuote: true,
}

// readProfile returns the values of a profile in the two files of Amazon's tools. Those in the credentials file win.
//
// The reader of AWS's library passes over a file that it may not read, and over the first profile after a byte-order
// mark. The next source of keys would then be used, which is another identity.
func readProfile(profile string) (map[string]string, error) {
	values := map[string]string{}
	for _, file := range []struct{ name, section string }{
		{configFile(), "profile " + profile}, {credentialsFile(), profile},
	} {
		text, err := readSmallFile(file.name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("the AWS profile %s: %w", profile, err)
		}
		parsed, err := ini.LoadSources(profileSyntax, text)
		if err != nil { // its text may quote a secret
			return nil, fmt.Errorf("the AWS profile %s: %s has a line that is neither [NAME] nor KEY = VALUE", profile, file.name)
		}
		for _, s := range parsed.Sections() {
			if name := strings.Join(strings.Fields(s.Name()), " "); name == file.section || name == profile && profile == "default" {
				maps.Copy(values, s.KeysHash())
			}
		}
	}
	for name, value := range values {
		if name != "credential_process" { // the shell reads its quotes
			values[name] = strings.Trim(value, `"'`)
		}
	}
	return values, nil
}

func readSmallFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s has more than %d bytes", name, maxFileBytes)
	}
	return text, err
}

const maxFileBytes = 1 << 20
