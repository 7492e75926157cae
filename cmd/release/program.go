package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// system is an operating system with a processor, as Go names them.
type system struct{ os, arch string }

func (s system) name() string { return s.os + "-" + s.arch }

// systems are those for which a release has a program. On Windows the program has only the
// commands of clients.
var systems = []system{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}}

// buildTags leave out a part of a library that the program does not use: see go.mod.
const buildTags = "urfave_cli_no_docs"

// environment returns the environment of the go command for a system. It has none of the settings
// of the user that would change the program.
func (s system) environment() []string {
	var out []string
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		switch name {
		case "GOFLAGS", "GOAMD64", "GOARM64", "GOEXPERIMENT", "GOFIPS140":
		default:
			out = append(out, v)
		}
	}
	return append(out, "GOOS="+s.os, "GOARCH="+s.arch, "CGO_ENABLED=0")
}

// build returns the file name of the program for a system. The first call for a system builds the
// program.
func (r *release) build(s system) (string, error) {
	if name := r.programs[s]; name != "" {
		return name, nil
	}
	name := filepath.Join(r.work, "kraftgo-"+s.name())
	c := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-tags", buildTags,
		"-ldflags", fmt.Sprintf("-s -w -X main.version=%s -X main.commit=%s", r.version, r.commit), "-o", name, "./cmd/kraftgo")
	c.Dir, c.Env = r.source, s.environment()
	if text, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the program: %w\n%s", err, text)
	}
	r.programs[s] = name
	return name, nil
}

// programName returns the name of the program for a system in a release.
func programName(s system) string {
	if s.os == "windows" {
		return "kraftgo-" + s.name() + ".exe"
	}
	return "kraftgo-" + s.name()
}

// addProgram adds the program for a system, and the licenses of what is in it.
func (r *release) addProgram(s system) error {
	built, err := r.build(s)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(built)
	if err != nil {
		return err
	}
	if err := r.write(programName(s), content, 0o755); err != nil {
		return err
	}
	return r.addLicenses()
}
