//go:build linux || darwin

package servecmd

import (
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/storage/base/spareprocs"
)

// monitorSetting is a setting in GODEBUG. With it, the monitor thread of the Go runtime (sysmon)
// prints a line about the scheduler to standard error every 24.8 days, the longest interval that
// can be set. The line itself is of no use. But a monitor that has to print such lines never sleeps
// deeply. (In a deep sleep, the monitor stays asleep until another thread wakes it.)
//
// The first system call after a pause wakes a monitor that sleeps deeply. The monitor then looks
// for something to do every 20 microseconds, until nothing runs any more. A broker that gets a
// record now and then has such pauses before and after each of the few steps that a record takes.
// Without this setting, the monitor made half of all context switches of such a broker, and used a
// quarter of its CPU time. A monitor that does not sleep deeply looks less and less often while it
// finds nothing to do, in the end every 10 ms.
//
// The monitor takes processors from threads that have been in a system call for long. With this
// setting it begins to do so up to 10 ms later. The delay matters where system calls take all
// processors at once, so the setting is left out if there is only one processor. With more, package
// spareprocs makes up for those that slow syncs hold.
const monitorSetting = "schedtrace=2147483647"

// reexecute replaces the process of a node by a new one of the same program. The new process has
// monitorSetting, and does not have a token, which contains the cluster's secret, in its arguments
// or environment. A new process is needed since the runtime reads GODEBUG only when a process
// starts, and since other programs can read the arguments and the environment with which a process
// started.
//
// The parameter joins says that the node may have to join a cluster. The new process then gets the
// token through a pipe. If there is nothing to change, or the process cannot be replaced, reexecute
// returns and the process goes on.
func reexecute(env environ.Env, joins bool) {
	path, err := os.Executable()
	if env.Execute == nil || err != nil {
		return
	}
	spareprocs.Enable() // the new process comes here too
	arguments, environment, token := removeToken(os.Args, env.Variables)
	changed := token != "" || len(environment) < len(env.Variables)
	if token != "" && joins {
		pipe, name, err := writeToPipe(token)
		if pipe != nil {
			defer pipe.Close()
		}
		if err != nil {
			return
		}
		arguments = append(arguments, "--token-file", name)
	}
	if runtime.GOMAXPROCS(0) > 1 {
		extended, added := withMonitorSetting(environment)
		environment, changed = extended, changed || added
	}
	if changed {
		_ = env.Execute(path, arguments, environment) // returns only if the process could not be replaced
	}
}

// withMonitorSetting returns an environment with monitorSetting in GODEBUG. If GODEBUG has a
// schedtrace setting already, it returns the environment unchanged, and changed is false.
func withMonitorSetting(environment []string) (_ []string, changed bool) {
	const name = "GODEBUG="
	i := slices.IndexFunc(environment, func(v string) bool { return strings.HasPrefix(v, name) })
	switch {
	case i < 0:
		return append(slices.Clone(environment), name+monitorSetting), true
	case strings.Contains(environment[i], "schedtrace="):
		return environment, false
	}
	out := slices.Clone(environment)
	out[i] = strings.TrimSuffix(out[i], ",")
	if out[i] != name {
		out[i] += ","
	}
	out[i] += monitorSetting
	return out, true
}
