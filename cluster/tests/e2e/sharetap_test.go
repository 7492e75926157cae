package e2e

import (
	encoding "encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordPlace names a record of a topic.
type recordPlace struct {
	partition int32
	offset    int64
}

// shareHistory is what has happened to one record of a share group.
type shareHistory struct {
	counts     []int16   // of its deliveries
	isAccepted bool      // a consumer has sent "accept", whatever the response was
	isRejected bool      // the same for "reject"
	finishedAt time.Time // when a response first confirmed an accept or reject; zero: never
	// releaseSentAt and releasedAt are the times of the request and the response of the last
	// confirmed release.
	releaseSentAt, releasedAt time.Time
}

// shareLedger has the histories of the records of one topic, from the requests and responses on the
// consumers' connections. A client library does not say when a fetch began, or which records a
// response has confirmed.
type shareLedger struct {
	deliveryLimit int16
	retryDelay    time.Duration

	mu         sync.Mutex
	records    map[recordPlace]*shareHistory
	events     map[string]int // how often each has happened
	violations []string
}

// history must be called with mu held.
func (l *shareLedger) history(at recordPlace) *shareHistory {
	if l.records[at] == nil {
		l.records[at] = &shareHistory{}
	}
	return l.records[at]
}

func (l *shareLedger) count(event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events[event]++
}

// shareRequest is a ShareFetch or ShareAcknowledge that waits for its response.
type shareRequest struct {
	sentAt   time.Time
	response kmsg.Response // empty, with the version of the request
	acks     map[recordPlace]kgo.AckStatus
}

func (q *shareRequest) addAcks(partition int32, first, last int64, types []int8) {
	for offset := first; offset <= last; offset++ {
		q.acks[recordPlace{partition, offset}] = kgo.AckStatus(types[min(int(offset-first), len(types)-1)])
	}
}

// noteRequest notes the acknowledgements of a request. It returns nil for requests of other kinds.
func (l *shareLedger) noteRequest(frame []byte) (*shareRequest, error) {
	key := kmsg.Key(encoding.BigEndian.Uint16(frame[4:]))
	if key != kmsg.ShareFetch && key != kmsg.ShareAcknowledge {
		return nil, nil
	}
	request := key.Request()
	request.SetVersion(int16(encoding.BigEndian.Uint16(frame[6:])))
	// The header ends with the client id, and one byte for no tagged fields.
	if err := request.ReadFrom(frame[14+encoding.BigEndian.Uint16(frame[12:])+1:]); err != nil {
		return nil, err
	}
	q := &shareRequest{sentAt: time.Now(), response: request.ResponseKind(), acks: map[recordPlace]kgo.AckStatus{}}
	switch request := request.(type) {
	case *kmsg.ShareFetchRequest:
		for _, topic := range request.Topics {
			for _, p := range topic.Partitions {
				for _, b := range p.AcknowledgementBatches {
					q.addAcks(p.Partition, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
				}
			}
		}
	case *kmsg.ShareAcknowledgeRequest:
		for _, topic := range request.Topics {
			for _, p := range topic.Partitions {
				for _, b := range p.AcknowledgementBatches {
					q.addAcks(p.Partition, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
				}
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for at, status := range q.acks {
		h := l.history(at)
		h.isAccepted, h.isRejected = h.isAccepted || status == kgo.AckAccept, h.isRejected || status == kgo.AckReject
	}
	return q, nil
}

// noteResponse notes the acknowledgements that a response confirms, and checks its deliveries.
func (l *shareLedger) noteResponse(q *shareRequest, frame []byte) error {
	if err := q.response.ReadFrom(frame[9:]); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch response := q.response.(type) {
	case *kmsg.ShareFetchResponse:
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				l.noteAckResult(q, p.Partition, response.ErrorCode == 0 && p.AcknowledgeErrorCode == 0)
				for _, r := range p.AcquiredRecords {
					for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
						l.noteDelivery(q, recordPlace{p.Partition, offset}, r.DeliveryCount)
					}
				}
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				l.noteAckResult(q, p.Partition, response.ErrorCode == 0 && p.ErrorCode == 0)
			}
		}
	}
	return nil
}

func (l *shareLedger) noteAckResult(q *shareRequest, partition int32, isConfirmed bool) {
	for at, status := range q.acks {
		if at.partition != partition {
			continue
		}
		if !isConfirmed {
			l.events["refused"]++
			continue
		}
		l.events[status.String()]++
		switch h := l.history(at); {
		case status == kgo.AckRelease:
			h.releaseSentAt, h.releasedAt = q.sentAt, time.Now()
		case status != kgo.AckRenew && h.finishedAt.IsZero():
			h.finishedAt = time.Now()
		}
	}
}

func (l *shareLedger) noteDelivery(q *shareRequest, at recordPlace, count int16) {
	h, problem := l.history(at), ""
	l.events["delivery"]++
	for _, earlier := range h.counts {
		if earlier == count && count < l.deliveryLimit { // the next leader repeats a last delivery
			problem = "a delivery had this count before"
		}
	}
	const clockTolerance = 10 * time.Millisecond // the brokers count whole milliseconds of the wall clock
	switch waited := time.Since(h.releaseSentAt); {
	case !h.finishedAt.IsZero() && q.sentAt.After(h.finishedAt):
		problem = fmt.Sprintf("the fetch began %s after the record's acknowledgement was confirmed", q.sentAt.Sub(h.finishedAt))
	case count > l.deliveryLimit:
		problem = "the count is above the limit"
	case q.sentAt.After(h.releasedAt) && waited < l.retryDelay-clockTolerance:
		problem = fmt.Sprintf("it came %s after its release, want at least %s", waited, l.retryDelay)
	}
	if problem != "" {
		l.violations = append(l.violations, fmt.Sprintf("%s: partition %d, offset %d, delivery %d after %v: %s", time.Now().UTC().Format("15:04:05.000"), at.partition, at.offset, count, h.counts, problem))
	}
	h.counts = append(h.counts, count)
}

// tappedConn is a plain connection of franz-go whose requests and responses go into a ledger.
type tappedConn struct {
	net.Conn
	ledger   *shareLedger
	waiting  sync.Map // *shareRequest by correlation id
	received []byte   // the beginning of a response
}

// Write gets one whole request.
func (c *tappedConn) Write(frame []byte) (int, error) {
	q, err := c.ledger.noteRequest(frame)
	if err != nil {
		return 0, c.ledger.noteMalformed(err)
	}
	if q != nil {
		c.waiting.Store(encoding.BigEndian.Uint32(frame[8:]), q)
	}
	return c.Conn.Write(frame)
}

func (c *tappedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for c.received = append(c.received, p[:n]...); len(c.received) >= 8; {
		size := 4 + int(encoding.BigEndian.Uint32(c.received))
		if len(c.received) < size {
			break
		}
		if q, ok := c.waiting.LoadAndDelete(encoding.BigEndian.Uint32(c.received[4:])); ok {
			if err := c.ledger.noteResponse(q.(*shareRequest), c.received[:size]); err != nil {
				return 0, c.ledger.noteMalformed(err)
			}
		}
		c.received = c.received[size:]
	}
	return n, err
}

func (l *shareLedger) noteMalformed(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.violations = append(l.violations, "could not decode a request or response: "+err.Error())
	return err
}
