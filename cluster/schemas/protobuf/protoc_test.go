package protobuf

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var protocPairs = flag.Int("pairs", 10_000, "how many compatible pairs are tried with protoc")

// question and answer are the lines that testdata/oracle.py reads and writes.
type question struct {
	Files      map[string]string // main.proto and its imports
	Values     []value           // to be read with main.proto
	Serialized string            // to be loaded by Confluent's deserializer
}

type answer struct {
	Descriptors       map[string]string // by path, with comments and JSON names
	Generated         string            // the descriptor of main.proto in generated code
	Faults, Tags      []string
	ClosedEnumNumbers int
}

// startProtoc returns a function that asks protoc and its runtime for Python. It skips the test
// unless that is asked for:
//
//	cluster/tests/e2e/clients/install protoc
//	KRAFTGO_CLIENTS=protoc go test ./cluster/schemas/protobuf -run Protoc -v
func startProtoc(t *testing.T) func(question) answer {
	if !slices.Contains(strings.Split(os.Getenv("KRAFTGO_CLIENTS"), ","), "protoc") {
		t.Skip("KRAFTGO_CLIENTS does not name protoc")
	}
	home := os.Getenv("KRAFTGO_CLIENTS_HOME")
	if home == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			t.Fatal(err)
		}
		home = filepath.Join(cache, "kraftgo-clients")
	}
	python := exec.Command(filepath.Join(home, "protoc", "venv", "bin", "python"), filepath.Join("testdata", "oracle.py"))
	var log bytes.Buffer
	python.Stderr = &log
	in, err := python.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := python.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := python.Start(); err != nil {
		t.Fatalf("%v; 'cluster/tests/e2e/clients/install protoc' installs it", err)
	}
	t.Cleanup(func() {
		_ = in.Close() // fails only if Python has ended, which Wait reports
		if err := python.Wait(); err != nil {
			t.Errorf("Python: %v\n%s", err, log.Bytes()[max(0, log.Len()-4000):])
		}
	})
	questions, answers := json.NewEncoder(in), json.NewDecoder(out)
	return func(q question) (a answer) {
		if err := questions.Encode(q); err != nil {
			t.Fatal(err)
		}
		if err := answers.Decode(&a); err != nil {
			t.Fatal(err)
		}
		return a
	}
}

func TestProtocAgreesOnTheExamples(t *testing.T) {
	ask := startProtoc(t)
	files := map[string]string{}
	for name := range builtinTypes {
		files[name], _ = BuiltinFile(name)
	}
	for name, tags := range map[string][]string{"orders": {"PII", "MAIL"}, "legacy": {"PII"}, "editions": nil} {
		s := parse(t, example(t, name))
		for _, text := range []string{example(t, name), s.Text(), s.NormalizedText()} {
			files["main.proto"] = text
			a := ask(question{Files: files, Serialized: s.Serialized()})
			expectText(t, "from protoc's descriptor", parse(t, a.Descriptors["main.proto"]).Text(), parse(t, text).Text())
			expectText(t, "from generated code", parse(t, a.Generated).TextWithoutPlaceholders(false), parse(t, text).Text())
			if !slices.Equal(a.Tags, tags) {
				t.Errorf("%s: Python finds the tags %q, want %q", name, a.Tags, tags)
			}
		}
	}
}

func TestProtocReadsRandomValuesOfCompatibleWriters(t *testing.T) {
	ask := startProtoc(t)
	var pairs, values, closedEnumNumbers int
	incompatible := compatiblePairs(t, *protocPairs, func(p pair) {
		// Protoc gets the original text and the two printed forms in turn.
		text := []string{p.readerSource.Text, p.reader.Text(), p.reader.NormalizedText()}[pairs%3]
		a := ask(question{Files: map[string]string{"main.proto": text, "lib.proto": p.readerSource.References[0].Text}, Values: p.values})
		if len(a.Faults) > 0 {
			t.Fatalf("got %q, want no faults\nreader: %v\nwriter: %v", a.Faults, p.readerSource, p.writerSource)
		}
		want := []string{p.reader.Text(), p.reader.Text(), p.reader.NormalizedText()}[pairs%3]
		imported := schema.Reference{Name: "lib.proto", Text: a.Descriptors["lib.proto"]}
		expectText(t, "from protoc's descriptor", parse(t, a.Descriptors["main.proto"], imported).Text(), want)
		expectText(t, "from generated code", parse(t, a.Generated, imported).TextWithoutPlaceholders(false), want)
		pairs, values, closedEnumNumbers = pairs+1, values+len(p.values), closedEnumNumbers+a.ClosedEnumNumbers
	})
	t.Logf("%d compatible pairs with %d values; %d pairs were incompatible; closed enums lacked %d numbers", pairs, values, incompatible, closedEnumNumbers)
}
