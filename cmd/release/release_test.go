package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// testRelease returns a release of version v1.2.3 with a text in place of the program, since a
// build takes long.
func testRelease(t *testing.T) *release {
	t.Helper()
	program := filepath.Join(t.TempDir(), "kraftgo")
	if err := os.WriteFile(program, []byte("a program"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := &release{source: "../..", dir: t.TempDir(), version: "v1.2.3", commit: "c386b2a5d0f1", maintainer: "kraftgo <kraftgo@packages.invalid>",
		time: time.Date(2026, 12, 21, 20, 0, 0, 0, time.UTC), programs: map[system]string{}}
	for _, s := range systems {
		r.programs[s] = program
	}
	return r
}

const debianPackageContent = `
control.tar.gz ./conffiles 644
control.tar.gz ./control 644
control.tar.gz ./md5sums 644
control.tar.gz ./postinst 755
control.tar.gz ./postrm 755
control.tar.gz ./prerm 755
data.tar.gz ./etc/ 755
data.tar.gz ./etc/kraftgo/ 755
data.tar.gz ./etc/kraftgo/kraftgo.properties 644
data.tar.gz ./usr/ 755
data.tar.gz ./usr/bin/ 755
data.tar.gz ./usr/bin/kraftgo 755
data.tar.gz ./usr/lib/ 755
data.tar.gz ./usr/lib/systemd/ 755
data.tar.gz ./usr/lib/systemd/system/ 755
data.tar.gz ./usr/lib/systemd/system/kraftgo.service 644
data.tar.gz ./usr/share/ 755
data.tar.gz ./usr/share/bash-completion/ 755
data.tar.gz ./usr/share/bash-completion/completions/ 755
data.tar.gz ./usr/share/bash-completion/completions/kraftgo 644
data.tar.gz ./usr/share/doc/ 755
data.tar.gz ./usr/share/doc/kraftgo/ 755
data.tar.gz ./usr/share/doc/kraftgo/changelog.gz 644
data.tar.gz ./usr/share/doc/kraftgo/copyright 644
data.tar.gz ./usr/share/doc/kraftgo/licenses.txt.gz 644
data.tar.gz ./usr/share/fish/ 755
data.tar.gz ./usr/share/fish/vendor_completions.d/ 755
data.tar.gz ./usr/share/fish/vendor_completions.d/kraftgo.fish 644
data.tar.gz ./usr/share/lintian/ 755
data.tar.gz ./usr/share/lintian/overrides/ 755
data.tar.gz ./usr/share/lintian/overrides/kraftgo 644
data.tar.gz ./usr/share/man/ 755
data.tar.gz ./usr/share/man/man1/ 755
data.tar.gz ./usr/share/man/man1/kraftgo.1.gz 644
data.tar.gz ./usr/share/zsh/ 755
data.tar.gz ./usr/share/zsh/vendor-completions/ 755
data.tar.gz ./usr/share/zsh/vendor-completions/_kraftgo 644
`

// The Debian package has the files in debianPackageContent, and a second run makes the same bytes.
func TestDebianPackage(t *testing.T) {
	r := testRelease(t)
	name := filepath.Join(r.dir, "kraftgo_1.2.3_arm64.deb")
	var made [2][]byte
	for i := range made {
		r.licenses = nil // as in another run
		if err := r.addDebianPackage(system{"linux", "arm64"}); err != nil {
			t.Fatal(err)
		}
		var err error
		if made[i], err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(made[0], made[1]) {
		t.Error("two runs made different packages, want the same bytes")
	}
	if got := listPackage(t, made[0]); got != strings.TrimPrefix(debianPackageContent, "\n") {
		t.Errorf("the package has\n%s\nwant\n%s", got, debianPackageContent)
	}
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Log("skipped: dpkg-deb is not installed, and has not read the package")
		return
	}
	if got, err := output(".", "dpkg-deb", "--field", name, "Package", "Version", "Architecture"); err != nil || got != "Package: kraftgo\nVersion: 1.2.3\nArchitecture: arm64" {
		t.Errorf("dpkg-deb reads %q, %v", got, err)
	}
}

// listPackage returns a line for each file in a Debian package.
func listPackage(t *testing.T, content []byte) string {
	t.Helper()
	rest, ok := bytes.CutPrefix(content, []byte("!<arch>\n"))
	if !ok {
		t.Fatalf("the package begins with %q, want an ar archive", content[:8])
	}
	var out strings.Builder
	for len(rest) > 0 {
		var name, mark string
		var at, user, group, mode, size int
		if _, err := fmt.Sscanf(string(rest[:60]), "%s %d %d %d %d %d%s", &name, &at, &user, &group, &mode, &size, &mark); err != nil {
			t.Fatalf("header %q: %v", rest[:60], err)
		}
		if strings.HasSuffix(name, ".tar.gz") {
			listArchive(t, &out, name, rest[60:60+size])
		}
		rest = rest[60+size+size%2:]
	}
	return out.String()
}

func listArchive(t *testing.T, out *strings.Builder, name string, content []byte) {
	t.Helper()
	unzipped, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	for archive := tar.NewReader(unzipped); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if h.Uid != 0 || h.Gid != 0 {
			t.Errorf("%s belongs to user %d and group %d, want root", h.Name, h.Uid, h.Gid)
		}
		fmt.Fprintf(out, "%s %s %o\n", name, h.Name, h.Mode)
	}
}

// Debian sorts the versions of kraftgo from the oldest to the newest.
func TestDebianVersion(t *testing.T) {
	before := ""
	for _, c := range []struct{ version, want string }{ // the oldest first
		{"v0.0.0-20261221200000-c386b2a5d0f1", "0.0.0~20261221200000.c386b2a5d0f1"},
		{"v0.0.0-20261221200001-a386b2a5d0f1+dirty", "0.0.0~20261221200001.a386b2a5d0f1+dirty"},
		{"v1.0.0-rc.1", "1.0.0~rc.1"},
		{"v1.0.0", "1.0.0"},
		{"v1.0.1-0.20261221200000-c386b2a5d0f1", "1.0.1~0.20261221200000.c386b2a5d0f1"},
		{"v1.0.10", "1.0.10"},
	} {
		got := debianVersion(c.version)
		if got != c.want {
			t.Errorf("%s is %s for Debian, want %s", c.version, got, c.want)
		}
		if _, err := exec.LookPath("dpkg"); err == nil && before != "" {
			if err := exec.Command("dpkg", "--compare-versions", before, "lt", got).Run(); err != nil {
				t.Errorf("dpkg does not sort version %s before %s, want the older version first", before, got)
			}
		}
		before = got
	}
}

// kraftgo.properties in the Debian package proposes settings in comments such as
// "#num.partitions=6". These settings exist, and have valid values.
func TestProposedSettingsAreValid(t *testing.T) {
	text := regexp.MustCompile(`(?m)^#([a-z.]+=)`).ReplaceAllString(string(packagedFile("debian/kraftgo.properties")), "$1")
	settings, err := config.ReadProperties(strings.NewReader(text), "kraftgo.properties")
	if err != nil {
		t.Fatal(err)
	}
	if len(settings) < 5 {
		t.Errorf("found the settings %v, want at least 5; if there are more, the test does not recognise them", settings)
	}
	if notes, err := cluster.CheckSettings(settings); err != nil || len(notes) > 0 {
		t.Errorf("the proposed settings have the notes %q and the error %v, want neither", notes, err)
	}
}

// systemd finds nothing wrong in the unit.
func TestUnitIsValid(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("skipped: systemd-analyze is not installed")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	unit := filepath.Join(t.TempDir(), "kraftgo.service")
	// systemd-analyze wants the program of the unit to exist, so the test binary takes its place.
	text := bytes.Replace(packagedFile("debian/kraftgo.service"), []byte("/usr/bin/kraftgo"), []byte(self), 1)
	if err := os.WriteFile(unit, text, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("systemd-analyze", "verify", "--man=no", unit).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze: %v\n%s", err, out)
	}
}

// The scripts of the package are valid for the shell that runs them.
func TestScriptsParse(t *testing.T) {
	for _, script := range []string{"postinst", "prerm", "postrm"} {
		if out, err := exec.Command("sh", "-n", "files/debian/"+script).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}

// The man page has all commands, and a first section as 'apropos' needs it.
func TestManPage(t *testing.T) {
	page, err := testRelease(t).manPage()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{".TH KRAFTGO 1 2026-12-21 \"kraftgo v1.2.3\"", "\n.SH NAME\nkraftgo \\- a broker", "\n.SH kraftgo topic create\n", "\n.SH FILES\n"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the man page lacks %q", want)
		}
	}
	if strings.Contains(string(page), ".md") {
		t.Error("the man page has a link to a file of the manual")
	}
}

func TestChooseParts(t *testing.T) {
	for only, want := range map[string]string{
		"deb": "deb-amd64, deb-arm64", "container,linux-arm64": "linux-arm64, container", "deb-arm64,deb": "deb-amd64, deb-arm64", "": partNames(parts()),
	} {
		if got, err := choose(parts(), only); err != nil || partNames(got) != want {
			t.Errorf("--only %s: got the parts %s and the error %v, want %s", only, partNames(got), err, want)
		}
	}
	if _, err := choose(parts(), "deb,rpm"); err == nil || !strings.Contains(err.Error(), `no part "rpm"; want some of linux-amd64,`) {
		t.Errorf("--only deb,rpm: got the error %v, want one that names all parts", err)
	}
}

// The checksums are as 'sha256sum --check' reads them.
func TestChecksums(t *testing.T) {
	r := testRelease(t)
	if err := r.addContainerFiles(); err != nil {
		t.Fatal(err)
	}
	if err := r.writeChecksums(); err != nil {
		t.Fatal(err)
	}
	if out, err := output(r.dir, "sha256sum", "--check", "--strict", "SHA256SUMS"); err != nil || strings.Count(out, ": OK") != 9 {
		t.Errorf("sha256sum: %v\n%s\nwant 9 files that are right", err, out)
	}
}

func TestTheImageNamesItsRelease(t *testing.T) {
	if want := fmt.Sprintf(`LABEL kraftgo.release=%q kraftgo.max-level="%d"`, buildinfo.Release, metadata.MaxLevel); !strings.Contains(string(packagedFile("Containerfile")), want) {
		t.Errorf("the Containerfile lacks %s", want)
	}
}
