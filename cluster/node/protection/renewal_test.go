package protection

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestARenewalFailsUntilTheCertificateCanBeWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority, err := tlskeys.NewAuthority(authorityLifetime)
		if err != nil {
			t.Fatal(err)
		}
		board := background.NewTaskStatuses()
		go board.Run(t.Context())
		dir := filepath.Join(t.TempDir(), "missing")
		s := &Security{authority: authority, Hosts: []string{"localhost"}, issuedAt: time.Now().Add(-certificateRenewal), opts: Options{
			Context: t.Context(), Data: dir, Duties: board, Log: slog.New(slog.DiscardHandler),
			Settings: map[string]string{"ssl.keystore.location": filepath.Join(dir, datadir.NodeCertificateName)},
		}}
		go s.RenewCertificate()
		time.Sleep(2 * time.Minute)
		if got := board.Statuses()[0]; got.Kind != background.Certificate || got.Failing.Count != 1 {
			t.Errorf("without the directory the status is %+v, want a failure", got)
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * certificateRetry)
		if got := board.Statuses()[0]; got.Failing.Count != 0 || got.SuccessAgeMs < 0 {
			t.Errorf("with the directory the status is %+v, want a success", got)
		}
	})
}
