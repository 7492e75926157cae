package api

import (
	"bytes"
	"compress/flate"
	"errors"
	"io"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A change of the metadata that a client requests is made only once, although brokers send the
// request again when the controller fails. The response is stored in the log together with the
// change, under an id that the request keeps from controller to controller. The next controller
// that gets the request returns the stored response.

// changeMetadata plans and commits a change, and returns the response. It returns nil if the caller
// must not respond: another controller has served the request, or the broker that relayed it here
// has to find another controller.
//
// The function plan returns the records of the change. It may be called more than once, and the
// last call counts. The function respond makes the response from what plan has noted. If the change
// fails, respond is called with the failure. This can happen before plan was called for the first
// time.
func (b *Broker) changeMetadata(r *listen.Request, timeoutMs int32, plan func(*metadata.Image) []metadata.Record, respond func(failure *control.Refusal) message.Response) message.Response {
	r.BeginWait()
	ctx, cancel := b.waitContext(r, boundedTimeout(timeoutMs))
	defer cancel()
	id := r.RelayID()
	if id.IsZero() {
		// This broker may have relayed the request to a controller already, under this id, and got
		// no response. That controller may have made the change before it failed.
		id = r.ChangeID
	}
	if id.IsZero() {
		var err error
		if id, err = lifecycle.NewRequestID(); err != nil {
			return respond(refusalOf(err))
		}
	}
	var response message.Response
	var before *metadata.Image
	var planned []metadata.Record
	stored, isRepeated, err := b.Controller.ChangeOnce(ctx, id, func(image *metadata.Image) ([]metadata.Record, []byte) {
		records := plan(image)
		refusal := b.admitRecords(r, image, records)
		if refusal != nil {
			records = nil
		}
		before, planned = image, records
		response = respond(refusal)
		if len(records) == 0 && !r.IsRelayed() {
			return nil, nil // no need to store the response: only a relayed request can arrive here again with the same id
		}
		return records, compressResponse(response.AppendTo(nil, r.Header.Version))
	})
	if !isRepeated {
		b.Audit.logChange(r.Caller(), before, planned, err)
		b.Audit.logViolations(r, response)
	}
	switch {
	case isRepeated && err == nil:
		var body []byte
		if body, err = decompressResponse(stored); err == nil {
			return &storedResponse{body: body}
		}
	case err == nil:
		return response
	case errors.Is(err, quorum.ErrNotLeader), errors.Is(err, metadata.ErrStaleTerm), errors.Is(err, metadata.ErrIncomplete), errors.Is(err, quorum.ErrOutcomeUnknown):
		// Another controller has to finish the change. If the request was relayed to this broker,
		// the broker that relayed it also sends it to the next controller. Otherwise this broker
		// relays it.
		if r.IsRelayed() {
			r.HandBack(err)
			return nil
		}
		if b.relay(r, id) {
			return nil
		}
	}
	return respond(refusalOf(err))
}

// storedResponse is the response to an earlier request with the same id, as it was encoded then. It
// can only be sent.
type storedResponse struct {
	message.Response // nil; makes this type a message.Response
	body             []byte
}

// Size implements [message.Message].
func (a *storedResponse) Size(int16) int { return len(a.body) }

// AppendTo implements [message.Message].
func (a *storedResponse) AppendTo(b []byte, _ int16) []byte { return append(b, a.body...) }

// CountErrors implements [message.Response]. The errors were counted when the response was made.
func (a *storedResponse) CountErrors(func(wire.ErrorCode)) (none int) { return 0 }

// maxStoredResponseBytes limits the decompressed size of a stored response. A larger one is
// damaged.
const maxStoredResponseBytes = 64 << 20

// compressors are pooled, since each has more than a megabyte of tables.
var compressors = sync.Pool{New: func() any {
	w, err := flate.NewWriter(io.Discard, flate.BestSpeed)
	if err != nil {
		panic("api: could not create a compressor: " + err.Error())
	}
	return w
}}

// compressResponse compresses the body of a response, since responses about many topics have much
// repetition.
func compressResponse(body []byte) []byte {
	var b bytes.Buffer
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&b)
	_, err := w.Write(body)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		panic("api: could not compress a response in memory: " + err.Error())
	}
	return b.Bytes()
}

func decompressResponse(packed []byte) ([]byte, error) {
	r := flate.NewReader(bytes.NewReader(packed))
	body, err := io.ReadAll(io.LimitReader(r, maxStoredResponseBytes+1))
	if err == nil && len(body) > maxStoredResponseBytes {
		err = errors.New("a stored response is too long")
	}
	return body, errors.Join(err, r.Close())
}
