package features

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

var (
	quoted    = regexp.MustCompile("`[^`]*`")
	timestamp = regexp.MustCompile(`"ts":\d{13}`)
)

// Each script of testdata/registry runs in a new cluster, through its two nodes in turn. A line of a block is a method, a URL and
// perhaps a body, in which `text` stands for that text as a JSON string. The command "all" asks for all fields.
func TestAPI(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/registry", func(t *testing.T, path string) {
		first := kraftgotest.Start(t, nil)
		nodes, client := []*kraftgotest.Node{first, first.Join(nil)}, &http.Client{Transport: &http.Transport{}}
		defer client.CloseIdleConnections()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) (out string) {
			nodes[0], nodes[1] = nodes[1], nodes[0]
			for line := range strings.Lines(d.Input) {
				words := append(strings.SplitN(strings.TrimSpace(line), " ", 3), "")
				body := quoted.ReplaceAllStringFunc(words[2], func(text string) string {
					encoded, _ := json.Marshal(strings.Trim(text, "`"))
					return string(encoded)
				})
				response := send(t, client, words[0], nodes[0].Registry()+words[1], body, subjects.AllFieldsHeader, map[string]string{"all": "true"}[d.Cmd])
				out += strings.ReplaceAll(timestamp.ReplaceAllString(response, `"ts":T`), "\n", `\n`) + "\n"
			}
			return out
		})
	})
}

func TestTheRegistryNamesItsClusterAndRelease(t *testing.T) {
	t.Parallel()
	c := clientOf(t, kraftgotest.Start(t, nil))
	var got struct {
		Version string
		Scope   struct{ Clusters map[string]string }
	}
	check(t, c.Do(t.Context(), http.MethodGet, "/v1/metadata/id", nil, &got))
	check(t, c.Do(t.Context(), http.MethodGet, "/v1/metadata/version", nil, &got))
	if got.Version != buildinfo.Release || got.Scope.Clusters["kafka-cluster"] == "" {
		t.Errorf("got %+v, want the release and the cluster's id", got)
	}
}
