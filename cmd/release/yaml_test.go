package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster"
)

// container has what a container engine needs to start a container.
type container struct {
	name        string   // its host name
	names       []string // further names by which the other containers find it
	arguments   []string // of the program
	environment map[string]string
	secret      string // the path of the file with the secret
}

// composeFile is what the tests need of a compose file.
type composeFile struct {
	Services map[string]struct {
		Hostname    string
		Command     []string
		Environment map[string]string
		Ports       []string
		Volumes     []string
	}
	Volumes map[string]any
}

func readCompose(t *testing.T) (out composeFile) {
	t.Helper()
	if err := yaml.Unmarshal(packagedFile("compose.yaml"), &out); err != nil {
		t.Fatal(err)
	}
	if len(out.Services) != 3 {
		t.Fatalf("compose.yaml has %d services, want 3", len(out.Services))
	}
	return out
}

func composeContainers(t *testing.T) (out []container) {
	t.Helper()
	services := readCompose(t).Services
	for _, name := range slices.Sorted(maps.Keys(services)) {
		s := services[name]
		if s.Hostname != name {
			t.Errorf("service %s has the host name %s, want the name of the service: the node tells others its host name, and they can look up only names of services", name, s.Hostname)
		}
		out = append(out, container{name: name, arguments: s.Command, environment: s.Environment, secret: "/run/secrets/kraftgo"})
	}
	return out
}

// The compose file gives each service valid settings, a volume, and the port that it advertises to
// clients on the same machine.
func TestComposeFile(t *testing.T) {
	file := readCompose(t)
	for name, s := range file.Services {
		var environment []string
		for key, value := range s.Environment {
			environment = append(environment, key+"="+value)
		}
		settings, err := cluster.Environment(environment)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if notes, err := cluster.CheckSettings(settings); err != nil || len(notes) > 0 {
			t.Errorf("%s: settings with the notes %q and the error %v, want neither", name, notes, err)
		}
		_, outside, _ := strings.Cut(settings["advertised.listeners"], "OUTSIDE://localhost:")
		if want := fmt.Sprintf("127.0.0.1:%[1]s:%[1]s", outside); outside == "" || !slices.Equal(s.Ports, []string{want, "127.0.0.1:" + outside[:1] + "9681" + settings["registry.listener"]}) || !strings.HasSuffix(settings["listeners"], ":"+outside) {
			t.Errorf("%s publishes %v, listens at %s, and tells clients %s; want the same port in all three", name, s.Ports, settings["listeners"], settings["advertised.listeners"])
		}
		volume, path, _ := strings.Cut(s.Volumes[0], ":")
		if _, ok := file.Volumes[volume]; !ok || path != "/data" || volume != name {
			t.Errorf("%s has the volume %s, want one of its own at /data", name, s.Volumes[0])
		}
	}
}

// kubernetesObject is what the tests need of an object of Kubernetes.
type kubernetesObject struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string
	Metadata   struct{ Name string }
	Spec       struct {
		ServiceName string `yaml:"serviceName"`
		Selector    map[string]any
		Ports       []struct {
			Name string
			Port int
		}
		Replicas int
		Template struct {
			Metadata struct{ Labels map[string]string }
			Spec     struct{ Containers []kubernetesContainer }
		}
	}
}

type kubernetesContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name          string
		ContainerPort int `yaml:"containerPort"`
	}
	StartupProbe   kubernetesProbe `yaml:"startupProbe"`
	LivenessProbe  kubernetesProbe `yaml:"livenessProbe"`
	ReadinessProbe kubernetesProbe `yaml:"readinessProbe"`
}

type kubernetesProbe struct {
	HTTPGet struct{ Path, Port string } `yaml:"httpGet"`
}

func readKubernetes(t *testing.T, name string) (out []kubernetesObject) {
	t.Helper()
	for d := yaml.NewDecoder(bytes.NewReader(packagedFile(name))); ; {
		var o kubernetesObject
		if err := d.Decode(&o); errors.Is(err, io.EOF) {
			return out
		} else if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		out = append(out, o)
	}
}

func statefulSet(t *testing.T) kubernetesObject {
	t.Helper()
	objects := readKubernetes(t, "kubernetes.yaml")
	i := slices.IndexFunc(objects, func(o kubernetesObject) bool { return o.Kind == "StatefulSet" })
	if i < 0 {
		t.Fatal("kubernetes.yaml has no StatefulSet")
	}
	return objects[i]
}

// kubernetesContainers returns the containers of the stateful set. In their arguments, each
// variable is replaced by its value.
func kubernetesContainers(t *testing.T) (out []container) {
	t.Helper()
	set := statefulSet(t)
	spec := set.Spec.Template.Spec.Containers[0]
	for i := range set.Spec.Replicas {
		name := fmt.Sprintf("%s-%d", set.Metadata.Name, i)
		c := container{name: name, environment: map[string]string{}, secret: "/etc/kraftgo/secret"}
		c.names = []string{set.Spec.ServiceName, name + "." + set.Spec.ServiceName, name + "." + set.Spec.ServiceName + ".default.svc"}
		var replacements []string
		for _, v := range spec.Env {
			value := v.Value
			switch v.ValueFrom.FieldRef.FieldPath {
			case "metadata.name":
				value = name
			case "metadata.uid":
				value = "uid-of-" + name
			case "metadata.namespace":
				value = "default"
			}
			c.environment[v.Name] = value
			replacements = append(replacements, "$("+v.Name+")", value)
		}
		for _, a := range spec.Args {
			c.arguments = append(c.arguments, strings.NewReplacer(replacements...).Replace(a))
		}
		out = append(out, c)
	}
	return out
}

// The objects for Kubernetes fit together: services select the pods, and probes name ports that the
// container has.
func TestKubernetesFiles(t *testing.T) {
	set := statefulSet(t)
	labels, spec := set.Spec.Template.Metadata.Labels, set.Spec.Template.Spec.Containers[0]
	ports := map[string]int{}
	for _, p := range spec.Ports {
		ports[p.Name] = p.ContainerPort
	}
	for _, p := range []kubernetesProbe{spec.StartupProbe, spec.LivenessProbe, spec.ReadinessProbe} {
		if ports[p.HTTPGet.Port] != 9644 {
			t.Errorf("the probe of %q asks port %q, want the admin port", p.HTTPGet.Path, p.HTTPGet.Port)
		}
	}
	if path := spec.ReadinessProbe.HTTPGet.Path; path != "/readyz?scope=synced" {
		t.Errorf("the readiness probe asks %s, want one that holds an update until the node has caught up", path)
	}
	hasOwnService := false
	for _, o := range append(readKubernetes(t, "kubernetes.yaml"), readKubernetes(t, "kubernetes-outside.yaml")...) {
		if o.Kind != "Service" {
			continue
		}
		hasOwnService = hasOwnService || o.Metadata.Name == set.Spec.ServiceName
		for key, value := range o.Spec.Selector {
			if key != "statefulset.kubernetes.io/pod-name" && labels[key] != value {
				t.Errorf("service %s selects pods with %s=%s, and those of kraftgo have the labels %v", o.Metadata.Name, key, value, labels)
			}
		}
		for _, p := range o.Spec.Ports {
			if ports[p.Name] != p.Port {
				t.Errorf("service %s has port %s=%d, and the container has %v", o.Metadata.Name, p.Name, p.Port, ports)
			}
		}
	}
	if !hasOwnService {
		t.Errorf("there is no service %s, which the StatefulSet names", set.Spec.ServiceName)
	}
}

// The objects have the fields that Kubernetes knows, and no others.
func TestKubernetesSchemas(t *testing.T) {
	if _, err := exec.LookPath("kubernetes-validate"); err != nil {
		t.Skip("skipped: kubernetes-validate is not installed; 'pip install kubernetes-validate' has it")
	}
	if out, err := exec.Command("kubernetes-validate", "--strict", "files/kubernetes.yaml", "files/kubernetes-outside.yaml").CombinedOutput(); err != nil {
		t.Errorf("kubernetes-validate: %v\n%s", err, out)
	}
}
