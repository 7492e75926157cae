package features

import (
	"encoding/binary"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// sourceProxy stands before a node, and makes it answer as other brokers do.
type sourceProxy struct {
	edit atomic.Pointer[func(kmsg.Request, kmsg.Response) (isAnswered bool)] // nil: responses stay as they are
}

// newSourceBehindProxy returns a site with one node, which advertises the address of the proxy.
func newSourceBehindProxy(t *testing.T) (*mirrorSite, *sourceProxy) {
	p := &sourceProxy{}
	link := tcpproxy.Start(t, port.Reserve(t), tcpproxy.Options{Edit: p.changed})
	return newMirrorSite(t, 1, map[string]string{"listeners": link.Target, "advertised.listeners": "PLAINTEXT://" + link.Address}), p
}

// changed returns the frame that the client gets in place of a response, or nil if it gets none.
func (p *sourceProxy) changed(request, response []byte) []byte {
	q, edit := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(request))), p.edit.Load()
	if edit == nil || q.Key() == kmsg.ApiVersions.Int16() {
		return response
	}
	q.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
	a, bodyAt, headerBytes := q.ResponseKind(), 10+int(binary.BigEndian.Uint16(request[8:])), 4
	if q.IsFlexible() { // the headers have no tagged fields
		bodyAt, headerBytes = bodyAt+1, headerBytes+1
	}
	if q.ReadFrom(request[bodyAt:]) != nil || a.ReadFrom(response[headerBytes:]) != nil || !(*edit)(q, a) {
		return nil
	}
	return a.AppendTo(response[:headerBytes:headerBytes])
}

// editResponses makes a proxy change the responses of one type, in place of what it did before.
func editResponses[R kmsg.Response](p *sourceProxy, edit func(R)) {
	p.edit.Store(new(func(_ kmsg.Request, a kmsg.Response) bool {
		if a, ok := a.(R); ok {
			edit(a)
		}
		return true
	}))
}

// editFetches is editResponses for each partition of a fetch.
func (p *sourceProxy) editFetches(edit func(topic wire.TopicID, a *kmsg.FetchResponseTopicPartition)) {
	editResponses(p, func(response *kmsg.FetchResponse) {
		for _, t := range response.Topics {
			for i := range t.Partitions {
				edit(t.TopicID, &t.Partitions[i])
			}
		}
	})
}

// leaveOut makes fetches have only the batches for which isLeftOut is false.
func (p *sourceProxy) leaveOut(isLeftOut func(wire.TopicID, batch.Header) bool) {
	p.editFetches(func(topic wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
		kept := []byte{}
		for h, rest, err := batch.Next(a.RecordBatches); err == nil; h, rest, err = batch.Next(rest) {
			if !isLeftOut(topic, h) {
				kept = append(kept, h...)
			}
		}
		a.RecordBatches = kept
	})
}

// withhold makes fetches have no batches with the offsets from low to high.
func (p *sourceProxy) withhold(low, high wire.Offset) {
	p.leaveOut(func(_ wire.TopicID, h batch.Header) bool { return h.BaseOffset() >= low && h.BaseOffset() <= high })
}

// editCopyFetches is editFetches for the fetches of a copy alone. Those of an audit ask for committed records.
func (p *sourceProxy) editCopyFetches(edit func(*kmsg.FetchResponseTopicPartition)) {
	p.edit.Store(new(func(q kmsg.Request, a kmsg.Response) bool {
		if q, ok := q.(*kmsg.FetchRequest); ok && q.IsolationLevel == 0 {
			for _, t := range a.(*kmsg.FetchResponse).Topics {
				edit(&t.Partitions[0])
			}
		}
		return true
	}))
}

// removeBatch removes the batch at an offset from a response, as a cleaner would.
func removeBatch(a *kmsg.FetchResponseTopicPartition, offset wire.Offset) {
	kept := []byte{}
	for h, rest, err := batch.Next(a.RecordBatches); err == nil; h, rest, err = batch.Next(rest) {
		if h.BaseOffset() != offset {
			kept = append(kept, h...)
		}
	}
	a.RecordBatches = kept
}
