package root

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata"
)

// The version is shown by --version, 'node list' and the metrics.
func TestVersionIsShownEverywhere(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	const version = "v1.2.3-test"
	var out strings.Builder
	env := environ.Env{Stdout: &out, Stderr: &out, Build: Build(version, "")}
	if code := Run(t.Context(), env, []string{"kraftgo", "--version"}); code != 0 {
		t.Fatalf("--version: exit %d, want 0: %s", code, &out)
	}
	if got := out.String(); got != "kraftgo version "+env.Build.String()+"\n" || !strings.Contains(got, version) {
		t.Errorf("--version prints %q, want version %s", got, version)
	}
	// No command starts this node, so it does not use that version. Its version is what the
	// Go linker has recorded in the test binary: dev.
	node := sh.StartBroker(t, nil)
	want := strings.Replace(env.Build.String(), version, "dev", 1)
	nodes := commandtest.Parse[[]operate.Broker](t, sh.Must(t, "", "node", "list", "--format", "json"))
	if len(nodes) != 1 || nodes[0].Version != want {
		t.Errorf("node list has %+v, want version %s", nodes, want)
	}
	rows := strings.Split(sh.Must(t, "", "node", "list"), "\n")
	if fields := strings.Fields(rows[0]); fields[0] != "BROKER" || fields[7] != "OFFLINE" || fields[8] != "VERSION" {
		t.Errorf("'node list' has the columns %q, want VERSION after OFFLINE: scripts rely on the order of the others", fields)
	}
	response, err := http.Get("http://" + node.Admin() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if line := `,version="dev"} 1`; err != nil || !strings.Contains(string(metrics), "kraftgo_build_info{") || !strings.Contains(string(metrics), line) {
		t.Errorf("the metrics lack kraftgo_build_info with %s (%v)", line, err)
	}
}

func TestTheReleaseAndItsLevelAreShown(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	stdout, stderr, code := sh.Run("", "version")
	if stdout != "kraftgo version "+sh.Env().Build.String()+"\n" || !strings.Contains(stderr, "release "+buildinfo.Release) || code != 0 {
		t.Errorf("got %q and %q, exit %d; want the line that scripts read, and the release beside it", stdout, stderr, code)
	}
	if r := commandtest.Parse[versionReport](t, sh.Must(t, "", "version", "--format", "json")); r.Release != buildinfo.Release || r.MaxLevel != metadata.MaxLevel {
		t.Errorf("got %+v, want this release and its level", r)
	}
	sh.StartBroker(t, nil)
	if b := commandtest.Parse[[]operate.Broker](t, sh.Must(t, "", "node", "list", "--format", "json"))[0]; b.Release != buildinfo.Release || b.MaxLevel != metadata.MaxLevel {
		t.Errorf("got %+v, want this release and its level", b)
	}
	if heading := fmt.Sprintf("## Release %s (level %d)", buildinfo.Release, metadata.MaxLevel); !strings.Contains(manualPage("changelog"), heading) {
		t.Errorf("the page changelog has no heading %q", heading)
	}
}
