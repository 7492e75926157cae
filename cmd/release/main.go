// Command release makes the packages of kraftgo: static programs, Debian packages, and files for
// containers and Kubernetes, and the Helm chart.
//
//	go run ./cmd/release [--only PART,...] [--version VERSION] DIR
//
// It needs Go and a git checkout, and nothing else. It writes all files of the release into DIR,
// and their checksums into SHA256SUMS. The same commit and the same version of Go give the same
// bytes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:], os.Stderr); err != nil {
		if !errors.Is(err, flag.ErrHelp) { // the flag package has printed the usage
			fmt.Fprintln(os.Stderr, "release:", err)
		}
		os.Exit(1)
	}
}

// part is a part of a release, which the flag --only can select.
type part struct {
	name string
	make func(*release) error
}

// parts returns all parts of a release.
func parts() (out []part) {
	for _, s := range systems {
		out = append(out, part{s.name(), func(r *release) error { return r.addProgram(s) }})
	}
	for _, s := range systems {
		if s.os == "linux" {
			out = append(out, part{"deb-" + s.arch, func(r *release) error { return r.addDebianPackage(s) }})
		}
	}
	return append(out, part{"container", (*release).addContainerFiles}, part{"chart", (*release).addChart})
}

// choose returns the parts that the flag --only names. A word such as deb stands for all parts
// whose names begin with it.
func choose(all []part, only string) (out []part, err error) {
	if only == "" {
		return all, nil
	}
	words := strings.Split(only, ",")
	used := map[string]bool{}
	for _, p := range all {
		for _, w := range words {
			if p.name == w || strings.HasPrefix(p.name, w+"-") {
				used[w] = true
				if !slices.ContainsFunc(out, func(o part) bool { return o.name == p.name }) {
					out = append(out, p)
				}
			}
		}
	}
	for _, w := range words {
		if !used[w] {
			return nil, fmt.Errorf("--only: there is no part %q; want some of %s", w, partNames(all))
		}
	}
	return out, nil
}

func partNames(all []part) string {
	var names []string
	for _, p := range all {
		names = append(names, p.name)
	}
	return strings.Join(names, ", ")
}

func run(args []string, log io.Writer) error {
	all := parts()
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	flags.SetOutput(log)
	flags.Usage = func() {
		fmt.Fprintf(log, "go run ./cmd/release [flags] DIR\n\nmakes the packages of kraftgo in DIR: %s\n\n", partNames(all))
		flags.PrintDefaults()
	}
	only := flags.String("only", "", "make only these `PARTS`, with commas between them; deb stands for all that begin with deb-")
	version := flags.String("version", "", "the `VERSION`, such as v1.2.3 (default: the tag of the commit, or else a version made of the time and the hash of the commit)")
	maintainer := flags.String("maintainer", "kraftgo <kraftgo@packages.invalid>", "the maintainer that the Debian packages name, as `NAME <ADDRESS>`")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return errors.New("want one folder for the packages: go run ./cmd/release dist")
	}
	chosen, err := choose(all, *only)
	if err != nil {
		return err
	}
	r, err := newRelease(flags.Arg(0), *version)
	if err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	r.maintainer = *maintainer
	for _, p := range chosen {
		fmt.Fprintln(log, "making", p.name)
		if err := p.make(r); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	if err := r.writeChecksums(); err != nil {
		return err
	}
	fmt.Fprintf(log, "kraftgo %s is in %s\n", r.version, filepath.Clean(r.dir))
	return nil
}
