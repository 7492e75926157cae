// Command kraftgo runs a broker that speaks the Kafka protocol. It is also a client, which works
// with any Kafka cluster.
//
// The commands are in the folder internal. Its package root puts them together, and each package
// whose name ends in cmd has a family of them. They read flags, print tables and ask the user. The
// requests to a cluster are mostly in cluster/operate and the packages below it.
//
// Exit codes:
//
//	0    done
//	1    the command was used wrongly, a node could not start, 'storage check' found damage, or
//	     'topic compare' found replicas that differ or cannot be read
//	2    a broker answered with an error, or no broker could be reached; the same for a schema
//	     registry; or 'schema check' refused a schema
//	3    'apply --dry-run' or 'schema diff --exit-code' found a difference
//	130  a signal ended the command before it was done
//
// Old authorities have issued certificates with negative serial numbers, which Java and OpenSSL accept.
// go.mod allows them too, but 'go install MODULE@VERSION' ignores that.
//
//go:debug x509negativeserial=1
package main

import (
	"context"
	"os"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/root"
)

//go:generate go test ../../cluster/report/problems -run Reference -write-reference
//go:generate go test ./internal/root ../../metadata/config ../../metadata/condition ../../cluster/tests/protocol -run Test(Command|Index|Conditions|Settings|Metrics)Reference -write-reference

// version and commit are set by the release build (-ldflags "-X main.version=..."). If one is "",
// root.Build returns what the Go linker has recorded.
var version, commit string

func main() {
	os.Exit(root.Run(context.Background(), environ.OfProcess(root.Build(version, commit)), os.Args))
}
