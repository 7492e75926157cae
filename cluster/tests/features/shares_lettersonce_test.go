package features

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
)

// The dead letter topic appends a batch, but its response is lost. Meanwhile an earlier and a later record die.
func TestLettersAreWrittenOnce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"by the same leader", "after the leader has restarted", "after the records are gone"} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, map[string]string{"cluster.voters": "1", "offsets.topic.replication.factor": "1"})
			s.create("t")
			m := s.join("m")
			var letterLog atomic.Pointer[string] // responses are lost when this file has letters
			internal := port.Reserve(t)
			proxy := tcpproxy.Start(t, internal, tcpproxy.Options{CutsResponse: func() bool {
				name := letterLog.Load()
				if name == nil {
					return false
				}
				info, err := os.Stat(*name)
				return err == nil && info.Size() > 0
			}})
			second := s.node.Join(nil, func(c *cluster.Config) {
				c.Settings["internal.listener"], c.Settings["internal.advertised.listener"] = internal, proxy.Address
			})
			s.createOn("dlq.t", second.Broker())
			s.set(kmsg.ConfigResourceTypeTopic, "dlq.t", "errors.deadletterqueue.group.enable=true")
			s.setGroup("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
			s.write("a", "b", "c", "d")
			m.want("[0:a:1 1:b:1 2:c:1 3:d:1]")
			letterLog.Store(new(filepath.Join(second.Dir(), "logs", "dlq.t-0", "00000000000000000000.log")))
			m.answer(1, reject, reject)
			s.await("true", func() string {
				info, err := os.Stat(*letterLog.Load())
				return fmt.Sprint(err == nil && info.Size() > 0)
			})
			s.await("DeadPending:2 Lost:0} dead letters cannot be written", s.status)
			m.answer(0, reject)
			m.answer(3, reject)
			want := "b header 1,c header 2,a header 0,d header 3"
			switch name {
			case "after the leader has restarted":
				s.node.Restart()
			case "after the records are gone":
				var below kadm.Offsets
				below.AddOffset("t", 0, 3, -1)
				_, err := s.admin.DeleteRecords(s.ctx, below)
				s.check(err)
				want = "b header 1,c header 2,  0 (retention, a trim or compacti),d header 3"
			}
			letterLog.Store(nil)
			s.await("Dead:4 DeadPending:0", s.status)
			if got := s.letters(4); got != want {
				t.Errorf("the letters are %q, want %q", got, want)
			}
		})
	}
}
