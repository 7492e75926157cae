package tests

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// A node that issues its own certificate cannot renew it past the end of its CA.
func TestHealthNamesTheCAThatExpires(t *testing.T) {
	t.Parallel()
	authority, err := tlskeys.NewAuthority(10 * 24 * time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	key, err := authority.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	node := kraftgotest.Start(t, map[string]string{"listeners": "SASL_SSL://127.0.0.1:0"}, func(c *cluster.Config) {
		c.Secure, c.RequireSecure, c.Authority = true, true, tlskeys.JoinPEM(key, authority.CertificatePEM())
	})
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(node.Dir(), datadir.AdminPropertiesName))
	sh.WaitForOutput(t, "the cluster's CA expires then", "cluster", "health")
}
