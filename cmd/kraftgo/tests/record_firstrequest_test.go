package tests

import (
	"encoding/binary"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/wire/message"
)

func TestProduceOutlastsAConnectionThatEndsAtItsFirstRequest(t *testing.T) {
	t.Parallel()
	address := port.Reserve(t)
	var toDrop atomic.Pointer[tcpproxy.Proxy]
	const drops = 3 // after a drop, the repeated request is the first of its connection
	var attempts atomic.Int32
	proxy := tcpproxy.Start(t, address, tcpproxy.Options{Edit: func(request, response []byte) []byte {
		if binary.BigEndian.Uint16(request) != uint16(message.KeyInitProducerID) || attempts.Add(1) > drops {
			return response
		}
		toDrop.Load().Drop()()
		return nil
	}})
	toDrop.Store(proxy)
	kraftgotest.Start(t, map[string]string{"listeners": "PLAINTEXT://" + address, "advertised.listeners": "PLAINTEXT://" + proxy.Address})
	sh := commandtest.NewShell(t)
	sh.Must(t, "", "topic", "create", "t", "-b", address)
	sh.Must(t, "a\n", "produce", "t", "-b", proxy.Address)
	if attempts.Load() <= drops {
		t.Error("the command has not met the dropped connections")
	}
}
