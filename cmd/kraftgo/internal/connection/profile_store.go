package connection

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/sso"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
)

// ProfileStore is the directory that has the user's profiles. Each is a file of Kafka's client
// properties, so that Kafka's tools can use it too.
type ProfileStore struct{ dir string }

const profileSuffix = ".properties"

var profileName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// ErrNoProfile is returned for a profile that does not exist.
var ErrNoProfile = errors.New("does not exist")

// OpenProfiles returns the user's profiles. The directory need not exist.
func OpenProfiles(env environ.Env) (ProfileStore, error) {
	dir, err := env.ConfigDir()
	if err != nil {
		return ProfileStore{}, fmt.Errorf("the directory for profiles is not known: %w", err)
	}
	return ProfileStore{filepath.Join(dir, "kraftgo")}, nil
}

// File returns the path of a profile.
func (s ProfileStore) File(name string) string {
	return filepath.Join(s.dir, "profiles", name+profileSuffix)
}

// LoginFile returns where 'kraftgo login' keeps the tokens of a profile.
func (s ProfileStore) LoginFile(name string) sso.File {
	return sso.File(filepath.Join(s.dir, "logins", name+".token"))
}

// defaultFile returns the path of the file that contains the name of the default profile.
func (s ProfileStore) defaultFile() string { return filepath.Join(s.dir, "default-profile") }

// Names returns the names of all profiles, sorted.
func (s ProfileStore) Names() ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(s.dir, "profiles"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), profileSuffix); ok && profileName.MatchString(name) {
			out = append(out, name)
		}
	}
	return out, nil
}

// checkCase refuses a name under which the file system would find the profile of another name.
func (s ProfileStore) checkCase(name string) error {
	names, _ := s.Names() // the caller's access reports what is wrong with the directory
	other := slices.IndexFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
	if _, err := os.Stat(s.File(name)); err != nil || other < 0 || slices.Contains(names, name) {
		return nil
	}
	return fmt.Errorf("this file system ignores case, so profile %s would be the existing profile %s: use that name, or one that differs in more", name, names[other])
}

// Read returns the client properties of a profile.
func (s ProfileStore) Read(c *cli.Context, name string) (map[string]string, error) {
	if !profileName.MatchString(name) {
		return nil, fmt.Errorf("%q is no name for a profile: want letters, digits and . _ -", name)
	}
	out, err := props.ReadClientFile(c, s.File(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("profile %s %w; 'kraftgo profile list' shows those that do", name, ErrNoProfile)
	}
	if err != nil {
		return nil, fmt.Errorf("profile %s: %w", name, err)
	}
	return out, nil
}

// Write creates or replaces a profile.
func (s ProfileStore) Write(name string, properties map[string]string) error {
	if err := s.checkCase(name); err != nil {
		return err
	}
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		text.WriteString(props.FormatClientProperty(key, properties[key]))
	}
	return s.replace(s.File(name), text.String())
}

// replace writes a file that only its owner can read. The file keeps its old content until the new
// content is complete.
func (s ProfileStore) replace(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".new-*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// Remove deletes a profile. It returns whether that was the default.
func (s ProfileStore) Remove(name string) (wasDefault bool, err error) {
	chosen, err := s.DefaultName()
	if err != nil {
		return false, err
	}
	if !profileName.MatchString(name) {
		return false, fmt.Errorf("profile %q %w", name, ErrNoProfile)
	}
	if err := s.checkCase(name); err != nil {
		return false, err
	}
	if err := os.Remove(s.File(name)); errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("profile %s %w; 'kraftgo profile list' shows those that do", name, ErrNoProfile)
	} else if err != nil {
		return false, err
	}
	if err := s.LoginFile(name).Remove(); err != nil {
		return false, err
	}
	if name != chosen {
		return false, nil
	}
	return true, s.SetDefault("")
}

// DefaultName returns the name of the default profile, or "" if there is none.
func (s ProfileStore) DefaultName() (string, error) {
	text, err := os.ReadFile(s.defaultFile())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// SetDefault makes a profile the default, or none if name is "".
func (s ProfileStore) SetDefault(name string) error {
	if name != "" {
		return s.replace(s.defaultFile(), name+"\n")
	}
	if err := os.Remove(s.defaultFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
