// Command testlog reads the output of 'go test -json', and prints what a plain 'go test' would. It
// fails if a test has failed, if none has run, or if one was skipped that no list allows. So a check
// cannot pass because its client, right or program is missing.
//
//	go test -json ./... | testlog [-v] LIST...
//
// Each line of a list is a regular expression for the beginning of "FOLDER TEST: REASON". Lines that
// begin with # are comments.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	isVerbose := flag.Bool("v", false, "print the output of tests that pass, too")
	flag.Parse()
	allowed, err := readLists(flag.Args())
	if err == nil {
		err = newReport(os.Stdout, allowed, *isVerbose).read(os.Stdin)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testlog:", err)
		os.Exit(1)
	}
}
