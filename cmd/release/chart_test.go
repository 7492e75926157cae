package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// allValues turns on every object of the chart.
const allValues = `
replicas: 4
image: {repository: registry.example.com/kraftgo, pullSecrets: [registry]}
settings: {log.segment.bytes: 1073741824, auto.create.topics.enable: false, log.cleanup.policy: [compact, delete], log.cleaner.min.cleanable.ratio: 0.25}
apply: {file: {topics: [{name: orders, settings: {retention.ms: 2592000000}}]}, passwordSecret: users, prune: true}
storage: {className: fast, extra: [{name: disk2, size: 1Ti}]}
scheduling: {onePerMachine: false, nodeSelector: {pool: kafka}, tolerations: [{operator: Exists}], priorityClassName: high}
outside: {type: onePort, certificateSecret: public, onePort: {domain: kafka.example.com, proxyAddresses: [10.0.0.0/8], sourceRanges: [192.0.2.0/24]}}
console: {service: {enabled: true}, ingress: {enabled: true, host: events.example.com, tlsSecret: console}}
monitoring: {podMonitor: {enabled: true}, alerts: {enabled: true}, dashboard: {enabled: true}, labels: {release: prometheus}}
networkPolicy: {enabled: true}
podLabels: {team: shop, app.kubernetes.io/component: other}
sidecars: [{name: agent, image: "kraftgo:1.2.3"}, {name: proxy, image: "kraftgo:1.2.3", restartPolicy: Always}]
extraEnv: [{name: TZ, value: UTC}]
extraVolumes: [{name: keytab, secret: {secretName: keytab}}]
extraVolumeMounts: [{name: keytab, mountPath: /keytab}]
hooks: {drainThrottle: 50MB}
backup: {address: /backup/second, window: 30d, keySecret: backup-key, credentialsSecret: aws, claim: backups}
restore: {address: "s3://backups/first?region=eu-west-1", at: 2026-12-27T10:00:00Z}
`

const ownSecrets = "secrets: {nodes: my-nodes, password: my-password, certificate: my-tls}\n"

// helmChart is the chart of a test release.
type helmChart string

func newChart(t *testing.T) helmChart {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("skipped: helm is not installed")
	}
	r := testRelease(t)
	if err := r.addChart(); err != nil {
		t.Fatal(err)
	}
	return helmChart(filepath.Join(r.dir, "kraftgo-1.2.3.tgz"))
}

// helm runs a command of Helm that needs no cluster.
func (c helmChart) helm(t *testing.T, values string, arguments ...string) (string, error) {
	t.Helper()
	command := exec.Command("helm", append(arguments, string(c), "--namespace", "shop", "--values", "-")...)
	command.Stdin, command.Env = strings.NewReader(values), append(os.Environ(), "HOME="+t.TempDir(), "KUBECONFIG="+os.DevNull)
	var out, errs bytes.Buffer
	command.Stdout, command.Stderr = &out, &errs
	if err := command.Run(); err != nil {
		return "", errors.New(errs.String() + out.String() + err.Error())
	}
	return out.String(), nil
}

type chartContainer struct {
	Name, Image  string
	Args         []string
	VolumeMounts []struct{ Name string } `yaml:"volumeMounts"`
}

type chartPod struct {
	InitContainers []chartContainer `yaml:"initContainers"`
	Containers     []chartContainer
	Volumes        []struct{ Name string }
}

type chartObject struct {
	Type       string
	Immutable  bool
	Kind       string
	Data       map[string]string
	BinaryData map[string]string `yaml:"binaryData"`
	Metadata   struct {
		Name        string
		Labels      map[string]string
		Annotations map[string]string
	}
	Spec struct {
		Pod      chartPod `yaml:",inline"`
		Selector map[string]any
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     chartPod
		}
		Claims []struct {
			Metadata struct {
				Name   string
				Labels map[string]string
			}
		} `yaml:"volumeClaimTemplates"`
	}
}

// render returns the objects of the release events, by kind and name.
func (c helmChart) render(t *testing.T, values string) map[string]chartObject {
	t.Helper()
	text, err := c.helm(t, values, "template", "events")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]chartObject{}
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var o chartObject
		if err := decoder.Decode(&o); errors.Is(err, io.EOF) {
			return out
		} else if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		key := o.Kind + "/" + o.Metadata.Name
		if _, ok := out[key]; ok && o.Kind != "" {
			t.Errorf("the chart has %s twice, want once", key)
		}
		out[key] = o
	}
}

func nodeArguments(objects map[string]chartObject) []string {
	return objects["StatefulSet/events"].Spec.Template.Spec.Containers[0].Args
}

// manualBlocks returns the code blocks of a kind in the manual's page on Kubernetes.
func manualBlocks(t *testing.T, kind string) (blocks []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?ms)^```"+kind+"\n(.*?)^```$").FindAllStringSubmatch(readText(t, "../kraftgo/manual/kubernetes.md"), -1) {
		blocks = append(blocks, m[1])
	}
	if blocks == nil {
		t.Fatalf("the page has no block of %s, want one", kind)
	}
	return blocks
}

// With these values and those of the manual, the chart passes 'helm lint', its containers mount only
// volumes that their pods have, and a node accepts its settings.
func TestChartRendersObjectsThatFit(t *testing.T) {
	c := newChart(t)
	for _, values := range append(manualBlocks(t, "yaml"), "", allValues, allValues+ownSecrets, "{secure: false, replicas: 1, rack: {from: none}, outside: {type: nodePorts}}", "rack: {from: pod}") {
		if _, err := c.helm(t, values, "lint", "--strict"); err != nil {
			t.Errorf("helm lint with\n%s\n%v", values, err)
		}
		objects := c.render(t, values)
		for key, o := range objects {
			checkMounts(t, key, o)
		}
		settings := map[string]string{}
		for _, a := range nodeArguments(objects) {
			if pair, ok := strings.CutPrefix(a, "--set="); ok {
				name, value, _ := strings.Cut(pair, "=")
				settings[name], _ = config.WithoutUnit(name, value)
			}
		}
		if notes, err := cluster.CheckSettings(settings); err != nil || len(notes) > 0 {
			t.Errorf("the settings for\n%s\nhave the notes %q and the error %v, want neither", values, notes, err)
		}
		labels := objects["StatefulSet/events"].Spec.Template.Metadata.Labels
		for name, value := range objects["Service/events"].Spec.Selector {
			if labels[name] != value {
				t.Errorf("the pods have %s=%s, want %s, which their Service selects", name, labels[name], value)
			}
		}
	}
}

func checkMounts(t *testing.T, key string, o chartObject) {
	t.Helper()
	volumes := map[string]bool{}
	for _, claim := range o.Spec.Claims {
		volumes[claim.Metadata.Name] = true
	}
	for _, pod := range []chartPod{o.Spec.Pod, o.Spec.Template.Spec} {
		for _, v := range pod.Volumes {
			volumes[v.Name] = true
		}
		for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
			if !strings.HasSuffix(c.Image, "kraftgo:1.2.3") {
				t.Errorf("%s: %s has the image %s, want that of the release", key, c.Name, c.Image)
			}
			for _, m := range c.VolumeMounts {
				if !volumes[m.Name] {
					t.Errorf("%s: %s mounts %s, want a volume of its pod", key, c.Name, m.Name)
				}
			}
		}
	}
}

// A node gets a setting as the user has written it, and so does the hook that checks it.
func TestChartPassesSettingsAsText(t *testing.T) {
	objects := newChart(t).render(t, `settings: {a: 1073741824, b: 0.25, c: false, d: [x, 2], e: "$(POD_NAME) {{ .Release.Name }} ${env:X}\n- \"y\""}`)
	want := []string{"--set=a=1073741824", "--set=b=0.25", "--set=c=false", "--set=d=x,2", "--set=e=$$(POD_NAME) {{ .Release.Name }} $${env:X}\n- \"y\""}
	for _, got := range [][]string{nodeArguments(objects), objects["Job/events-prepare"].Spec.Template.Spec.Containers[0].Args} {
		if !slices.Equal(got[len(got)-len(want):], want) {
			t.Errorf("the arguments are %q, want that they end with %q", got, want)
		}
	}
}

func TestChartKeepsItsSecrets(t *testing.T) {
	objects := newChart(t).render(t, "")
	for _, key := range []string{"Secret/events-nodes", "Secret/events-password", "Secret/events-authority", "Secret/events-ca", "Secret/events-admin", "ConfigMap/events-state"} {
		if got := objects[key].Metadata.Annotations["helm.sh/resource-policy"]; got != "keep" {
			t.Errorf("%s has the policy %q, want keep", key, got)
		}
	}
}

// With the user's own Secrets, 'helm template' gives the same files each time.
func TestChartDrawsNothingWithOwnSecrets(t *testing.T) {
	c := newChart(t)
	first, err := c.helm(t, ownSecrets, "template", "events")
	second, _ := c.helm(t, ownSecrets, "template", "events")
	if err != nil || first != second || strings.Contains(first, "kind: Secret") {
		t.Errorf("got the error %v and these files, want the same ones twice, without a Secret:\n%s", err, first)
	}
}

func TestChartRestartsNoPodForAnotherNumberOfNodes(t *testing.T) {
	c := newChart(t)
	if three, five := nodeArguments(c.render(t, "replicas: 3")), nodeArguments(c.render(t, "replicas: 5")); !slices.Equal(three, five) {
		t.Errorf("three nodes have the arguments %q, and five %q; want the same", three, five)
	}
}

func TestChartAppliesWithoutForceOrPrune(t *testing.T) {
	pod := newChart(t).render(t, "apply: {file: 'topics: []'}")["Job/events-apply"].Spec.Template.Spec
	if got := pod.Containers[0].Args; got[0] != "apply" || slices.Contains(got, "--force") || slices.Contains(got, "--prune") {
		t.Errorf("the hook runs %q, want apply without --force and --prune", got)
	}
}

func TestChartRefusesWrongValuesByName(t *testing.T) {
	c := newChart(t)
	for values, name := range map[string]string{
		"replica: 3": "replica", "replicas: 0": "replicas", "secure: 'no'": "secure", "storage: {size: 100GB}": "size", "storage: {class: fast}": "class",
		"outside: {type: ingress}": "type", "outside: {type: onePort}": "outside.onePort.domain", "name: 1st": "name:",
		"{secure: false, outside: {type: onePort, onePort: {domain: a.b}}}": "secure=true", "secrets: {authority: a, certificate: b}": "either authority or certificate",
		"settings: {listeners: 'PLAINTEXT://:9092'}": "listeners", "settings: {log.dirs: /tmp}": "log.dirs", "settings: {log: {retention: {ms: 1}}}": "log",
		"console: {ingress: {enabled: true}}": "console.ingress.host", "console: {ingress: {enabled: true, host: a.b}}": "tlsSecret",
		"storage: {extra: [{name: data, size: 1Gi}]}": "name data", "rack: {from: pod, label: rack}": "rack.label",
		"sidecars: [{name: zone, image: a}]": "name zone", "settings: {ssl.keystore.location: /keys}": "secrets.certificate",
		"extraEnv: [{name: KRAFTGO_SUPER_USERS, value: 'User:ops'}]": "lacks User:admin",
		"repair: {pods: [3]}": "below replicas", "{repair: {pods: [0]}, image: {tag: 0.4.0}}": "image.tag",
	} {
		if _, err := c.helm(t, values, "template", "events"); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got the error %v, want one with %q", values, err, name)
		}
	}
}

func TestChartVersion(t *testing.T) {
	for version, want := range map[string]string{"v1.2.3": "1.2.3", "v1.2.3-rc1+dirty": "1.2.3-rc1", "v0.0.0-20261221200000-c386b2a5d0f1": buildinfo.Release + ".0"} {
		if got := chartVersion(version); got != want {
			t.Errorf("the chart of %s has the version %s, want %s", version, got, want)
		}
	}
}
