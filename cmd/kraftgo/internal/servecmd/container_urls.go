//go:build linux || darwin

package servecmd

import (
	"fmt"
	"io"
	"net/netip"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
)

// containerKey marks the context in which 'kraftgo container' runs 'kraftgo dev'.
type containerKey struct{}

// isInImage reports whether the node runs in one of kraftgo's images. Other containers do not count: in one
// for development or CI, the user's commands run beside the node.
func isInImage(c *cli.Context) bool {
	program, _ := os.Executable() // unknown without /proc
	return program == "/kraftgo" || c.Command.Name == "container" || c.Context.Value(containerKey{}) != nil
}

// withoutContainerURLs removes the URLs that cannot be reached from outside of the node's container, and prints
// how to publish them.
func withoutContainerURLs(c *cli.Context, w io.Writer, a cluster.Address) cluster.Address {
	if !isInImage(c) {
		return a
	}
	const notice = "The %s listens only on the container's loopback interface; 'kraftgo manual containers' shows how to publish it with %s.\n"
	if a.Console != "" && isLoopbackAddress(a.Admin) {
		fmt.Fprintf(w, notice, "console", "KRAFTGO_ADMIN_LISTENER")
		a.Console = ""
	}
	if isLoopbackAddress(a.Registry) {
		fmt.Fprintf(w, notice, "schema registry", "KRAFTGO_REGISTRY_LISTENER")
		a.RegistryURL = ""
	}
	return a
}

func isLoopbackAddress(address string) bool {
	parsed, err := netip.ParseAddrPort(address)
	return err == nil && parsed.Addr().IsLoopback()
}
