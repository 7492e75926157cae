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
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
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

// readProfile returns the values of a profile in the two files of Amazon's tools. Those in the credentials file win.
func readProfile(profile string) (map[string]string, error) {
	values := map[string]string{}
	for _, file := range []struct{ name, section string }{
		{configFile(), "profile " + profile}, {credentialsFile(), profile},
	} {
		text, err := readSmallFile(file.name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("the AWS profile %s: %w", profile, err)
		}
		isInside := false
		for line := range strings.Lines(text) {
			line = strings.TrimSpace(line)
			if rest, ok := strings.CutPrefix(line, "["); ok {
				name, _, _ := strings.Cut(rest, "]")
				name = strings.Join(strings.Fields(name), " ")
				isInside = name == file.section || name == profile && profile == "default"
			} else if name, value, ok := strings.Cut(line, "="); ok && isInside {
				name = strings.ToLower(strings.TrimSpace(name))
				if name == "credential_process" || name == "ca_bundle" {
					values[name] = strings.TrimSpace(value)
				} else if words := strings.Fields(value); len(words) > 0 { // a comment may follow
					values[name] = strings.Trim(words[0], `"'`)
				}
			}
		}
	}
	return values, nil
}

// readSmallFile returns the text of a file without its byte order mark.
func readSmallFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	switch {
	case len(text) > maxFileBytes:
		return "", fmt.Errorf("%s has more than %d bytes", name, maxFileBytes)
	case bytes.IndexByte(text, 0) >= 0:
		return "", fmt.Errorf("%s is not UTF-8: save it as that", name)
	}
	return strings.TrimPrefix(string(text), "\ufeff"), err
}

const maxFileBytes = 1 << 20
