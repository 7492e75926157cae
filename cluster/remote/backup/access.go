package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// Each broker finds out whether it can use the bucket, also while it leads nothing. The health reports
// a broker that cannot, and the controller demotes it: see [control.DueBucketNotes].

const (
	// maxProbePause is the longest time between two probes.
	maxProbePause = 30 * time.Second
	// failedProbePause follows a failure, so that all brokers soon see the end of an outage.
	failedProbePause = 5 * time.Second
	// The first quickProbes probes are repeated after quickProbePause, so a new node soon has a result.
	quickProbes     = 3
	quickProbePause = time.Second
	// settleTime must pass after a failure before the bucket counts as usable. By then all brokers have
	// seen the end of an outage. Otherwise the first ones would get the last ones demoted.
	settleTime = 2 * (failedProbePause + requestLimit)
)

// errWriteNotRepeated says that the last write has failed, and that a probe may not write again yet.
var errWriteNotRepeated = errors.New("no write is due")

// access is the result of the probes.
type access struct {
	state control.BucketAccess
	why   string // the broker lacks the bucket
}

// BucketAccess returns whether this broker can use the bucket.
func (s *Service) BucketAccess() control.BucketAccess { return s.currentAccess().state }

func (s *Service) currentAccess() access {
	if !s.hasBucket() {
		return access{control.BucketLacking, errNoBucket.Error()}
	}
	if a := s.access.Load(); a != nil {
		return *a
	}
	return access{}
}

// ownLack returns this broker if it lacks the bucket, and the cluster has or is about to have a backup.
func (s *Service) ownLack(m *metadata.Image, last committed) []backupstatus.Lack {
	a := s.currentAccess()
	isNeeded := last.Point != nil || control.IsAside(m, s.Settings.Broker, control.LacksBucket)
	if a.state != control.BucketLacking || !isNeeded {
		return nil
	}
	return []backupstatus.Lack{{Broker: int32(s.Settings.Broker), Why: a.why}}
}

// warnWithoutBucket is called at the start of a node that has no bucket.
func (s *Service) warnWithoutBucket() {
	if last, err := pointNote.Read(s.Controller.Image(), ""); err == nil && last.Point != nil {
		s.Log.Warn("the cluster has a backup, and this node has no bucket, so the partitions that it leads are not backed up. "+
			"Restart it with --bucket and --bucket-key-file, as the other nodes have them", "bucket", last.Address)
	}
}

// accessProbe is the state of watchAccess.
type accessProbe struct {
	*Service
	outcome
	failedAt   time.Time // of the last failure, also after a success
	hasReached bool      // the backup, since the start
	writeErr   error     // of the last probe that has written
	lastPoint  int64     // the number of the newest point at the last probe; 0: there was none
}

// watchAccess probes the bucket until ctx ends.
func (s *Service) watchAccess(ctx context.Context) {
	p := accessProbe{Service: s}
	for {
		next := p.run(ctx)
		if ctx.Err() != nil {
			return
		}
		if next.state == control.BucketLacking && s.BucketAccess() != control.BucketLacking {
			s.Log.Warn("this node cannot use the bucket, so the partitions that it leads are not backed up", "error", next.why)
		}
		s.access.Store(&next)
		pause := min(s.interval, maxProbePause)
		if p.failures > 0 {
			pause = min(pause, failedProbePause)
			if !p.hasReached && p.failures < quickProbes {
				pause = min(pause, quickProbePause)
			}
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// run makes one probe. A bucket fails now and then, so only a lasting failure counts as a lack.
func (p *accessProbe) run(ctx context.Context) access {
	err := p.try(ctx)
	if err == errWriteNotRepeated {
		return p.currentAccess()
	}
	p.note(err)
	if err != nil {
		p.failedAt = time.Now()
	}
	switch {
	case time.Since(p.failedAt) >= settleTime:
		return access{state: control.BucketUsable}
	case p.lastingProblem(p.interval) != "", !p.hasReached && p.failures >= quickProbes:
		return access{control.BucketLacking, p.err.Error()}
	}
	return access{}
}

func (p *accessProbe) try(ctx context.Context) error {
	b, err := p.openBucket()
	if err != nil {
		return err
	}
	noted, err := readState(p.Controller.Image())
	newest := noted.written.Name
	if err != nil || newest.Number == 0 {
		return nil // there is nothing to read yet, or the health reports the unreadable note
	}
	// A new point without a problem since proves that the bucket is still this cluster's. A former
	// owner must not write there.
	isOwn := p.lastPoint != 0 && p.lastPoint != newest.Number && noted.problem == ""
	p.lastPoint = newest.Number
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	if !p.leader.hasPreparedWithin(min(2*p.interval, maxProbePause)) { // a preparation makes the same read
		if _, err := b.Point(ctx, newest); err != nil {
			return explainUnreadPoint(b, err)
		}
	}
	p.hasReached = true
	// Credentials may allow only reads, as a machine of Compute Engine does by default.
	if isOwn && (p.doubtsWrites.Swap(false) || p.writeErr != nil) {
		// No point names this object, so a sweep deletes it.
		_, p.writeErr = b.PutMetadata(ctx, newest.Number, nil)
		return p.writeErr
	}
	if p.writeErr != nil {
		return errWriteNotRepeated
	}
	return nil
}

func explainUnreadPoint(b *bucket.Bucket, err error) error {
	switch {
	case errors.Is(err, bucket.ErrUnknownKey):
		return fmt.Errorf("give it the key file of the other nodes (%w)", err)
	case isAbsent(err):
		return otherBucketError(b)
	}
	return err
}

func otherBucketError(b *bucket.Bucket) error {
	return fmt.Errorf("its bucket %s is not the controller's: give all nodes the same address. A directory must be one that they share", b.Address)
}

func (l *leader) hasPreparedWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.preparedAt) < d
}
