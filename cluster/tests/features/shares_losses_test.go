package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
)

func TestHealthNoticesRecordsThatAShareGroupHasDropped(t *testing.T) {
	t.Parallel()
	const want = "share group g has dropped records of t-0"
	for name, drop := range map[string]func(*shareSite, *member){
		"dead without a letter": func(s *shareSite, m *member) {
			m.want("[0:a:1]")
			m.answer(0, reject)
			s.node.Restart()
		},
		"deleted before a fetch": func(s *shareSite, _ *member) {
			_, err := s.admin.DeleteRecords(s.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
			s.check(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, nil)
			notices := func() string {
				h, err := health.Get(s.ctx, operate.NewClient(s.client))
				return fmt.Sprint(h.Notes, err)
			}
			s.create("t")
			m := s.join("m")
			s.write("a")
			if got := notices(); strings.Contains(got, want) {
				t.Errorf("health has the notices %s before a loss", got)
			}
			drop(s, m)
			s.await(want, notices)
			s.await("Give the group a dead letter topic", notices)
			s.setGroup("errors.deadletterqueue.topic.name=dlq.t")
			s.await("The group has a dead letter topic now", notices)
		})
	}
}
