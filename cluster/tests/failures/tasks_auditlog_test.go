package failures

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// The topic is committed, but its request times out while the node applies it.
func TestAChangeThatOutlastsItsRequestIsInTheAuditLog(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	hang, release := context.WithCancel(t.Context())
	defer release()
	var isCommitted atomic.Bool
	file := filepath.Join(t.TempDir(), "audit.log")
	s := newDutySite(t, hooks.Hooks{Applied: func(m *metadata.Image) {
		if m.Topic("late") != nil {
			isCommitted.Store(true)
			<-hang.Done()
		}
	}}, map[string]string{"audit.log.file": file, "audit.log.events": "topics"})
	s.admin.SetTimeoutMillis(1)
	nodetest.AwaitNoProblem(t, "the topic is committed, and has a line", func() string {
		if !isCommitted.Load() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err := s.admin.CreateTopic(ctx, 1, 1, nil, "late")
			return fmt.Sprint("the request has ended with: ", err)
		}
		if text, err := os.ReadFile(file); !strings.Contains(string(text), "topic=late partitions=1 outcome=unknown") {
			return fmt.Sprintf("the file has %q (%v)", text, err)
		}
		return ""
	})
}
