package kv

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestTimersSurviveACloseAndLeaveNoTraceAfterAnErasure(t *testing.T) {
	dir, id := t.TempDir(), wire.TopicIDPartition{Topic: wire.TopicID{7}, Partition: 3}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func() *Store {
		s, err := OpenTimers(dir, func(err error) { t.Error(err) }, nil)
		check(err)
		return s
	}
	secret := []byte("9f3k2zq8w1xv7mb4") // compression leaves it as it is
	isOnDisk := func() bool {
		files, err := filepath.Glob(dir + "/*.sst")
		check(err)
		return slices.ContainsFunc(files, func(name string) bool {
			content, _ := os.ReadFile(name) // it may be deleted meanwhile
			return bytes.Contains(content, secret)
		})
	}

	s := open()
	b := s.Timers(id).NewReadableBatch()
	b.Set([]byte("a"), secret)
	b.Set([]byte("c"), []byte("kept"))
	check(b.Commit(Applied{Topic: id.Topic, Next: 2}))
	check(s.BeginFlush())
	check(s.Close())
	if !isOnDisk() {
		t.Fatal("the files lack a committed value after a close")
	}

	s = open()
	if ids, err := s.TimerPartitions(); err != nil || !slices.Equal(ids, []wire.TopicIDPartition{id}) {
		t.Errorf("the store has the partitions %v (%v), want %v", ids, err, id)
	}
	b = s.Timers(id).NewReadableBatch()
	b.Set([]byte("a"), nil)
	b.Set([]byte("b"), []byte("new"))
	values, err := b.GetAll([][]byte{[]byte("c"), []byte("a"), []byte("b"), []byte("d")})
	if got := fmt.Sprintf("%q", values); err != nil || got != `["kept" "" "new" ""]` || values[1] != nil {
		t.Errorf("a batch reads %s (%v), want its own changes over the stored values", got, err)
	}
	check(b.Commit(Applied{Topic: id.Topic, Next: 3}))
	check(s.Timers(id).Erase(t.Context()))
	check(s.Close())
	if isOnDisk() {
		t.Error("the files still have a deleted value after its erasure")
	}
}
