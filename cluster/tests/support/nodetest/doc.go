// Package nodetest has what the tests of whole nodes have in common: clusters in the test's own
// process, clients for them, and waits. The tests are in the packages beside this one, by subject.
package nodetest

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// Main runs more tests at the same time than there are processors, since most of the time a
// test waits for its nodes, and the nodes wait for each other. The flag -parallel overrides that.
func Main(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(4*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
