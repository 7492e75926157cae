package replica

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// newDisk opens an empty log directory, /d, in memory.
func newDisk(t *testing.T) (*vfs.Mem, *disk.Disk) {
	t.Helper()
	files := vfs.NewMem()
	if err := files.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	d, _, err := disk.Open(disk.Options{Dir: "/d", FS: files})
	if err != nil {
		t.Fatal(err)
	}
	return files, d
}

// A replica that cannot be opened does not prevent the others from being opened, and can be opened
// later. It does not hold up a leader transfer.
func TestAssignOpensWhatCanBeOpened(t *testing.T) {
	files := vfs.NewMem()
	if err := files.Mkdir("/d"); err != nil {
		t.Fatal(err)
	}
	isUnreadable := true
	d, _, err := logdirs.Open(logdirs.Options{First: disk.Options{Dir: "/d", FS: vfs.Inject(files, func(op vfs.Op, name string) error {
		if isUnreadable && op == vfs.OpList && name == "/d/b-0" {
			return errors.New("bad sector")
		}
		return nil
	})}})
	if err != nil {
		t.Fatal(err)
	}
	altered := make(chan []Alteration, 1)
	alter := func(_ context.Context, list []Alteration) ([]AlterationResult, error) {
		altered <- list
		return nil, nil
	}
	m := NewManager(Options{Env: *NewSingleBrokerEnv(1), Disk: d, Alter: alter, Log: slog.New(slog.DiscardHandler)})
	var list []Assignment
	for i, name := range []string{"a", "b", "c"} {
		list = append(list, Assignment{Replica: disk.Replica{TopicID: wire.UUID{byte(i + 1)}, Topic: name}, Leader: wire.NoBroker})
	}
	settings := func(string) TopicSettings { return TopicSettings{} }
	if err := m.Assign(list, settings); err == nil || !strings.Contains(err.Error(), "b-0") {
		t.Fatalf("Assign returned %v, want an error for b-0", err)
	}
	for i, want := range []bool{true, false, true} {
		if got := m.Partition(list[i].Key()) != nil; got != want {
			t.Errorf("%s has a partition: %v, want %v", list[i].Topic, got, want)
		}
	}
	leading := list[1]
	leading.Leader, leading.Transfer = 1, replication.Transfer{IsPending: true, To: 2}
	_ = m.Assign([]Assignment{leading}, settings) // fails as before
	select {
	case got := <-altered:
		if got[0].Transfer != leading.Transfer {
			t.Errorf("the controller got %+v, want the transfer confirmed", got)
		}
	case <-time.After(time.Minute):
		t.Error("the controller got nothing, want the transfer confirmed")
	}
	isUnreadable = false
	if err := m.Assign(list, settings); err != nil || m.Partition(list[1].Key()) == nil {
		t.Errorf("the second Assign did not open b: %v", err)
	}
	m.Close()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// A suspect replica that has fetched its records again keeps them in the next leader epoch, if it
// is in sync or may be elected. The log may still be marked as suspect, but it must not be emptied.
// Otherwise the replica could be elected without records.
func TestASuspectReplicaInSyncIsNotEmptied(t *testing.T) {
	_, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.AddLost(r); err != nil {
		t.Fatal(err)
	}
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), d.Log(r.Key()), Settings{}, 0)
	follow := func(epoch wire.LeaderEpoch, inSync, eligible bool, want replication.ActionKind) {
		t.Helper()
		p.Follow(2, epoch, inSync, eligible)
		q, ok := p.NextFetch(2)
		if !ok {
			t.Fatal("NextFetch reports that the partition does not follow broker 2")
		}
		a := replication.Response{HighWatermark: 0, LogStart: 0}
		if q.Offset < 0 {
			a.Code = wire.ErrOffsetOutOfRange
		}
		if kind, err := p.HandleResponse(q, a, nil); err != nil || kind != want {
			t.Fatalf("epoch %d: action %v, error %v; want %v", epoch, kind, err, want)
		}
	}
	follow(1, false, false, replication.ClearLog)
	follow(2, false, false, replication.ClearLog) // it was not in sync yet
	follow(3, false, true, replication.Append)
	follow(4, true, false, replication.Append)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// A follower truncates its log. For the truncation it reads a part of the log, and finds damage.
// The follower must then fetch the whole log again. Otherwise it could join the ISR and be elected,
// and the other replicas would truncate their intact logs to agree with the damaged one. But if the
// follower may be elected already, the cluster relies on it. Its log then stays as it is, and the
// broker is told to start again.
func TestALogInWhichDamageIsFoundIsFetchedAgain(t *testing.T) {
	for _, eligible := range []bool{false, true} {
		files, d := newDisk(t)
		r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
		if err := d.Add(r); err != nil {
			t.Fatal(err)
		}
		var reported error
		env := NewSingleBrokerEnv(1)
		env.OnDamaged = func(err error) { reported = err }
		p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, d.Log(r.Key()), Settings{}, 0)
		handleResponse := func(a replication.Response, records []byte) {
			t.Helper()
			q, _ := p.NextFetch(2)
			if _, err := p.HandleResponse(q, a, records); err != nil {
				t.Fatal(err)
			}
		}
		p.Follow(2, 1, false, eligible)
		size := len(oneRecord(t, 0, 1))
		// These are more records than lie between two entries of the offset index, so that a
		// truncation reads from an index entry on.
		for i := range wire.Offset(300) {
			handleResponse(replication.Response{HighWatermark: min(i, 290)}, oneRecord(t, i, 1))
		}
		f, err := files.Open("/d/t-0/00000000000000000000.log")
		if err == nil {
			_, err = f.WriteAt([]byte{0xff}, int64(3*size+16)) // the magic byte of the fourth batch
		}
		if err != nil {
			t.Fatal(err)
		}
		p.Follow(2, 2, false, eligible)
		handleResponse(replication.Response{Diverges: true, DivergingEpoch: 1, DivergingEnd: 290}, nil)
		// DamagedLate reports damage that was found after the log was opened.
		if end, intact := p.Log().End(), p.Log().Intact(); end != 290 || intact != 3 || !p.Log().DamagedLate() {
			t.Fatalf("log end %d, intact up to %d, DamagedLate %t; want 290, 3 and true", end, intact, p.Log().DamagedLate())
		}
		if q, _ := p.NextFetch(2); (q.Offset < 0) == eligible {
			t.Errorf("eligible %t: next fetch %+v; want a negative offset, which begins the replacement of the log, only if the replica is not eligible", eligible, q)
		}
		if errors.Is(reported, ErrDamagedLate) != eligible {
			t.Errorf("eligible %t: OnDamaged got %v; want ErrDamagedLate only if the replica is eligible", eligible, reported)
		}
		if !eligible {
			handleResponse(replication.Response{Code: wire.ErrOffsetOutOfRange}, nil)
			handleResponse(replication.Response{HighWatermark: 1}, oneRecord(t, 0, 1))
			if end, intact := p.Log().End(), p.Log().Intact(); end != 1 || intact != 1 || p.Log().DamagedLate() {
				t.Errorf("fetched again: log end %d, intact up to %d, DamagedLate %t; want 1, 1 and false", end, intact, p.Log().DamagedLate())
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// If a suspect log could not be emptied, the follower repeats the same fetch, from an offset that
// no log has. So the leader does not count the records that are still in the log.
func TestALogThatCouldNotBeEmptiedStaysSuspect(t *testing.T) {
	_, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.AddLost(r); err != nil {
		t.Fatal(err)
	}
	log := d.Log(r.Key())
	if _, _, err := log.AppendAsFollower(oneRecord(t, 0, 1)); err != nil {
		t.Fatal(err)
	}
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), log, Settings{}, 0)
	p.Follow(2, 1, false, false)
	before, _ := p.NextFetch(2)
	if err := d.Close(); err != nil { // a closed log cannot be truncated
		t.Fatal(err)
	}
	if kind, err := p.HandleResponse(before, replication.Response{Code: wire.ErrOffsetOutOfRange, LogStart: 0}, nil); err == nil {
		t.Fatalf("action %v without an error, though the log could not be emptied", kind)
	}
	if after, ok := p.NextFetch(2); !ok || after != before {
		t.Errorf("next fetch %+v, and then %+v; want the same", before, after)
	}
}

// When a follower joins the ISR, it moves to another fetcher. The last response to the old fetcher
// and the first response to the new one may arrive at the same time, with the same records. The
// records are appended once, and there is no error.
func TestRecordsOfTwoResponsesToOneFetchAreAppendedOnce(t *testing.T) {
	_, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), NewSingleBrokerEnv(1), d.Log(r.Key()), Settings{}, 0)
	p.Follow(2, 1, true, false)
	for i := range wire.Offset(500) {
		q, ok := p.NextFetch(2)
		if !ok || q.Offset != i {
			t.Fatalf("next fetch %+v, want the log end", q)
		}
		var fetchers sync.WaitGroup
		start := make(chan struct{})
		for range 2 {
			b := oneRecord(t, i, 1)
			fetchers.Go(func() {
				<-start
				if _, err := p.HandleResponse(q, replication.Response{HighWatermark: i, LogStart: 0}, b); err != nil {
					t.Error(err)
				}
			})
		}
		close(start)
		if fetchers.Wait(); t.Failed() {
			break
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// leadingPartition returns a partition that leads, with broker 2 as a follower outside the ISR, and
// the proposal that the partition makes when broker 2 fetches.
func leadingPartition(t *testing.T) (*Partition, Alteration, *disk.Disk) {
	t.Helper()
	_, d := newDisk(t)
	r := disk.Replica{TopicID: wire.UUID{1}, Topic: "t"}
	if err := d.Add(r); err != nil {
		t.Fatal(err)
	}
	env := NewSingleBrokerEnv(1)
	env.Eligible = func(wire.BrokerID, wire.BrokerEpoch) bool { return true }
	var proposals []replication.Proposal
	env.ProposeISR = func(_ *Partition, p replication.Proposal) { proposals = append(proposals, p) }
	p := NewPartition(wire.TopicPartition{Topic: "t"}, r.Key(), env, d.Log(r.Key()), Settings{}, 0)
	p.Lead(replication.Assignment{Epoch: 1, Replicas: []wire.BrokerID{2, 1}, Adding: []wire.BrokerID{2}, InSync: []wire.BrokerID{1}})
	// Broker 2 fetches with broker epoch 7, in leader epoch 1, from offset 0.
	if code := p.FollowerFetched(2, 7, 1, 0); code != wire.ErrNone || len(proposals) != 1 {
		t.Fatalf("fetch of broker 2: %s, proposals %+v; want NONE and one proposal", code, proposals)
	}
	return p, Alteration{r.Key(), proposals[0]}, d
}

// The result NEW_LEADER_ELECTED is no refusal: the proposed ISR came into force together with
// another leader. So the old leader's high watermark waits for all members of this ISR until the
// metadata with the new leader arrives.
func TestAnISRThatEndsAReassignmentIsNotRefused(t *testing.T) {
	p, proposed, d := leadingPartition(t)
	var logged strings.Builder
	a := newAlterer(nil, slog.New(slog.NewTextHandler(&logged, nil)))
	a.settle(p, proposed, AlterationResult{Code: wire.ErrNewLeaderElected, LeaderEpoch: 2, PartitionEpoch: 1, ISR: []wire.BrokerID{2}})
	if got := p.Describe().ProposedISR; len(got) != 2 || logged.Len() > 0 {
		t.Errorf("proposed ISR %v, want both brokers; logged: %s", got, logged.String())
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// The alterer sends the newer of two proposals, in whichever order they arrive, since the partition
// waits for the result of the newer one.
func TestALateProposalDoesNotReplaceANewerOne(t *testing.T) {
	for _, underWay := range []bool{false, true} {
		p, older, d := leadingPartition(t)
		var newer []replication.Proposal
		p.env.ProposeISR = func(_ *Partition, q replication.Proposal) { newer = append(newer, q) }
		p.Lead(replication.Assignment{Epoch: 1, PartitionEpoch: 1, Replicas: []wire.BrokerID{2, 1}, Adding: []wire.BrokerID{2}, InSync: []wire.BrokerID{1}})
		if code := p.FollowerFetched(2, 7, 1, 0); code != wire.ErrNone || len(newer) != 1 || newer[0].PartitionEpoch != 1 {
			t.Fatalf("%s, proposals %+v; want one with partition epoch 1", code, newer)
		}
		a := newAlterer(nil, slog.New(slog.DiscardHandler))
		a.propose(p, newer[0])
		if underWay { // the older proposal arrives during the request with the newer one, and the request fails
			partitions, list := a.takeBatch()
			a.propose(p, older.Proposal)
			a.putBack(partitions, list)
		} else {
			a.propose(p, older.Proposal)
		}
		if _, list := a.takeBatch(); len(list) != 1 || list[0].PartitionEpoch != 1 {
			t.Errorf("request under way: %t; next request %+v, want the newer proposal alone", underWay, list)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The present controller may have accepted a proposal in a request whose response was lost. The
// leader then repeats the proposal, and a former controller may refuse it. Such a refusal settles
// nothing: the high watermark still waits for the proposed ISR, and the proposal is sent again.
func TestARefusalOfAnOldControllerSettlesNothing(t *testing.T) {
	for _, code := range []wire.ErrorCode{wire.ErrNotController, wire.ErrUnknownTopicID, wire.ErrUnknownTopicOrPartition} {
		p, proposed, d := leadingPartition(t)
		ctx, cancel := context.WithCancel(t.Context())
		requests := 0
		a := newAlterer(func(_ context.Context, list []Alteration) ([]AlterationResult, error) {
			if requests++; requests == 1 {
				return []AlterationResult{{Code: code}}, nil
			}
			if got := p.Describe().ProposedISR; len(got) != 2 || len(list) != 1 || list[0].PartitionEpoch != proposed.PartitionEpoch {
				t.Errorf("after the refusal %s: proposed ISR %v, second request %+v; want both brokers, and the same proposal", code, got, list)
			}
			cancel()
			return []AlterationResult{{ISR: []wire.BrokerID{1, 2}, LeaderEpoch: 1, PartitionEpoch: 1}}, nil
		}, slog.New(slog.DiscardHandler))
		a.propose(p, proposed.Proposal)
		time.AfterFunc(10*time.Second, cancel)
		a.run(ctx)
		if requests != 2 {
			t.Errorf("%s: %d requests, want 2", code, requests)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
