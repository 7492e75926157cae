package api

import (
	"encoding/binary"
	"errors"
	"runtime"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// reply encodes the response by hand, and completes the request. One buffer holds everything but
// the records and the addresses of leaders. The records stay in their files until they are sent.
func (f *fetch) reply() {
	if f.throttledBytes > 0 {
		f.broker.Partitions.SendThrottle().Spend(f.throttledBytes)
	}
	if f.follower == wire.NoBroker { // followers verify what they get
		f.verifyRecords()
	}
	if f.version < firstVersionOfFormat2 {
		for i := range f.results {
			if f.results[i].size > 0 {
				f.downConvert(&f.results[i], f.targets[i].Offset)
			}
		}
	}
	w := fetchWriter{fetch: f, version: f.version, flexible: f.version >= 12}
	throttleMs := int32(0)
	if f.follower == wire.NoBroker {
		throttleMs = max(f.spendFetched(), f.request.ChargeWork())
		f.request.ThrottleFor(throttleMs)
	}
	reported := f.targetsToReport()
	f.countResults(reported)
	w.buffer = listen.GetBuffer(f.maxEncodedBytes(reported))
	w.b = append(w.buffer.B, 0, 0, 0, 0)
	w.b = message.AppendResponseHeader(w.b, message.KeyFetch, f.version, f.responseID())
	headerBytes := len(w.b)
	if w.version >= 1 {
		w.b = wire.AppendInt32(w.b, throttleMs)
	}
	if w.version >= 7 {
		w.b = wire.AppendInt16(w.b, 0)
		w.b = wire.AppendInt32(w.b, f.session.ID)
	}
	w.appendTopics(reported)
	w.appendEndpoints()
	w.endPiece()
	total := len(w.b) - 4 + w.bytesOutsideBuffer
	binary.BigEndian.PutUint32(w.b, uint32(total))
	if f.stream != nil {
		f.moveCursors(reported)
		f.replyDirectly(w.pieces, w.buffer)
		f.continueStream()
		return
	}
	viaBucket := f.endRound()
	f.session.Release()
	if viaBucket {
		go f.replyThroughBucket(w.pieces, w.buffer, headerBytes) // this goroutine may be one that syncs logs
		return
	}
	f.replyDirectly(w.pieces, w.buffer)
}

// verifyRecords ends the records of each result before the first corrupt batch. A result that would
// begin with one gets a retriable error, and the segment is repaired. This is not a part of the read,
// which a waiting fetch repeats with each new record.
func (f *fetch) verifyRecords() {
	for i := range f.results {
		o, t := &f.results[i], &f.targets[i].FetchTarget
		if o.size == 0 {
			continue
		}
		err := o.slice.Verify()
		f.bytes -= o.size - o.slice.Len()
		o.size, o.offsetCount = o.slice.Len(), int64(o.slice.End()-t.Offset)
		if err != nil {
			o.aborted = nil
			f.failRead(o, t, err)
		}
	}
}

func (f *fetch) replyDirectly(pieces []listen.Piece, buffer *listen.Buffer) {
	if f.crossRackBytes != nil {
		f.crossRackBytes.Add(int64(f.bytes))
	}
	f.takeResponse().ReplyPieces(pieces, buffer)
}

// countResults adds the results with the given indexes to the metrics.
func (f *fetch) countResults(reported []int) {
	f.countCodes(reported)
	for k, i := range reported {
		o := &f.results[i]
		if t := f.targets[i]; k == 0 || !sameTopic(f.targets[reported[k-1]], t) {
			f.broker.noteTopic(f.request, clients.Reads, t.Topic, t.TopicID)
		}
		switch {
		case o.size == 0:
		case f.follower == wire.NoBroker:
			traffic := o.partition.Traffic()
			traffic.BytesOut.Add(int64(o.size))
			traffic.RecordsOut.Add(o.offsetCount)
		default:
			o.partition.Traffic().ReplicationOut.Add(int64(o.size))
		}
	}
}

// maxEncodedBytes returns an upper limit for the bytes in fetchWriter.b, which must not grow. A
// partition takes at most 78 bytes without its aborted transactions and the description of its
// log, and a topic 30 bytes without its name.
func (f *fetch) maxEncodedBytes(reported []int) int {
	size := 128
	for k, i := range reported {
		size += 87 + 17*len(f.results[i].aborted) + len(f.results[i].description)
		if k == 0 || !sameTopic(f.targets[reported[k-1]], f.targets[i]) {
			size += 40 + len(f.targets[i].Topic)
		}
	}
	return size
}

// targetsToReport returns the indexes of the targets that the response must include, and notes in
// the session what the response has for each target. The targets that it leaves out have no
// records.
func (f *fetch) targetsToReport() []int {
	reported := make([]int, 0, len(f.targets))
	for i, t := range f.targets {
		o := &f.results[i]
		if o.isParked || t.Cursor.IsHalted() {
			continue
		}
		if f.session.NoteResult(t, o.size, o.isUnusual(), o.highWatermark, o.logStart) || f.isFullFetch || len(o.description) > 0 {
			reported = append(reported, i)
		}
	}
	return reported
}

// fetchWriter encodes one response. The field b never grows beyond its buffer, because pieces point
// into it.
type fetchWriter struct {
	*fetch
	version            int16
	flexible           bool
	buffer             *listen.Buffer
	b                  []byte // the encoded bytes, in the memory of buffer
	pieceStart         int    // the index in b at which the current piece begins
	pieces             []listen.Piece
	bytesOutsideBuffer int             // bytes of the response outside b
	hintedLeaders      []wire.BrokerID // the brokers whose addresses the response must have
	image              *metadata.Image // nil: not needed yet
}

// endPiece ends the current piece, so that the next piece can be a range of a file.
func (w *fetchWriter) endPiece() {
	if len(w.b) > w.pieceStart {
		w.pieces = append(w.pieces, listen.Piece{Bytes: w.b[w.pieceStart:len(w.b):len(w.b)]})
		w.pieceStart = len(w.b)
	}
}

// appendTopics encodes the results of the targets with the given indexes. Successive partitions of
// the same topic become one topic.
func (w *fetchWriter) appendTopics(reported []int) {
	count := 0
	for k, i := range reported {
		if k == 0 || !sameTopic(w.targets[reported[k-1]], w.targets[i]) {
			count++
		}
	}
	w.b = wire.AppendArrayLength(w.b, count, w.flexible)
	for k := 0; k < len(reported); {
		end := k + 1
		for end < len(reported) && sameTopic(w.targets[reported[k]], w.targets[reported[end]]) {
			end++
		}
		t := w.targets[reported[k]]
		if w.version >= 13 {
			w.b = wire.AppendUUID(w.b, t.TopicID)
		} else {
			w.b = wire.AppendString(w.b, t.Topic, w.flexible)
		}
		w.b = wire.AppendArrayLength(w.b, end-k, w.flexible)
		for _, i := range reported[k:end] {
			w.appendPartition(w.targets[i], &w.results[i])
		}
		if w.flexible {
			w.b = append(w.b, 0)
		}
		k = end
	}
}

func sameTopic(a, b *replica.SessionTarget) bool { return a.TopicID == b.TopicID && a.Topic == b.Topic }

func (w *fetchWriter) appendPartition(t *replica.SessionTarget, o *fetched) {
	w.b = wire.AppendInt32(w.b, int32(t.Partition))
	w.b = wire.AppendInt16(w.b, int16(storageErrorAs(o.code, w.version >= firstFetchWithStorageError)))
	w.b = wire.AppendInt64(w.b, int64(o.highWatermark))
	if w.version >= 4 {
		w.b = wire.AppendInt64(w.b, int64(o.lastStable))
		if w.version >= 5 {
			w.b = wire.AppendInt64(w.b, int64(o.logStart))
		}
		w.appendAborted(o)
	}
	if w.version >= 11 {
		w.b = wire.AppendInt32(w.b, int32(o.preferredReplica))
	}
	w.b = wire.AppendArrayLength(w.b, o.size, w.flexible)
	switch {
	case o.size == 0:
	case o.converted != nil:
		w.endPiece()
		w.pieces = append(w.pieces, listen.Piece{Bytes: o.converted})
		w.bytesOutsideBuffer += o.size
	default:
		w.endPiece()
		slice := &o.slice
		if len(w.results) > maxKeptResults {
			slice = new(o.slice)
		}
		w.pieces = append(w.pieces, listen.Piece{File: slice})
		w.bytesOutsideBuffer += o.size
	}
	if w.flexible {
		w.appendTags(t, o)
	}
}

// appendAborted encodes the aborted transactions of a partition. Only read_committed consumers get
// a list; for others it is null.
func (w *fetchWriter) appendAborted(o *fetched) {
	if !w.readCommitted {
		w.b = wire.AppendArrayLength(w.b, -1, w.flexible)
		return
	}
	w.b = wire.AppendArrayLength(w.b, len(o.aborted), w.flexible)
	for _, a := range o.aborted {
		w.b = wire.AppendInt64(w.b, int64(a.ProducerID))
		w.b = wire.AppendInt64(w.b, int64(a.FirstOffset))
		if w.flexible {
			w.b = append(w.b, 0)
		}
	}
}

// appendTags encodes the tagged fields of a partition: where the logs diverge (tag 0), the
// current leader (tag 1), the description of the log, and the run of a stream.
func (w *fetchWriter) appendTags(t *replica.SessionTarget, o *fetched) {
	leader, epoch, hint := w.leaderHint(t, o)
	count := 0
	if o.isDiverging {
		count++
	}
	if hint {
		count++
	}
	if len(o.description) > 0 {
		count++
	}
	if w.stream != nil {
		count++
	}
	w.b = append(w.b, byte(count))
	if o.isDiverging {
		w.b = append(w.b, 0, 13)
		w.b = wire.AppendInt32(w.b, int32(o.divergingEpoch))
		w.b = wire.AppendInt64(w.b, int64(o.divergingEnd))
		w.b = append(w.b, 0)
	}
	if hint {
		w.b = append(w.b, 1, 9)
		w.b = wire.AppendInt32(w.b, int32(leader))
		w.b = wire.AppendInt32(w.b, int32(epoch))
		w.b = append(w.b, 0)
		w.hintedLeaders = append(w.hintedLeaders, leader)
	}
	if n := len(o.description); n > 0 {
		var length [binary.MaxVarintLen32]byte
		lengthBytes := binary.PutUvarint(length[:], uint64(n+1))
		w.b = binary.AppendUvarint(binary.AppendUvarint(w.b, logDescriptionTag), uint64(lengthBytes+n))
		w.b = append(append(w.b, length[:lengthBytes]...), o.description...)
	}
	if w.stream != nil {
		w.b = append(binary.AppendUvarint(w.b, runTag), 4)
		w.b = wire.AppendInt32(w.b, int32(t.Cursor.Run()))
	}
}

// These are the tags of a partition's fields in the schema of Fetch.
const (
	logDescriptionTag = 10000
	runTag            = 10001
)

// leaderHint returns the current leader for a client that sent its request to another broker, or
// with an old leader epoch (KIP-951); false: the response needs no leader, or none is known.
func (w *fetchWriter) leaderHint(t *replica.SessionTarget, o *fetched) (wire.BrokerID, wire.LeaderEpoch, bool) {
	if o.code != wire.ErrNotLeaderOrFollower && o.code != wire.ErrFencedLeaderEpoch {
		return 0, 0, false
	}
	if w.image == nil {
		w.image = w.broker.Controller.Image()
	}
	return findLeader(w.image, t.Topic, t.TopicID, t.Partition)
}

// findLeader returns the leader of a partition according to the metadata; false: there is none.
func findLeader(image *metadata.Image, name string, id wire.TopicID, p wire.Partition) (wire.BrokerID, wire.LeaderEpoch, bool) {
	t := image.TopicByID(id)
	if id.IsZero() {
		t = image.Topic(name)
	}
	if t == nil || p < 0 || int(p) >= len(t.Partitions) || t.Partitions[p].Leader == wire.NoBroker {
		return 0, 0, false
	}
	return t.Partitions[p].Leader, t.Partitions[p].LeaderEpoch, true
}

// appendEndpoints ends the response with its tagged fields: the addresses of hintedLeaders.
func (w *fetchWriter) appendEndpoints() {
	if !w.flexible {
		return
	}
	if w.version < 16 || len(w.hintedLeaders) == 0 {
		w.b = append(w.b, 0)
		return
	}
	// The generated encoder knows the layout of these fields. They get a buffer of their own, since
	// there might be no room for them in w.b, which must not grow.
	m := message.FetchResponse{}
	for _, e := range nodeEndpoints(w.image, w.request.Listener(), w.hintedLeaders) {
		m.NodeEndpoints = append(m.NodeEndpoints, message.FetchResponseNodeEndpoint(e))
	}
	encoded := m.AppendTo(nil, w.version)
	// These fields come before the tags: throttle time, error code, session id, and an empty list
	// of topics.
	const bytesBeforeTags = 4 + 2 + 4 + 1
	w.endPiece()
	w.pieces = append(w.pieces, listen.Piece{Bytes: encoded[bytesBeforeTags:]})
	w.bytesOutsideBuffer += len(encoded) - bytesBeforeTags
}

// conversions has an element for each call of downConvert that is converting records. Each takes
// several times the memory of its records, and there may be thousands of old clients.
var conversions = make(chan struct{}, runtime.GOMAXPROCS(0))

// awaitConversion waits for the turn to convert records, and for memory. A thousand fetches of a
// client may have waited for the same records, and each response needs a converted copy of its own.
// If all copies were made at once, and the client read none of the responses, the copies would fill
// the memory.
func (f *fetch) awaitConversion() {
	for {
		conversions <- struct{}{}
		if !f.request.LacksMemory() {
			return
		}
		<-conversions
		if !f.request.PauseForMemory() {
			conversions <- struct{}{} // the client is gone, and its response is dropped soon
			return
		}
	}
}

// downConvert converts the records that were read for a target to a message set, in the format that
// an old client reads. If that fails, the result of the target becomes an error.
func (f *fetch) downConvert(o *fetched, from wire.Offset) {
	magic := int8(0)
	if f.version >= 2 {
		magic = 1
	}
	f.awaitConversion()
	defer func() { <-conversions }()
	raw := make([]byte, o.size)
	_, err := o.slice.ReadInto(raw)
	o.slice.Release()
	o.size = 0
	if err != nil {
		f.broker.Faults.Record("read", o.partition.Name, err)
		o.code = wire.ErrKafkaStorageError
		return
	}
	converted, err := batch.ToLegacy(nil, raw, magic, from, maxPlainBytes(o.partition.Settings().MaxMessageBytes))
	if err != nil {
		o.code = wire.ErrCorruptMessage
		if errors.Is(err, batch.ErrNoOldForm) {
			o.code = wire.ErrUnsupportedCompressionType
		}
		if errors.Is(err, batch.ErrCRC) {
			f.broker.Disk.CheckLog(o.partition.ID, from)
		}
		f.broker.Log.Warn("could not convert records for an old client", "partition", o.partition.Name, "peer", f.request.RemoteAddr(), "error", err)
		return
	}
	o.converted, o.size = converted, len(converted)
}

// countCodes counts the error codes of the reported results in the metrics.
func (f *fetch) countCodes(reported []int) {
	successes := 1 // for the response as a whole
	for _, i := range reported {
		if code := f.results[i].code; code != wire.ErrNone {
			f.broker.Metrics.CountFetchCode(code, 1)
			clientOf(f.request).CountCode(code)
		} else {
			successes++
		}
	}
	f.broker.Metrics.CountFetchCode(wire.ErrNone, successes)
}
