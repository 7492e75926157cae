package main

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/metadata"
)

// debianVersion returns a version in the form that Debian sorts correctly. Debian sorts a tilde
// before the end of a version, so 1.0.0~rc.1 is older than 1.0.0.
func debianVersion(version string) string {
	number, rest, isPrerelease := strings.Cut(strings.TrimPrefix(version, "v"), "-")
	if isPrerelease {
		number += "~" + strings.ReplaceAll(rest, "-", ".")
	}
	return number
}

// addDebianPackage adds the Debian package for a processor.
func (r *release) addDebianPackage(s system) error {
	content, err := r.debianFiles(s)
	if err != nil {
		return err
	}
	control, err := r.debianControl(s, content)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	out.WriteString("!<arch>\n")
	writeMember(&out, "debian-binary", []byte("2.0\n"), r.time)
	for _, part := range []struct {
		name    string
		entries []entry
	}{{"control.tar.gz", control}, {"data.tar.gz", content}} {
		archive, err := tarball("./", part.entries, r.time)
		if err != nil {
			return err
		}
		if archive, err = compress(archive); err != nil {
			return err
		}
		writeMember(&out, part.name, archive, r.time)
	}
	return r.write(fmt.Sprintf("kraftgo_%s_%s.deb", debianVersion(r.version), s.arch), out.Bytes(), 0o644)
}

// debianFiles returns what the package installs.
func (r *release) debianFiles(s system) ([]entry, error) {
	built, err := r.build(s)
	if err != nil {
		return nil, err
	}
	program, err := os.ReadFile(built)
	if err != nil {
		return nil, err
	}
	out := []entry{
		{name: "usr/bin/kraftgo", mode: 0o755, content: program},
		{name: "usr/lib/systemd/system/kraftgo.service", mode: 0o644, content: packagedFile("debian/kraftgo.service")},
		{name: "etc/kraftgo/kraftgo.properties", mode: 0o644, content: packagedFile("debian/kraftgo.properties")},
		{name: "usr/share/doc/kraftgo/copyright", mode: 0o644, content: packagedFile("debian/copyright")},
		{name: "usr/share/lintian/overrides/kraftgo", mode: 0o644, content: packagedFile("debian/lintian-overrides")},
	}
	licenses, err := r.collectLicenses()
	if err != nil {
		return nil, err
	}
	for from, to := range map[string]string{
		"kraftgo.bash": "usr/share/bash-completion/completions/kraftgo",
		"kraftgo.zsh":  "usr/share/zsh/vendor-completions/_kraftgo",
		"kraftgo.fish": "usr/share/fish/vendor_completions.d/kraftgo.fish",
	} {
		script, err := os.ReadFile(filepath.Join(r.source, "cmd/kraftgo/internal/root/completion", from))
		if err != nil {
			return nil, err
		}
		out = append(out, entry{name: to, mode: 0o644, content: script})
	}
	man, err := r.manPage()
	if err != nil {
		return nil, err
	}
	for name, text := range map[string][]byte{
		"usr/share/man/man1/kraftgo.1.gz":       man,
		"usr/share/doc/kraftgo/changelog.gz":    r.debianChangelog(),
		"usr/share/doc/kraftgo/licenses.txt.gz": licenses,
	} {
		if text, err = compress(text); err != nil {
			return nil, err
		}
		out = append(out, entry{name: name, mode: 0o644, content: text})
	}
	slices.SortFunc(out, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	return out, nil
}

// debianChangelog returns a changelog with this version alone. The history is in the commits.
func (r *release) debianChangelog() []byte {
	return fmt.Appendf(nil, "kraftgo (%s) unstable; urgency=medium\n\n  * Version %s\n  * Commit %s\n\n -- %s  %s\n",
		debianVersion(r.version), r.version, r.commit, r.maintainer, r.time.Format("Mon, 02 Jan 2006 15:04:05 -0700"))
}

// debianControl returns the files that tell dpkg what the package is, and what to do when it is
// installed and removed.
func (r *release) debianControl(s system, content []entry) ([]entry, error) {
	var sums, settings bytes.Buffer
	kib := 0
	for _, e := range content {
		kib += (len(e.content) + 1023) / 1024
		fmt.Fprintf(&sums, "%x  %s\n", md5.Sum(e.content), e.name)
		if path.Dir(e.name) == "etc/kraftgo" {
			fmt.Fprintf(&settings, "/%s\n", e.name)
		}
	}
	control := fmt.Appendf(nil, `Package: kraftgo
Version: %s
Architecture: %s
Maintainer: %s
Installed-Size: %d
Depends: adduser
Section: net
Priority: optional
Description: broker cluster that speaks the Apache Kafka protocol
 kraftgo runs brokers for the clients of Apache Kafka, in one static program
 without ZooKeeper and without a JVM. Its client commands create topics, write
 and read records, and look after clusters of kraftgo and of Apache Kafka.
 .
 This is release %s, which supports kraftgo.version up to level %d.
`, debianVersion(r.version), s.arch, r.maintainer, kib, buildinfo.Release, metadata.MaxLevel)
	out := []entry{
		{name: "control", mode: 0o644, content: control},
		{name: "conffiles", mode: 0o644, content: settings.Bytes()},
		{name: "md5sums", mode: 0o644, content: sums.Bytes()},
	}
	for _, script := range []string{"postinst", "prerm", "postrm"} {
		out = append(out, entry{name: script, mode: 0o755, content: packagedFile("debian/" + script)})
	}
	return out, nil
}
