package commandtest

import (
	"context"
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// program runs a command line. Main sets it before the first test.
var program func(context.Context, environ.Env, []string) int

// Main runs the tests of a package, or the command instead if a [Shell] has started this process.
//
// The parameter run is root.Run. This package cannot import root, which imports the packages whose
// tests import this one. For the same reason, TestMain has to be in an external test package.
func Main(m *testing.M, run func(context.Context, environ.Env, []string) int) {
	if os.Getenv(asCommand) != "" {
		os.Exit(run(context.Background(), environ.OfProcess(buildinfo.Current()), os.Args))
	}
	program = run
	// Most tests wait for brokers, so more of them can run at once than there are processors. The
	// command line is parsed later, and may have another -parallel.
	if err := flag.Set("test.parallel", strconv.Itoa(max(minParallel, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

const minParallel = 4
