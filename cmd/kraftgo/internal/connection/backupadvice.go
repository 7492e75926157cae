package connection

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// adviceTimeout is short, since a repair must not wait for advice.
const adviceTimeout = 2 * time.Second

// AdviseOfBackup tells an operator who is about to give up records that the cluster's backup has them, if there is one.
func (s *Session) AdviseOfBackup(w io.Writer) {
	ctx, cancel := context.WithTimeout(s.Ctx, adviceTimeout)
	defer cancel()
	if status, err := health.BackupStatus(ctx, s.Cluster); err == nil && status.Newest != nil {
		fmt.Fprintln(w, control.BackupAdvice)
	}
}
