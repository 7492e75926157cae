package sasl

import (
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestADamagedKeytabIsAFailingDutyWithoutAnyLogin(t *testing.T) {
	other, keys := newTestKerberos(t, "")
	name := other.(*kerberos).keytab.name
	settings := map[string]string{
		"sasl.jaas.config": fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required keyTab="%s" principal="kafka/broker.example.com@EXAMPLE.COM";`, name),
	}
	synctest.Test(t, func(t *testing.T) {
		board := background.NewTaskStatuses()
		go board.Run(t.Context())
		m := must(New(GSSAPI, func(name string) string { return settings[name] }, Sources{Duties: board}))
		defer m.Close()
		for _, c := range []struct {
			content []byte
			failing int
		}{{[]byte("damaged"), 1}, {must(keys.Marshal()), 0}} {
			if err := os.WriteFile(name, c.content, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Second)
			if s := board.Statuses()[0]; s.Kind != background.Keytab || s.Failing.Count != c.failing {
				t.Errorf("the status is %+v, want %d failing", s, c.failing)
			}
		}
	})
}
