package bucketlink

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire/message"
)

func newTransport(s store.Store, cluster string) *Transport {
	return New(Options{Store: s, Cluster: cluster, MemoryBytes: 1000, LagMax: func() time.Duration { return time.Minute }, Log: slog.New(slog.DiscardHandler)})
}

func namesIn(t *testing.T, s store.Store) (names []string) {
	for name := range s.List(t.Context(), "", "") {
		names = append(names, name)
	}
	return names
}

func TestAnObjectIsEncryptedAndAuthenticated(t *testing.T) {
	s, ctx := &store.Memory{}, t.Context()
	transport := newTransport(s, "c")
	sent := message.FetchResponse{Topics: []message.FetchResponseTopic{{Partitions: []message.FetchResponsePartition{{Records: []byte("a secret record")}}}}}
	encoded := transport.Upload(ctx, []listen.Piece{{Bytes: sent.AppendTo(nil, replica.FetchVersion)}})
	l := transport.Wrap(1, nil).(*link)
	if got, err := l.download(encoded); err != nil || string(got.Topics[0].Partitions[0].Records) != "a secret record" {
		t.Fatalf("got %+v, %v", got, err)
	}
	name := namesIn(t, s)[0]
	object, _ := s.Get(ctx, name, 1000, nil)
	if bytes.Contains(object, []byte("secret")) {
		t.Error("the bucket has the record in plain text")
	}
	for i := range object {
		flipped := slices.Clone(object)
		flipped[i] ^= 1
		for _, changed := range [][]byte{flipped, object[:i]} {
			_ = s.Put(ctx, name, changed)
			if _, err := l.download(encoded); err == nil {
				t.Fatalf("an object that differs from byte %d on is accepted", i)
			}
		}
	}
	if transport.Upload(ctx, []listen.Piece{{Bytes: make([]byte, 1000)}}) != nil || transport.uploadingBytes.Load() != 0 {
		t.Error("a response beyond the memory bound is uploaded, or still counts")
	}
}

type deafStore struct {
	store.Store
	delay time.Duration
}

func (s deafStore) Put(context.Context, string, []byte) error {
	time.Sleep(s.delay)
	return nil
}

func TestALateUploadIsGivenUpThoughTheStoreGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := newTransport(deafStore{delay: time.Minute}, "c")
		if transport.Upload(t.Context(), nil) != nil || transport.MayUpload() || !transport.Status().IsFallingBack {
			t.Errorf("the leader does not send directly: %+v", transport.Status())
		}
		time.Sleep(time.Minute)
	})
}

func TestABucketThatStaysSlowCountsAsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := newTransport(deafStore{delay: 700 * time.Millisecond}, "c")
		for i, want := range []bool{false, false, true} {
			if transport.Upload(t.Context(), nil) == nil || transport.Status().IsFallingBack != want {
				t.Errorf("after upload %d: %+v", i+1, transport.Status())
			}
		}
	})
}

func FuzzReference(f *testing.F) {
	f.Add((&reference{Size: 100}).encode())
	f.Add((&reference{Size: maxObjectBytes + 1}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeReference(b)
		if err == nil && (!bytes.Equal(r.encode(), b) || r.Size > maxObjectBytes || !objectName.MatchString(r.name(""))) {
			t.Errorf("%x is accepted as %+v", b, r)
		}
	})
}

func TestOnlyTheClustersOldObjectsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := &store.Memory{}, t.Context()
		own := newTransport(s, "c")
		id := strings.Repeat("a", 32)
		for _, name := range []string{id, "points/" + id, own.folder + "notes", own.folder + id + ".bak", own.folder + "copy/" + id} {
			_ = s.Put(ctx, name, nil)
		}
		newTransport(s, "another cluster").Upload(ctx, nil)
		foreign := namesIn(t, s)
		newTransport(s, "c").Upload(ctx, nil) // and crashes
		_ = s.Put(ctx, own.folder+id+".partial-x", nil)
		own.Upload(ctx, nil)
		go own.Run(ctx)
		time.Sleep(time.Second)
		for sweep, want := range []int{3, 2, 2, 2, 2, 0, 0} {
			time.Sleep(sweepInterval)
			if got := len(namesIn(t, s)) - len(foreign); got != want {
				t.Errorf("after sweep %d the cluster has %d objects, want %d", sweep+1, got, want)
			}
		}
		if got := namesIn(t, s); !slices.Equal(got, foreign) {
			t.Errorf("the bucket has %q, want %q", got, foreign)
		}
	})
}

func TestALinkCollectsOnlyWhileThatPays(t *testing.T) {
	for name, c := range map[string]struct{ direct, collecting, least, most int }{
		"below the break-even":                 {900, 900, 0, 0},
		"above it":                             {1100, 1100, 990, 1000},
		"producers that wait for each request": {50_000, 200, 1, 60},
	} {
		var now time.Time
		m, busyRounds := newMeter(1000, now), 0
		for range 1000 {
			now = now.Add(round)
			size := c.direct
			if m.isBusy {
				size = c.collecting
				busyRounds++
			}
			m.add(now, size)
		}
		if busyRounds < c.least || busyRounds > c.most {
			t.Errorf("%s: the link collects in %d of 1000 rounds, want %d to %d", name, busyRounds, c.least, c.most)
		}
	}
}

func TestTheBucketIsOutsideTheBackup(t *testing.T) {
	for _, c := range []struct {
		address, backup string
		isRefused       bool
	}{
		{"s3://b/p", "", false}, {"s3://b/p2", "s3://b/p", false}, {"s3://b", "s3://b/p", false},
		{"s3://b/p/?region=x", "s3://b/p", true}, {"s3://b/p", "s3://b/", true}, {"d/../d/e", "d", true}, {"ftp://b", "", true},
	} {
		if _, err := OpenStore(c.address, c.backup); (err != nil) != c.isRefused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
