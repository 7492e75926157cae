//go:build linux || darwin

package servecmd

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// testPod is a node that runs as the pod of a StatefulSet does.
type testPod struct {
	*commandtest.RunningCommand
	number                  int
	dir, gossip, seeds, uid string
	client                  string
}

func (p *testPod) start(t *testing.T, sh *commandtest.Shell) {
	t.Helper()
	p.RunningCommand = sh.Start(t, "run", "--data", p.dir, "--expect", "3", "--seed", p.seeds, "--gossip", p.gossip, "--client", p.client, "--internal", "127.0.0.1:0", "--admin", "127.0.0.1:0",
		"--set", fmt.Sprintf("cluster.pod.name=events-%d", p.number), "--set", "cluster.pod.uid="+p.uid)
}

func (p *testPod) stop(t *testing.T) {
	t.Helper()
	p.Signal(t, syscall.SIGTERM)
	p.WaitForExit(t, 0)
}

func (p *testPod) expectBroker(t *testing.T, want string) {
	t.Helper()
	if got := commandtest.ReadReady(t, p.RunningCommand)["broker"]; got != want {
		t.Fatalf("pod %d is broker %s, want %s", p.number, got, want)
	}
}

// Brokers have the numbers of their pods. One that is decommissioned stays out while its pod lasts,
// and comes back in a new one.
func TestPodsOfAStatefulSet(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	var pods []*testPod
	var seeds []string
	for i := range 4 {
		pods = append(pods, &testPod{number: i, dir: t.TempDir(), gossip: port.Reserve(t), client: port.Reserve(t), uid: "first"})
		seeds = append(seeds, pods[i].gossip)
	}
	commandtest.WritePrivate(t, pods[3].dir, zoneFile, "zone-d\n")
	for _, p := range pods {
		p.seeds = strings.Join(seeds[:3], ",")
		p.start(t, sh)
	}
	for i, p := range pods {
		p.expectBroker(t, fmt.Sprint(i))
	}
	last, bootstrap := pods[3], pods[0].client
	if out := sh.Must(t, "", "node", "describe", "3", "-b", bootstrap); !strings.Contains(out, "events-3") || !strings.Contains(out, "zone-d") {
		t.Errorf("got\n%s\nwant the pod and its zone", out)
	}

	sh.Must(t, "", "node", "decommission", "3", "--watch", "-b", bootstrap)
	last.WaitForStderr(t, "stays idle")
	last.stop(t)
	last.start(t, sh) // the container starts again in the same pod
	last.WaitForStderr(t, "stays idle")
	last.stop(t)
	last.uid = "second"
	last.start(t, sh)
	last.expectBroker(t, "3")
	sh.Must(t, "", "topic", "create", "wide", "--replicas", "4", "-b", last.client)

	last.stop(t)
	last.dir, last.uid = t.TempDir(), "third"
	last.start(t, sh)
	last.expectBroker(t, "1003")
}

func TestThePortOfAPod(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	const list = "INSIDE://events-2:9092,OUTSIDE://[::1]:30090"
	if got, err := shiftListener(list, "outside", 2); got != "INSIDE://events-2:9092,OUTSIDE://[::1]:30092" || err != nil {
		t.Errorf("got %s and the error %v, want port 30092 outside", got, err)
	}
	if _, err := shiftListener(list, "PUBLIC", 2); err == nil {
		t.Error("got no error for a listener that is not there, want one")
	}
	sh.Fails(t, 1, "ends with a number", "run", "--data", t.TempDir(), "--expect", "1", "--set", "cluster.pod.name=events")
}

// newKubernetes sets up an API server that answers every request with text, and returns the folder of --account-dir.
func newKubernetes(t *testing.T, sh *commandtest.Shell, text string) string {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }))
	t.Cleanup(server.Close)
	host, number, _ := net.SplitHostPort(server.Listener.Addr().String())
	sh.Setenv("KUBERNETES_SERVICE_HOST", host)
	sh.Setenv("KUBERNETES_SERVICE_PORT", number)
	dir := t.TempDir()
	commandtest.WritePrivate(t, dir, "token", "token")
	commandtest.WritePrivate(t, dir, "namespace", "shop")
	commandtest.WritePrivate(t, dir, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return dir
}

// The hook checks settings, and needs no broker if no pod goes.
func TestPrepareWithoutBrokers(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	prepare := []string{"kubernetes", "prepare", "--name", "events", "--pods", "3", "-b", port.Reserve(t), "--account-dir", newKubernetes(t, sh, `{"spec": {"replicas": 3}}`)}
	sh.Must(t, "", append(prepare, "--set", "log.retention.ms=3d", "--set", "num.partitions=${env:N}")...)
	sh.Fails(t, 1, "num.partitions", append(prepare, "--set", "num.partitions=many")...)
}

func TestPrepareRefusesSettingsThatLockTheChartOut(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	prepare := "kubernetes prepare --name events --pods 3 -b " + port.Reserve(t) + " --account-dir " + newKubernetes(t, sh, `{"spec": {"replicas": 3}}`)
	const secure = " --login-dir login --set "
	for _, test := range []struct{ flags, refusal string }{
		{secure + "super.users=User:administrator", "lacks User:admin"},
		{secure + "super.users=User:ops;User:admin", ""},
		{secure + "sasl.enabled.mechanisms=PLAIN", "lacks SCRAM-SHA-512"},
		{secure + "sasl.enabled.mechanisms=PLAIN --set listener.name.inside.sasl.enabled.mechanisms=SCRAM-SHA-512", ""},
		{secure + "listener.name.inside.ssl.client.auth=required", "no certificate"},
		{secure + "listener.name.outside.ssl.client.auth=required", ""},
		{secure + "admin.security.protocol=PLAINTEXT", "probes"},
		{" --set admin.security.protocol=SASL_SSL", "probes"},
		{" --set super.users=User:ops", ""},
		{" --set super.users=User:ops --set cluster.acls=enforced", "User:ANONYMOUS"},
		{" --set cluster.acls=enforced", "User:ANONYMOUS"},
		{" --set cluster.acls=enforced --former-pods 3", ""},
	} {
		if arguments := strings.Fields(prepare + test.flags); test.refusal == "" {
			sh.Must(t, "", arguments...)
		} else {
			sh.Fails(t, 1, test.refusal, arguments...)
		}
	}
}

func TestTheZoneIsNoted(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	sh.Must(t, "", "kubernetes", "zone", "m1", dir, "--account-dir", newKubernetes(t, sh, `{"metadata": {"labels": {"topology.kubernetes.io/zone": "a"}}}`))
	if got, err := os.ReadFile(dir + "/" + zoneFile); string(got) != "a\n" {
		t.Errorf("the file has %q (error %v), want the zone a", got, err)
	}
}

// A pod waits for the cluster only while its own node serves.
func TestPrestop(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for isServing, code := range map[bool]int{true: 2, false: 0} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !isServing || r.URL.Query().Get("scope") != "node" {
				http.Error(w, "1 lacks replicas", http.StatusServiceUnavailable)
			}
		}))
		defer node.Close()
		arguments := []string{"kubernetes", "prestop", "--wait", "1ms", "--admin", node.Listener.Addr().String()}
		if code == 0 {
			sh.Must(t, "", arguments...)
		} else {
			sh.Fails(t, code, "1 lacks replicas", arguments...)
		}
	}
}

// The cluster is never ready for a restart while a node is set aside, and that node must not wait for it.
func TestPrestopOfANodeThatIsSetAside(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("scope") {
			http.Error(w, "brokers [1] are set aside", http.StatusServiceUnavailable)
		}
	}))
	defer node.Close()
	commandtest.NewShell(t).Must(t, "", "kubernetes", "prestop", "--wait", "1ns", "--admin", node.Listener.Addr().String())
}

func TestTheLastPointHasTheLastTopic(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	b := commandtest.NewBackup(t)
	node := sh.Start(t, b.Node("init", t.TempDir(), "--bucket", b.Dir, "--set", "cluster.bucket.interval.ms=3600000")...)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", commandtest.ReadReady(t, node)["client"])
	sh.Ends(t, 0, "", "kubernetes last-point --wait 2m", "took the consistent point")
	sh.Must(t, "", "topic", "create", "orders")
	sh.Must(t, "last\n", "produce", "orders")
	sh.Ends(t, 0, "", "kubernetes last-point --wait 2m", "took the consistent point")
	sh.Ends(t, 0, "", "bucket verify "+b.Dir+" --bucket-key-file "+b.Key, "1 partition")
	sh.Ends(t, 0, "", "kubernetes last-point --wait 10ms -b "+port.Reserve(t), "keep the volumes")
}
