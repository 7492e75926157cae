package root

import (
	"log"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// runsNode reports whether a command line is one that runs a node.
func runsNode(args []string) bool {
	return len(args) > 1 && slices.Contains([]string{"init", "join", "start", "run", "container", "dev"}, args[1])
}

// withQueuedStreams returns an environment whose streams cannot block a node. The log, the hints and
// the last error share one queue, and so keep their order. end waits a moment for the last lines.
func withQueuedStreams(env environ.Env) (_ environ.Env, end func()) {
	stderr := logqueue.NewWriter(env.Stderr)
	env.Stderr = stderr
	env.Stdout = nodeStdout{logqueue.NewWriter(env.Stdout), stderr}
	if execute := env.Execute; execute != nil { // the command has the process to itself
		log.SetOutput(stderr) // for libraries that take no logger, such as the client of net/http
		env.Execute = func(path string, args, environment []string) error {
			stderr.Flush()
			return execute(path, args, environment)
		}
	}
	return env, stderr.Close
}

// nodeStdout is the standard output of a node, which has little but the ready line. It has a queue of
// its own, so that scripts get that line while standard error is blocked.
type nodeStdout struct {
	*logqueue.Writer
	stderr *logqueue.Writer
}

// Write implements [io.Writer]. Both streams often go to one place, so it keeps the order between
// them as long as they flow.
func (o nodeStdout) Write(p []byte) (int, error) {
	o.stderr.Flush()
	defer o.Flush()
	return o.Writer.Write(p)
}
