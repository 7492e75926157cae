package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// runMaintainerScript runs a script of the Debian package with its paths below root, and with shell
// scripts in place of some programs.
func runMaintainerScript(t *testing.T, root, name, argument string, programs map[string]string) {
	t.Helper()
	tier.NeedsLinux(t, "the GNU tools of Debian's scripts")
	bin := t.TempDir()
	for program, text := range programs {
		if err := os.WriteFile(filepath.Join(bin, program), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	script := strings.NewReplacer("/var/", root+"/var/", "/etc/", root+"/etc/", "/run/", root+"/run/").Replace(string(packagedFile("debian/" + name)))
	c := exec.Command("sh", "-c", script, name, argument)
	c.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v: %s", name, argument, err, out)
	}
}

func makeFile(t *testing.T, name string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, nil, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestPurgeLeavesMountedDisks(t *testing.T) {
	root := t.TempDir()
	data := filepath.Join(root, "var/lib/kraftgo")
	for _, name := range []string{"meta.json", "logs/t-0/0.log", "disks/two/t-1/0.log"} {
		makeFile(t, filepath.Join(data, name))
	}
	runMaintainerScript(t, root, "postrm", "purge", map[string]string{"mountpoint": `[ "${2##*/}" = two ]`})
	left, _ := filepath.Glob(data + "/*") // the pattern is valid
	if _, err := os.Stat(filepath.Join(data, "disks/two/t-1/0.log")); err != nil || len(left) != 1 {
		t.Errorf("after the purge there is %v, and the log on the mounted disk: %v; want only that disk, whole", left, err)
	}
}

func TestOnlyTheNodeReadsItsSettings(t *testing.T) {
	root := t.TempDir()
	settings := filepath.Join(root, "etc/kraftgo/kraftgo.properties")
	makeFile(t, settings)
	runMaintainerScript(t, root, "postinst", "configure", map[string]string{"adduser": "", "chgrp": "", "dpkg-statoverride": "exit 1"})
	if info, err := os.Stat(settings); err != nil || info.Mode().Perm()&0o007 != 0 {
		t.Errorf("the settings file is %v (%v), want no rights for other users", info.Mode(), err)
	}
}

func TestComposeStartsTheNodesAfterAReboot(t *testing.T) {
	if text := string(packagedFile("compose.yaml")); !strings.Contains(text, "\n  restart: unless-stopped\n") {
		t.Error("compose.yaml has another restart policy than unless-stopped; on-failure leaves the nodes down after a reboot")
	}
}
