package listen

import (
	"encoding/binary"
	"math"
	"net"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// hungRange is a range of a file on a disk that hangs until isBack is closed.
type hungRange struct {
	noSendfile
	isBack chan struct{}
}

func (r hungRange) ReadAt(b []byte, offset int64) (int, error) {
	<-r.isBack
	return r.fakeRange.ReadAt(b, offset)
}

// Of many connections, some have a response from a hung disk behind a small one, and some are closed
// before their turn. All others get their responses, and so do the first when the disk is back.
func TestSharedWritersWaitForNoConnection(t *testing.T) {
	const count = 200
	requests := make(chan *Request, 2*count)
	l := startListener(t, Options{}, func(r *Request) { requests <- r })
	for l.directWrites.Allow(math.MaxInt64 / 2) { // no direct write is allowed before that time
	}
	isBack := make(chan struct{})
	var ranges atomic.Int64
	var conns []net.Conn
	var first []*Request
	for i := range int32(count) {
		c := dial(t, l)
		if _, err := c.Write(append(heartbeat(i, 1), heartbeat(-i, 1)...)); err != nil {
			t.Fatal(err)
		}
		conns, first = append(conns, c), append(first, <-requests)
		if second := <-requests; i%4 == 0 {
			ranges.Add(1)
			head := wire.AppendInt32(wire.AppendInt32(nil, 6), -i)
			second.ReplyPieces([]Piece{{Bytes: head}, {File: hungRange{noSendfile{fakeRange{[]byte{0, 7}, &ranges}}, isBack}}}, nil)
		} else {
			second.Reply(&message.HeartbeatResponse{ErrorCode: 7})
		}
	}
	for i, r := range first {
		r.Reply(&message.HeartbeatResponse{ErrorCode: 7})
		if i%4 == 1 {
			r.Conn.close()
		}
	}
	expect := func(kind int) {
		for i := kind; i < count; i += 4 {
			for _, want := range []int{i, -i} {
				if id, body, err := readResponse(conns[i]); err != nil || int(id) != want || binary.BigEndian.Uint16(body) != 7 {
					t.Errorf("connection %d: got response %d, %v, %v; want response %d", i, id, body, err, want)
					return
				}
			}
		}
	}
	expect(2)
	expect(3)
	close(isBack)
	expect(0)
}

// BenchmarkSerialBudget measures for how long a request that is not a small produce request locks the budget.
func BenchmarkSerialBudget(b *testing.B) {
	budget, client := NewBudget(1<<30), owner{ip: "127.0.0.1"}
	(&share{budget: budget, owner: client}).takeAnyway(1) // another request of the client
	for b.Loop() {
		s := share{budget: budget, owner: client}
		budget.grow(b.Context(), &s, 4096, 0, nil)
		s.release()
	}
}
