// Package buildinfo says which version of kraftgo a program contains. It is a package of its own so
// that clients can use it without the rest of a node.
package buildinfo

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// Release is the name of the release that this source is, or will become. The manual and the messages
// use such names. Unlike a [Build], it does not depend on Git.
const Release = "0.8"

// Build identifies the version of kraftgo that a program contains.
type Build struct {
	// Version is the version of the module: v1.2.3, a pseudo-version, or "dev" if the program was
	// built without one.
	Version string
	// Commit is the first 12 digits of the commit's hash, with "+dirty" behind them if files were
	// changed. It is "" if the commit is not known.
	Commit string
}

// String returns the version. If the commit is known and not a part of the version, it follows in
// parentheses.
func (b Build) String() string {
	if strings.Contains(b.Version, b.Commit) {
		return b.Version
	}
	return b.Version + " (" + b.Commit + ")"
}

// ownModule is the module of this package.
const ownModule = "github.com/kraftgo/kraftgo"

// pseudoVersion matches the version of a commit without a tag, which ends with the commit's hash.
var pseudoVersion = regexp.MustCompile(`-(?:0\.)?[0-9]{14}-([0-9a-f]{12})(\+dirty)?$`)

// Current returns the build of the kraftgo that the running program contains. It reads what the Go
// linker has written into the program: after 'go install MODULE@VERSION' a version, after 'go
// build' in a git checkout a version and a commit, and after 'go run' neither.
func Current() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Build{Version: "dev"}
	}
	return buildOf(info)
}

// buildOf returns the build of the kraftgo that a program contains. The program is kraftgo itself,
// or another one that imports this package.
func buildOf(info *debug.BuildInfo) Build {
	b := Build{Version: "dev"}
	own := &info.Main
	for _, d := range info.Deps {
		if d.Path == ownModule {
			own = d
		}
	}
	if own.Path == ownModule && own.Version != "" && own.Version != "(devel)" {
		b.Version = own.Version
		if m := pseudoVersion.FindStringSubmatch(own.Version); m != nil {
			b.Commit = m[1] + m[2]
		}
	}
	if own != &info.Main {
		return b // info.Settings has the commit of the main module, which is not kraftgo here
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			b.Commit = s.Value[:min(12, len(s.Value))]
		// This setting comes after the revision.
		case s.Key == "vcs.modified" && s.Value == "true" && b.Commit != "":
			b.Commit += "+dirty"
		}
	}
	return b
}
