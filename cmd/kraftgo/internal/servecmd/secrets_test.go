package servecmd

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

const (
	givenSecret   = "the secret of a test cluster"
	givenPassword = `a "given" pass\word`
)

// newIntermediate returns the certificate of a root, and the certificate and the key of an authority
// that the root has signed. The key is in the form that Helm and cert-manager write.
func newIntermediate(t *testing.T) (root, certificate, key string) {
	t.Helper()
	var parent *x509.Certificate
	var parentKey *rsa.PrivateKey
	for _, name := range []string{"root", "intermediate"} {
		private, err := rsa.GenerateKey(rand.Reader, 2048)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Unix(0, 0), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
		if parent == nil {
			parent, parentKey = template, private
		}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, private.Public(), parentKey)
		if err != nil {
			t.Fatal(err)
		}
		root, certificate = certificate, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		key = string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(private)}))
	}
	return root, certificate, key
}

// writeGivenLogin returns a client's file with givenPassword, which trusts the given certificate.
func writeGivenLogin(t *testing.T, trusted string) string {
	t.Helper()
	return commandtest.WritePrivate(t, t.TempDir(), "admin.properties", "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nssl.truststore.type=PEM\n"+
		config.FormatProperty("sasl.jaas.config", fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=admin password=%q;", givenPassword))+
		config.FormatProperty("ssl.truststore.certificates", trusted))
}

// secureRun returns the command line of a node that is given the secret and the password.
func secureRun(dir, gossip string, more ...string) []string {
	return append([]string{"run", "--secure", "--data", dir, "--gossip", gossip, "--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--admin", "127.0.0.1:0",
		"--set", "cluster.secret=" + givenSecret, "--set", "cluster.admin.password=" + givenPassword}, more...)
}

// Three nodes with the same secrets found one secure cluster. The login that was made before them
// works at each, also at one that comes later with an empty directory, and the log has no secret.
func TestNodesFoundASecureClusterFromSecrets(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	root, certificate, key := newIntermediate(t)
	files, login := t.TempDir(), writeGivenLogin(t, root)
	gossip := []string{port.Reserve(t), port.Reserve(t), port.Reserve(t)}
	flags := []string{"--expect", "3", "--seed", strings.Join(gossip, ","), "--set", "cluster.certificate.hosts=kafka.example.org",
		"--set", "cluster.authority.certificate.file=" + commandtest.WritePrivate(t, files, "tls.crt", certificate), "--set", "cluster.authority.key.file=" + commandtest.WritePrivate(t, files, "tls.key", key)}
	var nodes []*commandtest.RunningCommand
	var dirs []string
	for _, address := range gossip {
		dirs = append(dirs, t.TempDir())
		nodes = append(nodes, sh.Start(t, secureRun(dirs[len(dirs)-1], address, flags...)...))
	}
	id := ""
	check := func(i int) {
		t.Helper()
		ready := commandtest.ReadReady(t, nodes[i])
		if id != "" && ready["cluster"] != id {
			t.Errorf("node %d is in cluster %s, want %s", i, ready["cluster"], id)
		}
		id = ready["cluster"]
		sh.Must(t, "", "acl", "list", "-b", ready["client"], "--command-config", login)
		sh.Must(t, "", "topic", "list", "--command-config", filepath.Join(dirs[i], datadir.AdminPropertiesName))
		if log := nodes[i].Errs.String(); strings.Contains(log, givenSecret) || strings.Contains(log, "given\"") || strings.Contains(log, `given\"`) {
			t.Errorf("the log has a secret, want none:\n%s", log)
		}
		_, rest := pem.Decode(mustRead(t, filepath.Join(dirs[i], "node.pem")))
		block, _ := pem.Decode(rest)
		if leaf, err := x509.ParseCertificate(block.Bytes); err != nil || !slices.Contains(leaf.DNSNames, "kafka.example.org") {
			t.Errorf("the certificate of node %d lacks the name of cluster.certificate.hosts (error %v)", i, err)
		}
	}
	for i := range nodes {
		check(i)
	}
	dirs = append(dirs, t.TempDir())
	nodes = append(nodes, sh.Start(t, secureRun(dirs[3], port.Reserve(t), flags...)...))
	check(3)
}

func mustRead(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// writeKeyDirectory fills a directory as cert-manager does, and returns the authority's certificate.
func writeKeyDirectory(t *testing.T, dir string) string {
	t.Helper()
	authority, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.IssueNode("node", []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	key, certificate := pem.Decode(issued.PEM())
	commandtest.WritePrivate(t, dir, "tls.key", string(pem.EncodeToMemory(key)))
	commandtest.WritePrivate(t, dir, "tls.crt", string(certificate))
	commandtest.WritePrivate(t, dir, "ca.crt", string(authority.CertificatePEM()))
	return string(authority.CertificatePEM())
}

// With certificates of the user's own, a founder that was cut short founds a secure cluster again,
// and a node that joins stays secure if it is started without its flags.
func TestSecureClusterWithAKeyDirectory(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	keys, first, second, gossip := t.TempDir(), t.TempDir(), t.TempDir(), port.Reserve(t)
	login := writeGivenLogin(t, writeKeyDirectory(t, keys))
	keyFlag := "--set=ssl.keystore.location=" + keys
	founder := sh.Start(t, secureRun(first, "127.0.0.1:0", "--expect", "1", keyFlag)...)
	commandtest.ReadReady(t, founder)
	founder.Signal(t, syscall.SIGKILL)
	founder.WaitForExit(t, -1)
	commandtest.WritePrivate(t, first, "meta.json", strings.NewReplacer(`"founded": true`, `"founded": false`, `"checksum"`, `"edited"`).Replace(string(mustRead(t, filepath.Join(first, "meta.json")))))
	nodeEnds(t, sh, "creation was interrupted", "run", "--data", first, "--expect", "1", "--internal", "127.0.0.1:0")

	commandtest.ReadReady(t, sh.Start(t, secureRun(first, gossip, "--expect", "1", keyFlag)...))
	member := sh.Start(t, secureRun(second, "127.0.0.1:0", "--seed", gossip, keyFlag)...)
	commandtest.ReadReady(t, member)
	sh.Must(t, "", "acl", "list", "--command-config", filepath.Join(second, datadir.AdminPropertiesName))
	member.Signal(t, syscall.SIGTERM)
	member.WaitForExit(t, 0)
	ready := commandtest.ReadReady(t, sh.Start(t, "start", "--data", second, keyFlag, "--client", "127.0.0.1:0", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--admin", "127.0.0.1:0"))
	sh.Must(t, "", "acl", "list", "-b", ready["client"], "--command-config", login)
}

// A node that is to be secure neither joins an open cluster, nor starts in a directory of one.
func TestSecureNodeRefusesAnOpenCluster(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	keys, dir, joiner := t.TempDir(), t.TempDir(), t.TempDir()
	writeKeyDirectory(t, keys)
	open, ready := startService(t, sh, "--data", dir, "--expect", "1", "--set", "cluster.secret="+givenSecret)
	_, seed, _ := strings.Cut(strings.Fields(ready)[5], "=")
	flags := []string{"--expect", "3", "--seed", seed, "--set", "ssl.keystore.location=" + keys}
	for range 2 { // at its first start, and when it is started again
		r := sh.Start(t, secureRun(joiner, "127.0.0.1:0", flags...)...)
		r.WaitForExit(t, 1)
		if log := r.Errs.String(); !strings.Contains(log, "was not created with --secure") {
			t.Errorf("the node ended with\n%s\nwant that the cluster is not a secure one", log)
		}
	}
	open.Signal(t, syscall.SIGTERM)
	open.WaitForExit(t, 0)
	nodeEnds(t, sh, "did not begin as a secure one", secureRun(dir, "127.0.0.1:0", flags...)...)
}

// Secrets that are missing or wrong are named before the node waits for others.
func TestWrongSecretsAreRefused(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	files := t.TempDir()
	writeKeyDirectory(t, files)
	const together = "--secure --expect 3 --seed 127.0.0.1:1 "
	for flags, want := range map[string]string{
		together: "lacks the cluster's secret (cluster.secret.file), and the administrator's password (cluster.admin.password.file), and a CA",
		"--secure --founder no-such-host --seed 127.0.0.1:1":                                                           "Other nodes join it with a token",
		together + "--set cluster.secret=short":                                                                        "has 5 bytes",
		together + "--set cluster.secret=0123456789abcdef --secret-file x":                                             "are both set",
		together + "--set cluster.admin.password=changeme":                                                             "too weak",
		together + "--set cluster.admin.password.file=" + commandtest.WritePrivate(t, files, "empty", "\n"):            "the password is empty",
		together + "--set cluster.admin.password.file=DIR/missing":                                                     "no such file",
		together + "--set cluster.authority.key.file=DIR/tls.key":                                                      "needs both",
		together + "--set cluster.authority.key.file=DIR/tls.key --set cluster.authority.certificate.file=DIR/tls.crt": "not that of a CA",
		together + "--set cluster.authority.key.file=DIR/tls.key --set cluster.authority.certificate.file=DIR/ca.crt":  "does not belong to",
		"--expect 1 --set cluster.admin.password=good-enough-4711":                                                     "give --secure",
	} {
		nodeEnds(t, sh, want, append([]string{"run", "--data", t.TempDir()}, strings.Fields(strings.ReplaceAll(flags, "DIR", files))...)...)
	}
}

// nodeEnds runs a node that must end with exit code 1, and with a log that contains want.
func nodeEnds(t *testing.T, sh *commandtest.Shell, want string, args ...string) {
	t.Helper()
	if _, stderr, code := sh.Run("", args...); code != 1 || !strings.Contains(stderr, want) {
		t.Errorf("kraftgo %q: exit %d, %s; want 1, and an error about %q", args, code, stderr, want)
	}
}

func TestTheFilesOfAnAuthorityMayBeInUTF16(t *testing.T) {
	t.Parallel()
	authority, err := tlskeys.NewAuthority(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	keyPEM, err := authority.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	key, certificate := string(keyPEM), string(authority.CertificatePEM())
	for _, keyFile := range []string{key, texttest.AsUTF16(key)} {
		got, err := readGivenAuthority(map[string]string{
			"cluster.authority.key.file":         commandtest.WriteFile(t, keyFile),
			"cluster.authority.certificate.file": commandtest.WriteFile(t, texttest.AsUTF16(certificate)),
		})
		if err != nil || strings.ReplaceAll(string(got), "\ufeff", "") != key+"\n"+certificate {
			t.Errorf("got %q and the error %v, want the key and the certificate", got, err)
		}
	}
}
