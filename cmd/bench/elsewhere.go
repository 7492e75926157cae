//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "bench: the measurements need Linux, for /proc, namespaces and loop devices")
	os.Exit(1)
}
