package main

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// files are what the packages have beside the program.
//
//go:embed all:files
var files embed.FS

// packagedFile returns the text of a file in the folder files.
func packagedFile(name string) []byte {
	text, err := files.ReadFile("files/" + name)
	if err != nil {
		panic(err) // all names are constants
	}
	return text
}

// release is a release that is being made.
type release struct {
	source     string // the top of the source tree
	dir        string // where the packages go
	work       string // a temporary folder
	version    string // v1.2.3, or made of the commit
	commit     string // the first 12 digits of the commit's hash, with "+dirty" if files were changed
	time       time.Time
	maintainer string

	programs map[system]string // the files that were built, in work
	licenses []byte            // nil: not collected yet
	written  []string          // the names of the files in dir
}

// newRelease finds out which commit the source is of. If version is "", the release gets the tag of
// the commit as its version, or else one made of the time and hash of the commit.
func newRelease(dir, version string) (*release, error) {
	top, err := output(".", "go", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return nil, err
	}
	r := &release{source: top, version: version, programs: map[system]string{}}
	if r.dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := r.readCommit(); err != nil {
		return nil, fmt.Errorf("%w. A release needs a git checkout", err)
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return nil, err
	}
	r.work, err = os.MkdirTemp("", "kraftgo-release-")
	return r, err
}

// readCommit sets the commit, the time, and the version if it is "".
func (r *release) readCommit() error {
	text, err := output(r.source, "git", "log", "-1", "--format=%H %cI")
	if err != nil {
		return err
	}
	hash, at, _ := strings.Cut(text, " ")
	if r.time, err = time.Parse(time.RFC3339, at); err != nil {
		return err
	}
	r.time, r.commit = r.time.UTC(), hash[:12]
	status := []string{"status", "--porcelain", "--", "."}
	// A second run must not count the packages of the first one as changes.
	if packagesFolder, err := filepath.Rel(r.source, r.dir); err == nil && filepath.IsLocal(packagesFolder) && packagesFolder != "." {
		status = append(status, ":(exclude)"+filepath.ToSlash(packagesFolder))
	}
	changes, err := output(r.source, "git", status...)
	if err != nil {
		return err
	}
	if r.version == "" {
		tags, err := output(r.source, "git", "tag", "--points-at", "HEAD", "--sort=-version:refname", "v[0-9]*")
		if err != nil {
			return err
		}
		r.version, _, _ = strings.Cut(tags, "\n")
	}
	if r.version == "" { // as Go names a commit without a tag
		r.version = "v0.0.0-" + r.time.Format("20060102150405") + "-" + r.commit
	}
	if changes != "" {
		r.commit += "+dirty"
		r.version += "+dirty"
	}
	return nil
}

// output runs a program in a folder, and returns what it prints, without blanks at the ends.
func output(dir, program string, args ...string) (string, error) {
	c := exec.Command(program, args...)
	c.Dir = dir
	var stderr bytes.Buffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

// write writes a file of the release.
func (r *release) write(name string, content []byte, mode os.FileMode) error {
	path := filepath.Join(r.dir, name)
	// A file that an earlier run has left may have a mode that does not allow writing.
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.WriteFile(path, content, mode); err != nil {
		return err
	}
	if !slices.Contains(r.written, name) {
		r.written = append(r.written, name)
	}
	return os.Chmod(path, mode) // whatever the umask is
}

// writeChecksums writes the checksums of all files of this run, for 'sha256sum --check'.
func (r *release) writeChecksums() error {
	var out bytes.Buffer
	slices.Sort(r.written)
	for _, name := range r.written {
		content, err := os.ReadFile(filepath.Join(r.dir, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&out, "%x  %s\n", sha256.Sum256(content), name)
	}
	return r.write("SHA256SUMS", out.Bytes(), 0o644)
}
