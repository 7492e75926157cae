package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/reference"
)

// metricsIntroduction has ~ for the backticks of Markdown.
const metricsIntroduction = `# Metrics

Every metric with its labels, generated from the code.

Each node serves these at ~/metrics~ of its admin listener. [Monitoring](monitoring.md#metrics) shows how to
scrape them, and has the alerts. The metrics of a feature, such as the backup, a mirror or TLS, may be absent
until it is in use. A summary has the label ~quantile~, and two more series that end in ~_sum~ and ~_count~.
`

var metricPrefix = regexp.MustCompile(`^((kafka|kraftgo)_)?[a-z]+`)

// The manual's page of metrics is up to date.
func TestMetricsReference(t *testing.T) {
	entries := map[string]string{}
	for name, d := range describeAll(t) {
		head := fmt.Sprintf("`%s`: %s", name, d.kind)
		if len(d.labels) > 0 {
			head += ", by `" + strings.Join(d.labels, "`, `") + "`"
		}
		if strings.HasPrefix(name, "go_") { // the further sentences are about the runtime, and change with it
			d.help = strings.SplitAfter(d.help, ". ")[0]
		}
		entries[name] = reference.Entry(head+".", d.help)
	}
	page := strings.ReplaceAll(metricsIntroduction, "~", "`") + reference.Sections("##", entries, metricPrefix.FindString)
	reference.Check(t, "../../../cmd/kraftgo/manual/metrics.md", page)
}

// This notices a metric that is registered elsewhere, or that its collector does not describe.
func TestANodeServesOnlyMetricsOfTheManual(t *testing.T) {
	node := kraftgotest.Start(t, nil)
	nodetest.CreateTopic(t, node, "t", 1, map[string]*string{"cleanup.policy": new("compact")})
	scrape, _ := nodetest.GetAdmin(t, node, "/metrics")
	served := regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(scrape, -1)
	if len(served) < 100 {
		t.Fatalf("the node serves %d metrics, want at least 100:\n%s", len(served), scrape)
	}
	described := describeAll(t)
	for _, m := range served {
		if name, kind := m[1], m[2]; described[name].kind != kind {
			t.Errorf("the node serves the %s %s, and the manual has the type %q for it", kind, name, described[name].kind)
		}
	}
}

type description struct {
	kind, help string
	labels     []string
}

// describeAll returns the metrics of New, of all reports, and of every method whose name begins with
// Add, by name. It finds these methods itself, so that a feature cannot be forgotten.
func describeAll(t *testing.T) map[string]description {
	m := metrics.New(nil)
	for _, report := range problems.Reports {
		m.CollectReport(report, sample(reflect.TypeOf(report.Zero)).Interface)
	}
	all := describe(t, m.Registry, true)
	for method, add := range reflect.ValueOf(m).Methods() {
		if !strings.HasPrefix(method.Name, "Add") {
			continue
		}
		var arguments []reflect.Value
		for parameter := range add.Type().Ins() {
			arguments = append(arguments, sample(parameter))
		}
		*m = metrics.Metrics{}                        // drops the samples of earlier methods
		m.Registry = prometheus.NewPedanticRegistry() // it refuses metrics that were not described
		add.Call(arguments)
		// A pointer stands for a running part of a node, which a sample cannot replace in a scrape.
		added := describe(t, m.Registry, !strings.Contains(add.Type().String(), "*"))
		if len(added) == 0 {
			t.Errorf("%s describes no metric", method.Name)
		}
		maps.Copy(all, added)
	}
	return all
}

// sample returns a value in which each list has an element, and each function returns a sample. Some
// collectors describe only the metrics for which they have a value.
func sample(of reflect.Type) reflect.Value {
	value := reflect.New(of).Elem()
	switch of.Kind() {
	case reflect.Pointer:
		return reflect.New(of.Elem())
	case reflect.Slice:
		return reflect.Append(value, sample(of.Elem()))
	case reflect.Func:
		return reflect.MakeFunc(of, func([]reflect.Value) (results []reflect.Value) {
			for result := range of.Outs() {
				results = append(results, sample(result))
			}
			return results
		})
	case reflect.Struct:
		for field, part := range value.Fields() {
			if field.IsExported() {
				part.Set(sample(field.Type))
			}
		}
	}
	return value
}

// The library shows the fields of a description only as text.
var (
	descText  = regexp.MustCompile(`^Desc\{fqName: "(\w+)", help: (".*"), unit: .*, constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	labelText = regexp.MustCompile(`(\w+)(="[^"]*")?`)
)

// describe returns the metrics of a registry, by name.
func describe(t *testing.T, registry *prometheus.Registry, canScrape bool) map[string]description {
	kinds := map[string]string{}
	if canScrape {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			kinds[f.GetName()] = strings.ToLower(f.GetType().String())
		}
	}
	descs := make(chan *prometheus.Desc)
	go func() {
		registry.Describe(descs)
		close(descs)
	}()
	found := map[string]description{}
	for desc := range descs {
		m := descText.FindStringSubmatch(desc.String())
		if m == nil {
			t.Fatalf("cannot read %s", desc)
		}
		d := description{kind: cmp.Or(kinds[m[1]], kindByName(m[1]))}
		d.help, _ = strconv.Unquote(m[2]) // the library has quoted it
		for _, label := range labelText.FindAllStringSubmatch(m[3]+","+m[4], -1) {
			d.labels = append(d.labels, label[1])
		}
		slices.Sort(d.labels)
		found[m[1]] = d
	}
	return found
}

// kindByName returns the type of a metric that no sample shows, since a description has none.
func kindByName(name string) string {
	if strings.HasSuffix(name, "_total") || strings.HasSuffix(name, "timems_count") {
		return "counter"
	}
	return "gauge"
}
