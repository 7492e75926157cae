// Package port reserves loopback ports for tests.
//
// A test may stop a node, and start it again on the same port. Without a reservation, the system
// could give that port to another process while the node is stopped.
package port

import "testing"

// Reserve returns a loopback address, as HOST:PORT. The port is reserved until the test ends: when
// a socket binds to port 0, and the system chooses a port for it, the system does not choose the
// reserved one. The test may listen on the reserved port, stop, and listen again. While the test
// does not listen, connections to the port are refused.
func Reserve(t testing.TB) string {
	t.Helper()
	address, release, err := reserve()
	if err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	t.Cleanup(release)
	return address
}
