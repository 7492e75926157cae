//go:build !linux || portable

package port

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// By default, no system chooses one of these ports for a socket.
const firstPort, portPairs = 20000, 5000

// reserve finds a free port that the system does not give away. Only Linux lets one socket listen on
// a port to which another is bound. So a listener on the next port is the lock that keeps other
// tests away, also those of other processes.
func reserve() (address string, release func(), err error) {
	for range 1000 {
		port := firstPort + 2*rand.IntN(portPairs)
		var lock, probe net.Listener
		if lock, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+1)); err != nil {
			continue
		}
		address = fmt.Sprint("127.0.0.1:", port)
		if probe, err = net.Listen("tcp", address); err == nil {
			return address, func() { lock.Close() }, probe.Close()
		}
		lock.Close()
	}
	return "", nil, err
}
