package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// debianVariable is the environment variable with the folder of an installed Debian that has
// systemd.
const debianVariable = "KRAFTGO_DEBIAN"

// testUnit runs the script of TestDebianPackageOnAMachine, and then stops the machine.
const testUnit = `[Unit]
After=basic.target dbus.socket
SuccessAction=exit-force
FailureAction=exit-force

[Service]
Type=oneshot
WorkingDirectory=/root
ExecStart=/bin/sh /root/debian.sh
StandardOutput=file:/root/log
StandardError=inherit
TimeoutStartSec=10m
`

// The package is installed, used, upgraded, removed and purged on a Debian with systemd, which runs
// in a container of its own.
func TestDebianPackageOnAMachine(t *testing.T) {
	finished := finishedRelease(t, "systemd-nspawn")
	debian := os.Getenv(debianVariable)
	if debian == "" {
		t.Skipf("skipped: 'just scenario packages' installs a Debian, and names its folder in %s", debianVariable)
	}
	root := filepath.Join(t.TempDir(), "root")
	if _, err := output(".", "cp", "--archive", debian, root); err != nil {
		t.Fatal(err)
	}
	r := testRelease(t)
	s := system{"linux", runtime.GOARCH}
	r.programs[s] = filepath.Join(finished, programName(s))
	for version, name := range map[string]string{"v0.9.0": "old.deb", "v1.0.0": "new.deb"} {
		r.version = version
		if err := r.addDebianPackage(s); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(r.dir, "kraftgo_"+debianVersion(version)+"_"+s.arch+".deb"), filepath.Join(root, "root", name)); err != nil {
			t.Fatal(err)
		}
	}
	script, err := os.ReadFile("testdata/debian.sh")
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"root/debian.sh": string(script), "etc/systemd/system/test.service": testUnit} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	machine := exec.Command("systemd-nspawn", "--quiet", "--boot", "--register=no", "--keep-unit", "--private-network", "--link-journal=no",
		"--console=pipe", "--directory="+root, "systemd.wants=test.service")
	// err only says how the machine was shut down. Whether the script succeeded is in its log.
	console, err := machine.CombinedOutput()
	log, _ := os.ReadFile(filepath.Join(root, "root/log"))
	t.Logf("the script wrote:\n%s", log)
	if !strings.HasSuffix(string(log), "\ndone\n") {
		t.Errorf("the script ended early, want \"done\" in its last line. The console has (%v):\n%s", err, console)
	}
}
