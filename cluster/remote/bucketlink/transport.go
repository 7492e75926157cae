package bucketlink

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// BreakEvenBytes cost as much between two zones of AWS as an upload and a download do.
	BreakEvenBytes = 290_000
	// round is the time for which a leader collects records.
	round = 250 * time.Millisecond
	// maxRequestTime is how long producers wait for an upload or a download before it is given up.
	maxRequestTime = time.Second
)

// Options has what a Transport needs.
type Options struct {
	// Store is nil if the broker has no bucket that it can use. NoStore then says why.
	Store   store.Store
	NoStore error
	Cluster string // its id
	// CrossesRacks reports whether a broker is in another rack than this one.
	CrossesRacks func(wire.BrokerID) bool
	LagMax       func() time.Duration // replica.lag.time.max.ms
	MinBytes     int                  // of a response that is worth an upload
	MemoryBytes  int64                // for all uploads together
	Duty         *background.Worker
	Log          *slog.Logger
}

// Transport is the way through the bucket for one broker, as a leader and as a follower.
type Transport struct {
	opts      Options
	folder    string  // of this cluster's objects
	process   [8]byte // begins the ids of this process's objects
	startedAt time.Time

	uploads        *breaker
	downloads      sync.Map // a *breaker for each leader's id, since one leader may have a wrong address
	uploadingBytes atomic.Int64
	failedSweeps   atomic.Int32 // in a row

	uploadedObjects, uploadedBytes, failures atomic.Int64
}

// New returns a transport. The caller calls [Transport.Run].
func New(o Options) *Transport {
	t := &Transport{opts: o, folder: folderOf(o.Cluster), startedAt: time.Now()}
	rand.Read(t.process[:]) // never fails
	t.uploads = &breaker{transport: t, part: "uploads"}
	return t
}

// OpenStore opens the store at an address, which must be outside those of backups. It sends no request.
func OpenStore(address string, backups ...string) (store.Store, error) {
	if address == "" {
		return nil, fmt.Errorf("a topic has %s=true, and this broker was started without %s", config.ReplicationBucketEnable, config.ReplicationBucketURL)
	}
	s, canonical, err := store.Open(address)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", config.ReplicationBucketURL, err)
	}
	for _, other := range backups {
		// A backup reports what is wrong with its own address.
		if _, backup, err := store.Open(other); err == nil && strings.HasPrefix(pathOf(canonical), pathOf(backup)) {
			return nil, fmt.Errorf("%s is inside the backup at %s: choose another prefix, or better another bucket", config.ReplicationBucketURL, backup)
		}
	}
	return s, nil
}

func pathOf(address string) string {
	path, _, _ := strings.Cut(address, "?")
	return path + "/"
}

// timeout returns the time for one request. A follower's lag spans two uploads and two downloads, and
// must stay well below the lag at which it leaves the ISR.
func (t *Transport) timeout() time.Duration { return min(maxRequestTime, t.opts.LagMax()/8) }

// Status is what the metrics show.
type Status struct {
	UploadedObjects, UploadedBytes int64
	Failures                       int64 // of uploads and downloads
	IsFallingBack                  bool  // a link is direct because of a failure
}

// Status returns the present state.
func (t *Transport) Status() Status {
	s := Status{UploadedObjects: t.uploadedObjects.Load(), UploadedBytes: t.uploadedBytes.Load(), Failures: t.failures.Load()}
	s.IsFallingBack = t.failedSweeps.Load() >= maxFailedSweeps
	for _, b := range t.breakers() {
		s.IsFallingBack = s.IsFallingBack || !b.allows()
	}
	return s
}

func (t *Transport) breakers() []*breaker {
	all := []*breaker{t.uploads}
	for _, b := range t.downloads.Range {
		all = append(all, b.(*breaker))
	}
	return all
}
