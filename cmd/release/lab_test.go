//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// labImage is the image of the release in the lab, as the manual names it.
const labImage = "registry.example.com/kraftgo"

// lab is a Kubernetes of a test: see testdata/kubernetes/lab.
type lab struct {
	script, state string
	dir           string // where commands run. It has the release in dist, and the program in bin
	chart         string
}

// startLab starts a Kubernetes that has the image of the release, and those of further releases by
// their names. Its namespace default admits only pods of the standard restricted.
func startLab(t *testing.T, further map[string]string) *lab {
	t.Helper()
	if os.Getenv("KRAFTGO_LAB") == "" {
		t.Skip("skipped: 'just scenario kubernetes' installs Kubernetes, and names its folder in KRAFTGO_LAB")
	}
	release := finishedRelease(t, "unshare", "nsenter")
	script, err := filepath.Abs("testdata/kubernetes/lab")
	if err != nil {
		t.Fatal(err)
	}
	charts, _ := filepath.Glob(filepath.Join(release, "kraftgo-*.tgz"))
	if len(charts) != 1 {
		t.Fatalf("%s has the charts %v, want one", release, charts)
	}
	l := &lab{script: script, state: t.TempDir(), dir: t.TempDir(), chart: charts[0]}
	images := map[string]string{labImage + ":" + strings.TrimSuffix(strings.TrimPrefix(filepath.Base(l.chart), "kraftgo-"), ".tgz"): release}
	for name, dir := range further {
		images[name] = dir
	}
	c := exec.Command(script, "run", l.state)
	for name, dir := range images {
		archive := filepath.Join(l.dir, fmt.Sprintf("image-%d.tar", len(c.Args)))
		if out, err := exec.Command(script, "image", dir, archive, name).CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", name, err, out)
		}
		c.Args = append(c.Args, archive)
	}
	c.Stderr = os.Stderr
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := c.Wait(); err != nil {
			t.Errorf("the lab ended with %v, want success", err)
		}
	})
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Fatal("the lab did not start")
	}
	l.must(t, "mkdir bin; ln -s "+quote(release)+" dist; ln -s ../dist/"+programName(system{"linux", runtime.GOARCH})+" bin/kraftgo")
	l.must(t, "kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
	return l
}

// run runs a script in the lab, and returns all that it prints.
func (l *lab) run(script string) (string, error) {
	c := exec.Command(l.script, "enter", l.state, "timeout", "10m", "bash", "-e", "-o", "pipefail", "-c", script)
	c.Dir, c.Env = l.dir, append(os.Environ(), "PATH="+filepath.Join(l.dir, "bin")+":"+os.Getenv("PATH"))
	out, err := c.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// must is run for a script that has to succeed.
func (l *lab) must(t *testing.T, script string) string {
	t.Helper()
	out, err := l.run(script)
	if err != nil {
		t.Fatalf("%s: %v\n%s\n%s", script, err, out, l.describe())
	}
	return out
}

// describe returns the state and the last log lines of all pods.
func (l *lab) describe() string {
	out, _ := l.run(`kubectl get pods -o wide; kubectl get events --field-selector type=Warning | tail -n 15
		for pod in $(kubectl get pods -o name); do kubectl logs $pod --all-containers --prefix --tail 40 || true; done`)
	return out
}

// expect runs a script that has to succeed and to print want.
func (l *lab) expect(t *testing.T, script, want string) {
	t.Helper()
	if got := l.must(t, script); got != want {
		t.Fatalf("%s printed\n%s\nwant\n%s\n%s", script, got, want, l.describe())
	}
}

// fails runs a script that has to fail and to print a text.
func (l *lab) fails(t *testing.T, script, text string) {
	t.Helper()
	if out, err := l.run(script); err == nil || !strings.Contains(out, text) {
		t.Fatalf("%s printed\n%s\nand ended with %v, want a failure with %q", script, out, err, text)
	}
}

// helm returns the command that installs or upgrades a release, with requests that a small machine can grant.
func (l *lab) helm(verb, release, flags string) string {
	return fmt.Sprintf("helm %s %s %s --set image.repository=%s,resources.requests.cpu=100m,resources.requests.memory=256Mi %s", verb, release, quote(l.chart), labImage, flags)
}

// dial connects to the address of a Service, as a client in the namespace default does.
func (l *lab) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return l.dialIP(ctx, network, "10.88.0.1:53")
	}}
	ips, err := resolver.LookupIP(ctx, "ip4", host+".cluster.local.")
	if err != nil {
		return nil, err
	}
	return l.dialIP(ctx, network, net.JoinHostPort(ips[0].String(), port))
}

// dialIP makes a connection in the lab's network.
func (l *lab) dialIP(ctx context.Context, network, address string) (conn net.Conn, err error) {
	pid, err := os.ReadFile(filepath.Join(l.state, "pid"))
	if err != nil {
		return nil, err
	}
	namespace, err := os.Open("/proc/" + strings.TrimSpace(string(pid)) + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // for good, so that the thread ends with this goroutine
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
	}()
	<-done
	return conn, err
}
