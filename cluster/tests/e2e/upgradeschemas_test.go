package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// upgradedRegistry is a node whose program changes, with all that was registered at it.
type upgradedRegistry struct {
	*process
	stored []storedSchema
}

// storedSchema is a version with the spellings that must find it.
type storedSchema struct {
	subjects.Version
	spellings []subjects.Schema
}

// accountSpellings returns a schema as the serializer for Java sends it, and as its file has it.
func accountSpellings(name string) []subjects.Schema {
	const text = `syntax = "proto3"; message %s { %s message Credit { int32 credit = 1; } message Debit { string debit = 1; } }`
	return []subjects.Schema{
		{Type: "PROTOBUF", Text: fmt.Sprintf(text, name, "repeated MEntry m = 1; message MEntry { option map_entry = true; int32 key = 1; bool value = 2; }")},
		{Type: "PROTOBUF", Text: fmt.Sprintf(text, name, "map<int32, bool> m = 1;")},
	}
}

func (r *upgradedRegistry) client(t *testing.T) *subjects.Client {
	c := must(t, func() (*subjects.Client, error) {
		return subjects.New(subjects.Options{URLs: []string{"http://" + r.registryAddr}})
	})
	t.Cleanup(c.Close)
	return c
}

func (r *upgradedRegistry) command(t *testing.T, input string, words ...string) string {
	t.Helper()
	out, notes, err := runCommand(t, 2*time.Minute, input, r.program, append(words, "-b", r.clientAddr)...)
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", words, err, out, notes)
	}
	return string(out)
}

func (r *upgradedRegistry) register(t *testing.T, subject string, s subjects.Schema) subjects.Version {
	t.Helper()
	return must(t, func() (subjects.Version, error) { return r.client(t).Register(t.Context(), subject, s, false) })
}

func (r *upgradedRegistry) store(t *testing.T, subject string, spellings ...subjects.Schema) {
	r.stored = append(r.stored, storedSchema{r.register(t, subject, spellings[0]), spellings})
}

// check wants each stored schema as it was, and both readings of the indexes in the records.
func (r *upgradedRegistry) check(t *testing.T) {
	t.Helper()
	r.checkSchemas(t)
	if got, want := r.command(t, "", "consume", "moves", "--from", "start", "--until", "end", "--decode"), strings.Repeat(`{"credit":70}`+"\n", 2); got != want {
		t.Errorf("the records are %q, want %q", got, want)
	}
}

func (r *upgradedRegistry) checkSchemas(t *testing.T) {
	t.Helper()
	r.command(t, "", "cluster", "health", "--wait", "90s")
	for _, want := range r.stored {
		for _, s := range want.spellings {
			found, err := r.client(t).Lookup(t.Context(), want.Subject, s, false)
			if err != nil || fmt.Sprint(found) != fmt.Sprint(want.Version) || r.register(t, want.Subject, s).ID != want.ID {
				t.Errorf("%s finds %+v (%v); want %+v, also when it is registered", s.Text, found, err, want.Version)
			}
		}
	}
}

// retireReport deletes a schema for good, gives its reference another meaning, and returns the deleted version.
func (r *upgradedRegistry) retireReport(t *testing.T) subjects.Version {
	r.register(t, "reading", subjects.Schema{Text: `{"type":"fixed","name":"Reading","size":1}`})
	v := r.register(t, "report", subjects.Schema{Text: `["Reading"]`, References: []subjects.Reference{{Name: "Reading", Subject: "reading", Version: 1}}})
	r.command(t, "", "schema", "delete", "report", "--permanent")
	r.command(t, "", "schema", "delete", "reading", "--permanent")
	r.register(t, "reading", subjects.Schema{Text: `{"type":"fixed","name":"Reading","size":2}`})
	return v
}

func TestSchemasKeepTheirMeaningThroughAnUpgrade(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	older, newer := releasedBinary(t, releaseOfLevel4), binary(t)
	start := func(program string) *upgradedRegistry {
		p := &process{t: t, dir: t.TempDir(), program: program, args: []string{"--registry", "127.0.0.1:0"}}
		p.startNew("init")
		return &upgradedRegistry{process: p}
	}
	r := start(older)
	r.store(t, "moves-value", accountSpellings("Account")...)
	r.store(t, "tags", subjects.Schema{Text: `"int"`, Metadata: []byte(`{"tags":["private"]}`)})
	r.command(t, "", "schema", "level", "numbers", "none")
	r.store(t, "numbers", subjects.Schema{Type: "JSON", Text: `{"minimum":1}`})
	r.store(t, "numbers", subjects.Schema{Type: "JSON", Text: `{"minimum":1.0}`})
	retired := r.retireReport(t)
	r.command(t, "", "topic", "create", "moves")
	for _, index := range []byte{0, 1} {
		value := base64.StdEncoding.EncodeToString([]byte{0, 0, 0, 0, byte(r.stored[0].ID), 4, 0, 2 * index, 8, 70})
		r.command(t, `{"valueBase64":"`+value+`"}`, "produce", "moves", "--input", "json")
	}
	migrate(r.process)
	r.check(t)
	r.command(t, "", "cluster", "upgrade", "finalize")
	r.check(t)
	err := r.client(t).Do(t.Context(), http.MethodPost, "/kraftgo/import", subjects.Import{Versions: []subjects.Version{retired}}, nil)
	if subjects.Code(err) != subjects.CodeIDMismatch {
		t.Errorf("the import of a deleted id with another reference: %v; want a refusal", err)
	}

	copied := start(newer)
	copied.stored = r.stored
	copied.command(t, "", "schema", "import", "--from", "http://"+r.registryAddr)
	copied.checkSchemas(t)

	// This is the manual's way to an id with one reading.
	r.command(t, "", "schema", "delete", "moves-value", "1")
	if v := r.register(t, "moves-value", accountSpellings("Account")[0]); !strings.Contains(v.Text, "MapEntryPlaceholder0") {
		t.Errorf("after the deletion, Java's text gets %+v; want a new id with a placeholder", v)
	}
}

// A record that fits both readings is decoded as it was encoded, unless its id is from before the migration.
func TestOnlyNewIDsAreDecodedAsTheEncoderCounts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := &upgradedRegistry{process: &process{t: t, dir: t.TempDir(), program: releasedBinary(t, releaseOfLevel4), args: []string{"--registry", "127.0.0.1:0"}}}
	r.startNew("init")
	writeCredit := func(topic string) {
		const text = `syntax = "proto3"; message %s { map<int32, bool> m = 1; message Credit { int32 credit = 1; } message Debit { int32 debit = 1; } }`
		r.register(t, topic+"-value", subjects.Schema{Type: "PROTOBUF", Text: fmt.Sprintf(text, topic)})
		r.command(t, "", "topic", "create", topic)
		r.command(t, `{"credit":70}`, "produce", topic, "--encode", "--message", topic+".Credit")
	}
	expect := func(topic, want string, flags ...string) {
		t.Helper()
		if got := r.command(t, "", append([]string{"consume", topic, "--from", "start", "--until", "end"}, flags...)...); got != want+"\n" {
			t.Errorf("with %v, topic %s has %q, want %q", flags, topic, got, want)
		}
	}
	writeCredit("old")
	expect("old", `{"debit":70}`, "--decode")
	migrate(r.process)
	r.command(t, "", "cluster", "health", "--wait", "90s")
	writeCredit("new")
	expect("old", `{"debit":70}`, "--decode")
	expect("new", `{"credit":70}`, "--decode")
	expect("new", `{"@message":"new.Credit","credit":70}`, "--decode", "--exact")

	copied := &upgradedRegistry{process: startNode(t, "--registry", "127.0.0.1:0")}
	copied.program = r.program
	copied.command(t, "", "schema", "import", "--from", "http://"+r.registryAddr)
	expect("old", `{"debit":70}`, "--registry", "http://"+copied.registryAddr)
	expect("new", `{"credit":70}`, "--registry", "http://"+copied.registryAddr)
}
