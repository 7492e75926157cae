package e2e

import (
	"context"
	bigendian "encoding/binary" // this package has a function with the name binary
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// hostileFrames has bad input that any client can send without authentication. Each function
// returns the bytes for one connection.
var hostileFrames = map[string]func(r *rand.Rand) []byte{
	"claims 2 GiB": func(*rand.Rand) []byte { return wire.AppendInt32(nil, 1<<31-1) },
	"claims -1":    func(*rand.Rand) []byte { return wire.AppendInt32(nil, -1) },
	"claims 100 MiB of produce, sends 200 KiB": func(*rand.Rand) []byte {
		return append(frameStart(100<<20, message.KeyProduce, 9), make([]byte, 200<<10)...)
	},
	"claims 8 MiB of metadata, sends 100 KiB": func(*rand.Rand) []byte {
		return append(frameStart(8<<20, message.KeyMetadata, 12), make([]byte, 100<<10)...)
	},
	"random bytes": func(r *rand.Rand) []byte { return randomBytes(r, 100+r.IntN(4000)) },
	"array bomb": func(*rand.Rand) []byte {
		// Metadata v1 whose array of topics claims 2^31-1 elements, and has 100 bytes.
		return completeFrame(message.KeyMetadata, 1, append(wire.AppendInt32(nil, 1<<31-1), make([]byte, 100)...))
	},
	"array of the smallest elements": func(*rand.Rand) []byte {
		// CreateTopics v5, whose array of topics claims about a million elements, and has a
		// megabyte of zeros.
		body := append(wire.AppendUvarint(nil, 1<<20), make([]byte, 1<<20)...)
		return completeFrame(message.KeyCreateTopics, 5, append([]byte{0}, body...))
	},
	"tag bomb": func(*rand.Rand) []byte { // ApiVersions v3, which claims 134 million tagged fields
		return completeFrame(message.KeyAPIVersions, 3, []byte{0, 1, 1, 0xff, 0xff, 0xff, 0x3f, 0, 0})
	},
	"produce of zeros": func(*rand.Rand) []byte { return completeFrame(message.KeyProduce, 9, make([]byte, 50)) },
	"unknown key":      func(*rand.Rand) []byte { return completeFrame(9999, 0, []byte{0, 0}) },
	"slow loris":       func(*rand.Rand) []byte { return []byte{0, 0} },
}

func randomBytes(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// frameStart returns the first bytes of a request: its length, key and version.
func frameStart(size int32, key wire.APIKey, version int16) []byte {
	b := wire.AppendInt32(nil, size)
	b = wire.AppendInt16(b, int16(key))
	return wire.AppendInt16(b, version)
}

// completeFrame returns a request with the right length, the correlation id 7 and a null client id.
func completeFrame(key wire.APIKey, version int16, body []byte) []byte {
	b := frameStart(0, key, version)
	b = wire.AppendInt32(b, 7)
	b = append(wire.AppendInt16(b, -1), body...)
	bigendian.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// Misbehaving clients send hostileFrames to a listener without authentication.
func TestHostileBytes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	l := newHostileLoad(t)
	l.node = startNodeWithPrefix(t, l.commandPrefix, hostileSettings...)
	l.good = goodClient(l.ctx, t, "good", kgo.SeedBrokers(l.node.clientAddr))
	l.actions = map[string]func(*rand.Rand){}
	for name, frame := range hostileFrames {
		l.actions[name] = func(r *rand.Rand) { sendHostile(dialHostile(l.node.clientAddr, hostileWait), frame(r)) }
	}
	l.run(t, 64<<10) // 64 MiB
}

// After SIGTERM, a node starts again without a recovery of its logs, and the client can go on.
func TestAfterAGracefulStopANodeStartsClean(t *testing.T) {
	tier.Second(t)
	p := startNode(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	good := goodClient(ctx, t, "good", kgo.SeedBrokers(p.clientAddr))
	for range 50 {
		good()
	}
	p.stop()
	p.restart()
	good()
	if strings.Contains(p.stderr.String(), "recovered") {
		t.Fatalf("the node recovers logs after a graceful stop, want a clean start: %s", p.stderr)
	}
}
