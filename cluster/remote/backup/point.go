package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	maxHolds = 3 // for one point
	// holdMargin is how long a broker holds at most, beyond two round trips.
	holdMargin = 20 * time.Millisecond
	// holdPause is the time after a hold that has failed, in which an election can end.
	holdPause = 300 * time.Millisecond
	// callLimit bounds a call that needs no bucket.
	callLimit = 3 * time.Second
	// A loose point names at most maxReasons reasons, each with at most maxNamed partitions.
	maxReasons, maxNamed = 10, 5
)

// attempt is one try to find the watermarks of an instant.
type attempt struct {
	*controller
	id         uint64
	brokers    []*participant
	image      *metadata.Image // at that instant
	at         time.Time
	partitions int      // that exist then
	reasons    []string // why it is not exact
	// mayPass says that another attempt may do better.
	mayPass         bool
	isInternalStale bool // one of the reasons is about an internal topic
	// saving are the deleted topics whose leaders are asked. For those in saved, this point is the last.
	saving, saved []*deletion
}

// participant is a broker that leads partitions.
type participant struct {
	*metadata.BrokerInfo
	rows     []bucket.Row
	answer   response
	unsteady []wire.TopicIDPartition // of all answers
	err      error                   // after it, the broker is not called any more
}

// callAll sends a request to all brokers at once. It returns whether all have answered, and how long that took.
func (a *attempt) callAll(ctx context.Context, limit time.Duration, of func(*participant) request) (haveAll bool, took time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var all sync.WaitGroup
	begin := time.Now()
	for _, p := range a.brokers {
		if p.err == nil {
			q := of(p)
			q.Round = a.id
			all.Go(func() {
				p.answer, p.err = a.call(ctx, p.BrokerInfo, q)
				p.unsteady = append(p.unsteady, p.answer.Unsteady...)
			})
		}
	}
	all.Wait()
	return !slices.ContainsFunc(a.brokers, func(p *participant) bool { return p.err != nil }), time.Since(begin)
}

func (a *attempt) step(ctx context.Context, limit time.Duration, q request) (haveAll bool, took time.Duration) {
	return a.callAll(ctx, limit, func(*participant) request { return q })
}

// addReason notes a reason why the point is loose, for some partitions. Those of deleted topics do not count.
func (a *attempt) addReason(reason string, partitions []wire.TopicIDPartition) {
	partitions = slices.DeleteFunc(slices.Clone(partitions), func(id wire.TopicIDPartition) bool { return a.image.TopicByID(id.Topic) == nil })
	a.isInternalStale = a.isInternalStale || slices.ContainsFunc(partitions, func(id wire.TopicIDPartition) bool { return control.InternalTopic(a.image.TopicByID(id.Topic).Name) })
	var names []string
	for _, id := range partitions[:min(len(partitions), maxNamed)] {
		names = append(names, fmt.Sprintf("%s:%d", a.image.TopicByID(id.Topic).Name, id.Partition))
	}
	if more := len(partitions) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	if len(partitions) > 0 {
		a.reasons = append(a.reasons, strings.Join(names, ", ")+": "+reason)
	}
}

func eachPartition(m *metadata.Image, f func(wire.TopicIDPartition, *metadata.PartitionInfo)) {
	m.Topics(func(t *metadata.Topic) bool {
		for i := range t.Partitions {
			f(wire.TopicIDPartition{Topic: t.ID, Partition: wire.Partition(i)}, &t.Partitions[i])
		}
		return true
	})
}

// rowOf returns the row of a partition in the last point.
func (c *controller) rowOf(id wire.TopicIDPartition) bucket.Row {
	if row, ok := c.rows[id]; ok {
		return c.losses.Without(row)
	}
	return bucket.Row{Partition: id, End: bucket.EmptyAt(0)}
}

// changedLeaders returns the partitions that a later image has with another leader or epoch, or that are new in it.
func changedLeaders(before, later *metadata.Image) (changed []wire.TopicIDPartition) {
	eachPartition(later, func(id wire.TopicIDPartition, p *metadata.PartitionInfo) {
		t := before.TopicByID(id.Topic)
		if t == nil || int(id.Partition) >= len(t.Partitions) || t.Partitions[id.Partition].Leader != p.Leader || t.Partitions[id.Partition].LeaderEpoch != p.LeaderEpoch {
			changed = append(changed, id)
		}
	})
	return changed
}

// findInstant makes the steps of a point up to the release.
func (c *controller) findInstant(ctx context.Context, parent bucket.PointName) (*attempt, error) {
	first := c.Controller.Image()
	saving, unreadable := savingNotes.All(first)
	if unreadable != nil {
		return nil, unreadable
	}
	a := &attempt{controller: c, id: bucket.NewID(), image: first, saving: saving}
	byID := map[wire.BrokerID]*participant{}
	var leaderless []wire.TopicIDPartition
	add := func(leader wire.BrokerID, row bucket.Row) {
		if byID[leader] == nil {
			byID[leader] = &participant{BrokerInfo: first.Broker(leader)}
			a.brokers = append(a.brokers, byID[leader])
		}
		byID[leader].rows = append(byID[leader].rows, row)
	}
	eachPartition(first, func(id wire.TopicIDPartition, p *metadata.PartitionInfo) {
		if first.Broker(p.Leader) == nil || p.AwaitsTier {
			leaderless = append(leaderless, id)
			return
		}
		row := c.rowOf(id)
		row.Epoch = p.LeaderEpoch
		add(p.Leader, row)
	})
	deleted := a.askForTails(first, add)
	a.addReason("no leader", leaderless)
	a.callAll(ctx, requestLimit+callLimit, func(p *participant) request {
		return request{
			Step: stepPrepare, Number: parent.Number + 1, Key: c.bucket.Keys[0].ID, Bucket: c.claimed.ID, Parent: parent, Rows: bucket.AppendRows(nil, p.rows),
			Deleted: deleted, Index: first.Index(),
		}
	})
	hold := request{Step: stepHold}
	if haveAll, roundTrip := a.step(ctx, callLimit, request{Step: stepPing}); haveAll && leaderless == nil {
		a.mayPass, hold.Limit = true, holdMargin+2*min(roundTrip, callLimit/10)
	}
	a.step(ctx, callLimit, hold)
	a.image, a.at = c.Controller.Image(), c.Now()
	a.step(ctx, callLimit, request{Step: stepRelease})
	// Another broker may have applied an election before this node has. Change sees all that are committed.
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	var changed []wire.TopicIDPartition
	if err := c.Controller.Change(bounded, func(m *metadata.Image) []metadata.Record {
		if changed = changedLeaders(first, a.image); changed == nil {
			changed = changedLeaders(first, m)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	a.addReason("new, or with a new leader, while the point was taken", changed)
	for _, p := range a.brokers {
		a.addReason(fmt.Sprintf("not at rest on broker %d while the point was taken", p.Broker), p.answer.Unsteady)
	}
	return a, nil
}

// upload makes the last step, and returns the rows of all partitions and the new packs.
func (a *attempt) upload(ctx context.Context) (rows []bucket.Row, packs []bucket.Ref, _ error) {
	a.step(ctx, pinLimit, request{Step: stepUpload})
	uploaded := map[wire.TopicIDPartition]bucket.Row{}
	for _, p := range a.brokers {
		var answered []bucket.Row
		if p.err == nil {
			answered, p.err = bucket.DecodeRows(p.answer.Rows)
		}
		if p.err != nil {
			var ids []wire.TopicIDPartition
			for _, r := range p.rows {
				ids = append(ids, r.Partition)
			}
			a.addReason(fmt.Sprintf("broker %d has failed: %v", p.Broker, p.err), ids)
			continue
		}
		a.addReason(p.answer.Why, p.answer.Behind)
		packs = append(packs, p.answer.Packs...)
		for _, r := range answered {
			uploaded[r.Partition] = r
		}
	}
	eachPartition(a.image, func(id wire.TopicIDPartition, _ *metadata.PartitionInfo) {
		row, ok := uploaded[id]
		if !ok {
			row = a.rowOf(id)
		}
		rows = append(rows, row)
	})
	a.partitions = len(rows)
	deleted, err := a.deletedRows(uploaded)
	return append(rows, deleted...), packs, err
}

// refusalError is the reason for which an order is not carried out. The backup has no problem.
type refusalError struct{ error }

// takePoint takes a point, and returns it when it is in the bucket. o may be nil.
func (c *controller) takePoint(ctx context.Context, o *order) (_ *bucket.Point, err error) {
	if c.bucket, err = c.openBucket(); err != nil {
		return nil, err
	}
	defer func() {
		// Without a point no check runs, which would find that the descriptor is lost.
		if errors.Is(err, bucket.ErrNoBackup) {
			c.checks.mustClaimAgain.Store(true)
		}
	}()
	before := c.Controller.Image()
	noted, err := readState(before)
	if err = cmp.Or(err, notesOfPoints.Check(before)); err != nil {
		if c.stopSweep != nil {
			c.stopSweep()
		}
		return nil, err
	}
	var parent *bucket.Point
	last, restored := noted.last, noted.takeOver.Point
	if hasOnlyCopy(before, last) {
		if err := checkKeys(c.bucket, last.Point); err != nil {
			return nil, onlyCopyError(before, last.Address, err)
		}
	}
	if restored != nil {
		parent, err = c.takeOver(ctx, last, noted.takeOver)
	} else if o != nil && o.adopts {
		parent, err = c.adopt(ctx, last, o.isForced)
	} else if parent, err = c.claim(ctx, last); err == nil {
		err = c.loadRows(ctx, parent)
	}
	if err == nil && last.Point != nil && last.Bucket != c.claimed.ID && last.Address != c.bucket.Address {
		err = c.checkBrokersLeave(ctx, before, last)
	}
	if err != nil {
		return nil, err
	}
	c.keptWindow = c.windowOf(before, noted)
	if err := o.check(parent); err != nil {
		return nil, refusalError{err}
	}
	c.takeLosses(parent)
	var a *attempt
	for try := 1; ; try++ {
		if a, err = c.findInstant(ctx, parent.Name); err != nil {
			return nil, err
		}
		hasFailed := slices.ContainsFunc(a.brokers, func(p *participant) bool { return p.err != nil })
		if a.reasons == nil && !hasFailed || !a.mayPass || try == maxHolds || !backoff.Sleep(ctx, min(holdPause, c.interval/4)) {
			break
		}
	}
	rows, packs, err := a.upload(ctx)
	if err != nil {
		return nil, err
	}
	// The upload may have waited minutes for a silent broker, and the bucket may have another writer by now.
	if !c.Controller.IsActive() {
		return nil, metadataError{quorum.ErrNotLeader}
	}
	p, err := a.writeContent(ctx, parent, rows, packs)
	if err != nil {
		return nil, err
	}
	o.apply(p)
	if err := a.commit(ctx, before.Config(notes)[pointKey], parent, p); err != nil {
		return nil, err
	}
	c.keepRows(p, rows)
	if c.losses != nil {
		c.losses = nil
		c.found.Store(nil)
	}
	if p.Name.IsExact != (parent.Name.IsExact || parent.Name.Number == 0) {
		c.Log.Info("the points of the backup are "+p.Name.Kind()+" now", "point", p.Name.Number, "why", strings.Join(p.WhyLoose, "; "))
	}
	return p, c.putPoint(ctx, p)
}

// putPoint writes the object of the committed point, and then notes that it is there.
func (c *controller) putPoint(ctx context.Context, p *bucket.Point) error {
	bounded, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	if err := c.bucket.PutPoint(bounded, p); err != nil {
		return err
	}
	bounded, cancel = context.WithTimeout(ctx, requestLimit)
	defer cancel()
	// If this fails, the status shows an older point until the next one is written.
	_ = c.Controller.Change(bounded, func(m *metadata.Image) []metadata.Record {
		noted, err := readState(m)
		last := noted.last
		if err != nil || last.Point == nil || last.Point.Name != p.Name {
			return nil
		}
		return setNote(m, writtenKey, written{last.Bucket, p.Name, p.LastExact, p.WhyLoose, noted.written.upkeepOf(last.Bucket)})
	})
	return nil
}

// writeContent writes the table and the metadata of a point if they have changed, and returns the point.
func (a *attempt) writeContent(ctx context.Context, parent *bucket.Point, rows []bucket.Row, packs []bucket.Ref) (p *bucket.Point, err error) {
	ctx, cancel := context.WithTimeout(ctx, pinLimit)
	defer cancel()
	number := parent.Name.Number + 1
	p = &bucket.Point{
		Name: bucket.PointName{Number: number, Time: a.at.UnixMilli(), ID: bucket.NewID(), IsExact: a.reasons == nil}, Parent: parent.Name, LastExact: parent.LastExact,
		Table: parent.Table, Metadata: parent.Metadata, Packs: packs, PacksFrom: number, Partitions: a.partitions, Marks: parent.Marks, WhyLoose: a.reasons[:min(len(a.reasons), maxReasons)],
	}
	if p.Horizon = p.Name; number > 1 {
		p.Horizon = a.nextHorizon(ctx, parent, a.at)
	}
	if p.Name.IsExact {
		p.LastExact = p.Name
	}
	a.noteTiers(p, parent, rows)
	isChanged := number == 1 || a.losses != nil || a.isAdopted || len(rows) != len(a.rows)
	for _, r := range rows {
		if isChanged = isChanged || r != a.rows[r.Partition]; r.PacksFrom != 0 {
			p.PacksFrom = min(p.PacksFrom, r.PacksFrom)
		}
	}
	if isChanged {
		if p.Table, err = a.bucket.PutTable(ctx, number, rows); err != nil {
			return nil, err
		}
	}
	heritage, err := a.heritage()
	if err != nil {
		return nil, err
	}
	content := (&Content{
		Level: a.image.Level(), Protection: a.protection, Heritage: heritage,
		NodeSettings: nodeSettingNames(a.Settings, a.image), Records: control.PortableRecords(a.image),
	}).encode()
	// With the key in the hash, a new key also replaces the metadata, which has the credentials.
	if p.MetadataHash = fmt.Sprintf("%s-%x", a.bucket.Keys[0].ID, sha256.Sum256(content)); p.MetadataHash != parent.MetadataHash || a.losses != nil || a.isAdopted {
		p.Metadata, err = a.bucket.PutMetadata(ctx, number, content)
	}
	return p, err
}

// commit commits a point, if the note of its parent is still the newest, and this node has been the controller throughout.
func (a *attempt) commit(ctx context.Context, parentNote string, parent, p *bucket.Point) error {
	c := a.controller
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	var refusal error
	err := c.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if status, err := c.Controller.Quorum(); err != nil || status.Term != c.term || m.Config(notes)[pointKey] != parentNote {
			refusal = errors.New("the controller has changed while the point was taken")
			return nil
		}
		noted, stateErr := readState(m)
		restores, restoresErr := readRestores(m)
		if refusal = cmp.Or(stateErr, restoresErr); refusal != nil {
			return nil
		}
		if p.Name.Number > 1 && isHeld(restores, p.Horizon) {
			p.Horizon = parent.Horizon
		}
		return slices.Concat(removeNotes(m, problemKey, takeOverKey), a.settleTiering(m, noted.tiering), a.settleBorrowing(m, restores, p), settleDeletions(m, p, a.saved), c.settleDamage(m, noted.damage, p),
			setNote(m, pointKey, a.noteOf(m, noted.last, p)))
	})
	return errors.Join(err, refusal)
}

// noteOf returns the note of a new point, which follows the note last.
func (a *attempt) noteOf(m *metadata.Image, last committed, p *bucket.Point) committed {
	note := committed{Address: a.bucket.Address, Bucket: a.claimed.ID, Point: p, Interval: a.interval, Window: a.keptWindow}
	note.Recoveries = int64(m.HistoryID().Generation)
	note.GivenUp = a.givenUp(last.GivenUp, p)
	if forgotten := cmp.Or(a.forgotten, last.Forgotten); forgotten.Number >= p.Horizon.Number && p.Name.Number > 1 {
		note.Forgotten = forgotten
	}
	return note
}
