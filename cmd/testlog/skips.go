package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// allowedSkips has the lines of all lists.
type allowedSkips []*regexp.Regexp

func readLists(files []string) (all allowedSkips, _ error) {
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for i, line := range strings.Split(string(text), "\n") {
			line = strings.TrimSpace(line)
			if line == "" || strings.HasPrefix(line, "#") {
				continue
			}
			pattern, err := regexp.Compile("^(?:" + line + ")")
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
			all = append(all, pattern)
		}
	}
	return all, nil
}

func (a allowedSkips) has(skip string) bool {
	return slices.ContainsFunc(a, func(pattern *regexp.Regexp) bool { return pattern.MatchString(skip) })
}

var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// describeSkip returns the text that the lists are compared with. Cleanups may log after the reason,
// so it has all that the test has logged.
func describeSkip(test testName, output []string) string {
	var logged []string
	for _, line := range output {
		if match := logLine.FindStringSubmatch(line); match != nil {
			logged = append(logged, match[1])
		}
	}
	folder := strings.TrimPrefix(test.Package, "github.com/kraftgo/kraftgo/")
	return fmt.Sprintf("%s %s: %s", folder, test.Test, strings.Join(logged, "; "))
}
