package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// startKeyDistributionCenter runs MIT Kerberos with the realm TEST until the test ends. It has the
// principals kafka/127.0.0.1 and alice, with their keytabs in the returned directory.
func startKeyDistributionCenter(t *testing.T) (dir string) {
	t.Helper()
	for _, program := range []string{"krb5kdc", "kdb5_util", "kadmin.local", "kinit"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: logins by Kerberos need %s (Debian's packages krb5-kdc, krb5-admin-server and krb5-user)", program)
		}
	}
	dir = t.TempDir()
	address := port.Reserve(t)
	for name, text := range map[string]string{
		"krb5.conf": "[libdefaults]\ndefault_realm = TEST\ndns_lookup_kdc = false\nudp_preference_limit = 1\n[realms]\nTEST = {\n kdc = " + address + "\n}\n",
		"kdc.conf": fmt.Sprintf("[kdcdefaults]\nkdc_listen = %[1]s\nkdc_tcp_listen = %[1]s\n[realms]\nTEST = {\n database_name = %[2]s/db\n key_stash_file = %[2]s/stash\n"+
			" supported_enctypes = aes256-cts-hmac-sha1-96:normal\n}\n", address, dir),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("KRB5_CONFIG", filepath.Join(dir, "krb5.conf"))
	t.Setenv("KRB5_KDC_PROFILE", filepath.Join(dir, "kdc.conf"))
	for _, words := range [][]string{
		{"kdb5_util", "create", "-s", "-r", "TEST", "-P", "master"},
		{"kadmin.local", "-r", "TEST", "-q", "addprinc -randkey kafka/127.0.0.1"},
		{"kadmin.local", "-r", "TEST", "-q", "addprinc -randkey alice"},
		{"kadmin.local", "-r", "TEST", "-q", "ktadd -k " + dir + "/kafka.keytab kafka/127.0.0.1"},
		{"kadmin.local", "-r", "TEST", "-q", "ktadd -k " + dir + "/alice.keytab alice"},
	} {
		if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", strings.Join(words, " "), err, out)
		}
	}
	center := exec.Command("krb5kdc", "-n", "-r", "TEST")
	var output bytes.Buffer
	center.Stdout, center.Stderr = &output, &output
	if err := center.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = center.Process.Kill()
		_ = center.Wait() // it was killed
	})
	return dir
}

// A user logs in by Kerberos: with a keytab, and with the ticket that 'kinit' got.
func TestLoginByKerberos(t *testing.T) {
	tier.Second(t)
	dir := startKeyDistributionCenter(t)
	jaas := "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
	n := startNode(t, "--set", "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "--set", "sasl.enabled.mechanisms=GSSAPI", "--set", "sasl.kerberos.service.name=kafka",
		"--set", "sasl.jaas.config="+jaas+`keyTab="`+dir+`/kafka.keytab" principal="kafka/127.0.0.1@TEST";`)
	cache := filepath.Join(dir, "cache")
	wait.Until(t, "the key distribution center gives alice a ticket", func() bool {
		return exec.Command("kinit", "-k", "-t", dir+"/alice.keytab", "-c", cache, "alice").Run() == nil
	})
	for _, login := range []string{
		jaas + `keyTab="` + dir + `/alice.keytab" principal="alice@TEST";`,
		`com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true ticketCache="` + cache + `";`,
	} {
		properties := filepath.Join(dir, "client.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\nsasl.jaas.config=" + login + "\n"
		if err := os.WriteFile(properties, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(binary(t), "topic", "list", "-b", n.clientAddr, "--command-config", properties).CombinedOutput(); err != nil {
			t.Errorf("list topics with %s: %v: %s", login, err, out)
		}
	}
}
