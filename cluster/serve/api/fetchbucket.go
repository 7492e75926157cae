package api

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire/message"
)

// bucketRead is the state of one read for a follower whose response may go through the bucket (package bucketlink).
type bucketRead struct {
	at           time.Time
	isCollecting bool // the round has not ended, so the records are held back
	isUrgent     bool // a planned leader change waits for records
	isBehind     bool // more records wait than the response has. Through the bucket, their number might grow for ever
}

func (f *fetch) beginBucketRead() {
	now := time.Now()
	*f.bucket = bucketRead{at: now, isCollecting: now.Before(f.session.CollectsUntil)}
}

// holdsBack reports whether the records of a partition wait for the end of the round.
func (b *bucketRead) holdsBack(p *replica.Partition) bool {
	if p.IsTransferPending() {
		b.isUrgent = true
		return false
	}
	return b.isCollecting
}

// endRound is called before the response is sent, and reports whether it goes through the bucket.
func (f *fetch) endRound() bool {
	if f.bucket == nil || f.bytes == 0 || f.bucket.isBehind {
		return false
	}
	f.session.CollectsUntil = f.broker.Bucket.NextRound(f.bucket.at)
	return !f.bucket.isUrgent && f.broker.Bucket.IsWorthUpload(f.bytes) && !f.broker.isStopping.Load()
}

// replyThroughBucket sends a reference to the response, or after a failure the response itself. It waits for the upload.
func (f *fetch) replyThroughBucket(pieces []listen.Piece, buffer *listen.Buffer, headerBytes int) {
	body := slices.Clone(pieces)
	body[0].Bytes = body[0].Bytes[headerBytes:]
	reference := f.broker.Bucket.Upload(f.request.Context(), body)
	if reference == nil {
		f.replyDirectly(pieces, buffer)
		return
	}
	for _, p := range pieces {
		if p.File != nil {
			p.File.Release()
		}
	}
	buffer.Release()
	f.request.Reply(&message.FetchResponse{BucketObject: reference})
}
