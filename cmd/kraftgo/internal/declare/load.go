package declare

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// Input says where files and passwords come from.
type Input struct {
	Paths       []string  // files, directories, or "-" for Stdin
	Stdin       io.Reader // used only for "-"
	PasswordDir string    // has a file with the name of each user that names no other source; "": none

	// LookupEnv finds the variables that have passwords; nil: [os.LookupEnv].
	LookupEnv func(name string) (string, bool)
}

const (
	maxFileBytes     = 64 << 20
	maxPasswordBytes = 64 << 10
	stdinName        = "standard input"
)

// Load reads files and the passwords that they refer to. It returns [Problems] if they have mistakes.
func Load(in Input) (*State, error) {
	if in.LookupEnv == nil {
		in.LookupEnv = os.LookupEnv
	}
	var files []inputFile
	for _, path := range in.Paths {
		more, err := readPath(path, in.Stdin)
		if err != nil {
			return nil, err
		}
		files = append(files, more...)
	}
	p := parseFiles(files)
	// A schema may be in a .json file beside the YAML file that names it. Which files these are is known only now.
	if count := len(files); len(p.schemaFiles) > 0 {
		if files = slices.DeleteFunc(files, func(f inputFile) bool { return p.schemaFiles[absolute(f.name)] }); len(files) < count {
			p = parseFiles(files)
		}
	}
	if p.documents == 0 && len(p.problems) == 0 {
		return nil, errors.New("the input is empty: want topics, groups, users, acls, quotas or subjects, as 'kraftgo export' writes them")
	}
	// Names are compared here, since a file system that ignores case would give Alice the password of alice.
	passwordFiles := map[string]string{}
	if in.PasswordDir != "" {
		entries, err := os.ReadDir(in.PasswordDir)
		if err != nil {
			return nil, fmt.Errorf("--password-dir: %w", err)
		}
		for _, e := range entries {
			passwordFiles[e.Name()] = filepath.Join(in.PasswordDir, e.Name())
		}
	}
	for i := range p.state.users {
		u := &p.state.users[i]
		if err := u.readPassword(passwordFiles[u.name], in.LookupEnv); err != nil {
			p.fail(u.passwordAt, "the password of user %s: %v", u.name, err)
		}
	}
	if len(p.problems) > 0 {
		return nil, p.problems
	}
	return p.state, nil
}

// inputFile is a file with its text. Relative paths in it begin at dir.
type inputFile struct {
	name, dir string
	text      []byte
}

func parseFiles(files []inputFile) *parser {
	p := newParser()
	for _, f := range files {
		p.parseFile(f.name, f.dir, f.text)
	}
	return p
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

func readPath(path string, stdin io.Reader) (files []inputFile, _ error) {
	if path == "-" {
		text, err := readText(stdin, maxFileBytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", stdinName, err)
		}
		return []inputFile{{stdinName, "", text}}, nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	names := []string{path}
	if info.IsDir() {
		if names, err = filesBelow(path); err != nil {
			return nil, err
		}
		if len(names) == 0 {
			return nil, fmt.Errorf("the directory %s has no file whose name ends with .yaml, .yml or .json", path)
		}
	}
	for _, name := range names {
		text, err := readFile(name, maxFileBytes)
		if err != nil {
			return nil, err
		}
		files = append(files, inputFile{name, filepath.Dir(name), text})
	}
	return files, nil
}

// filesBelow returns the YAML and JSON files below a directory. It follows links, and skips names
// that begin with a dot: a mounted ConfigMap has each file as a link into such a directory.
func filesBelow(dir string) (files []string, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, err
		case info.IsDir():
			below, err := filesBelow(path)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
		case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path))):
			files = append(files, path)
		}
	}
	return files, nil
}

func readFile(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readText(f, limit)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

func readText(r io.Reader, limit int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(text)) > limit {
		err = fmt.Errorf("it has more than %d KiB", limit>>10)
	}
	return textfile.Decode(text), err
}

// readPassword sets the user's password from the source that the user names, or else from
// defaultFile. Only that last file may be missing.
func (u *user) readPassword(defaultFile string, lookupEnv func(string) (string, bool)) error {
	var text []byte
	var err error
	switch {
	case u.isDeleted:
		return nil
	case u.passwordVariable != "":
		value, isSet := lookupEnv(u.passwordVariable)
		if !isSet {
			return fmt.Errorf("the variable %s is not set", u.passwordVariable)
		}
		text = []byte(value)
	case u.passwordFile != "":
		text, err = readFile(u.passwordFile, maxPasswordBytes)
	case defaultFile == "":
		return nil
	default:
		if text, err = readFile(defaultFile, maxPasswordBytes); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	u.password = strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r")
	switch {
	case u.password == "":
		return errors.New("it is empty")
	case strings.ContainsAny(u.password, "\r\n"):
		return errors.New("it has several lines; want one")
	}
	return nil
}
