package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

// Real clients write records without keys to a compacted topic. The page has their errors, and they push the default metrics.
func TestClientsShowTheirErrorsAndMetrics(t *testing.T) {
	tier.Second(t)
	python, java := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"), requireClient(t, "java44")
	t.Parallel()
	p := startNodeForClient(t, "--set", "client.metrics.enable=true")
	client, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for topic, policy := range map[string]string{"good": "delete", "bad": "compact"} {
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy}, topic); err != nil {
			t.Fatal(err)
		}
	}
	// The subscription names no metric, and only shortens the interval.
	quicker := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "quicker", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "interval.ms", Value: new("500")}},
	}}}
	if a, err := quicker.RequestWith(t.Context(), client); err != nil || a.Resources[0].ErrorCode != 0 {
		t.Fatal(a, err)
	}
	for _, words := range [][]string{
		{python, clientSource(t, "librdkafka", "failing.py")},
		{"java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(java, "jars", "*"), clientSource(t, "java", "Failing.java")},
	} {
		var output bytes.Buffer
		c := exec.Command(words[0], append(words[1:], p.clientAddr, "good", "bad")...)
		c.Stdout, c.Stderr = &output, &output
		input, err := c.StdinPipe()
		if err == nil {
			err = c.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			input.Close()
			if err := c.Wait(); err != nil || t.Failed() {
				t.Errorf("%s: %v: %s", words[0], err, &output)
			}
		}()
	}
	pushed := map[string]bool{}
	// Java first compiles its program, which can take half a minute on a busy machine.
	eventually(t, "the clients have pushed all default metrics", func() error {
		list, err := operate.NewClient(client).Clients(t.Context(), clientreport.Query{})
		if err != nil {
			return err
		}
		complete := 0
		for _, c := range list.Clients {
			for _, name := range c.MetricNames() {
				pushed[name] = true
			}
			kind, role, _ := strings.Cut(c.ClientID, "-")
			latency, _ := c.Latency()
			if latency > 0 && (role == "writer" && c.LastError() == "INVALID_RECORD" && slices.Equal(c.Writes, []string{"bad", "good"}) && (kind == "c" || c.FailedRecords > 0) ||
				role == "reader" && c.BytesOutRate > 0 && slices.Equal(c.Reads, []string{"good"}) && slices.Equal(c.Groups, []string{kind + "-group"})) {
				complete++
			}
		}
		if complete != 4 || len(pushed) != len(clientreport.DefaultMetrics) {
			return fmt.Errorf("%d of 4 clients are complete, the metrics are %v, and the list is %+v", complete, pushed, list)
		}
		return nil
	})
	response, err := http.Get("http://" + p.adminAddr + "/clients?clients.filter=INVALID_RECORD")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	for _, want := range []string{"/client?id=c-writer", "/client?id=java-writer", "apache-kafka-java 4.4", "confluent-kafka-python"} {
		if !bytes.Contains(page, []byte(want)) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}
