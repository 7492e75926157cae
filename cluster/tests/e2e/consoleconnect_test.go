package e2e

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// The console shows why the task of a real connector has failed, and restarts, pauses and resumes it.
func TestConsoleWithConnect(t *testing.T) {
	tier.Second(t)
	jars, dir, worker := filepath.Join(requireClient(t, "connect", "java"), "jars", "*"), t.TempDir(), port.Reserve(t)
	p := startNodeForClient(t, "--set", "console.connect.url=http://"+worker)
	properties := fmt.Sprintf("bootstrap.servers=%s\ngroup.id=connect\nlisteners=http://%s\n", p.clientAddr, worker)
	for _, part := range []string{"key", "value"} {
		properties += part + ".converter=org.apache.kafka.connect.storage.StringConverter\n"
	}
	for _, s := range []string{"offset", "config", "status"} {
		properties += fmt.Sprintf("%[1]s.storage.topic=connect-%[1]s\n%[1]s.storage.replication.factor=1\n", s)
	}
	startJava(t, "Connect", jars, "org.apache.kafka.connect.cli.ConnectDistributed", writeFile(t, dir+"/worker.properties", properties))
	const name = "to a file?#"
	configureConnector(t, worker, url.PathEscape(name), fmt.Sprintf(
		`{"connector.class":"org.apache.kafka.connect.file.FileStreamSinkConnector","file":%q,"topics":"lines","db.password":"hunter22"}`, dir+"/hunter22/out.txt"))
	shows := func(path string, texts ...string) (page string) {
		t.Helper()
		eventually(t, fmt.Sprintf("%s has %q", path, texts), func() (err error) {
			page, err = getText(p.adminAddr, path)
			for _, text := range texts {
				if err == nil && !strings.Contains(html.UnescapeString(page), text) {
					err = fmt.Errorf("the page is %s", page)
				}
			}
			return err
		})
		return page
	}
	change := func(kind string) {
		t.Helper()
		review := shows("/change/"+kind+"-connector?connector="+url.QueryEscape(name), `name="plan"`)
		response, err := http.PostForm("http://"+p.adminAddr+"/apply", url.Values{"plan": regexp.MustCompile(`name="plan" value="([^"]*)"`).FindStringSubmatch(review)[1:]})
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if page, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			t.Fatalf("%s has status %d: %s", kind, response.StatusCode, page)
		}
	}
	shows("/connect", name, "1 of 1 failed", "FileStreamSinkConnector")
	if page := shows("/connector?name="+url.QueryEscape(name), "NoSuchFileException", "out.txt"); strings.Contains(page, "hunter22") {
		t.Errorf("the trace has the password: %s", page)
	}
	if err := os.Mkdir(dir+"/hunter22", 0o700); err != nil {
		t.Fatal(err)
	}
	change("restart")
	shows("/connect", "1 of 1 running")
	change("pause")
	shows("/connect", "paused", "0 of 1 running")
	change("resume")
	shows("/connect", "1 of 1 running")
}
