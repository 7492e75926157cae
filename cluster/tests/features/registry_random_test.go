package features

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

var randomSchemas = flag.Int("random-schemas", 36, "how many random schemas of each format are registered")

// generator writes a random schema. With one seed and another spelling, it writes the same schema in another way.
type generator struct {
	*rand.Rand
	spelling int
	names    int
}

func newGenerator(seed, spelling int) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), spelling: spelling, names: 1000 * seed}
}

func (g *generator) pick(items ...string) string { return items[g.IntN(len(items))] }

func (g *generator) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

func (g *generator) some(separator string, item func() string) string {
	items := make([]string, 1+g.IntN(4))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, separator)
}

func (g *generator) number() string {
	return strings.Fields(g.pick("1 1.0", "1e3 1000", "-2.50 -25E-1", "0.0 0", "1.5e-7 0.00000015", "12345678.0 1.2345678E+7"))[g.spelling]
}

func (g *generator) avroRecord(depth int) string {
	return fmt.Sprintf(`{"name":%q,"type":"record","fields":[%s]}`, g.name(g.pick("a.R", "a.b.R", "R")), g.some(",", func() string {
		kind := g.pick(`"double","default":`+g.number(), `"string","doc":"\u00e4\n","default":""`, `{"type":"long","logicalType":"timestamp-millis"}`,
			`{"type":"enum","symbols":["B","A"],"name":"`+g.name("E")+`"}`, `"int","z":1,"limits":[`+g.number()+`]`, `{"type":"bytes","logicalType":"decimal","precision":4}`)
		if depth > 0 && g.IntN(3) == 0 {
			kind = fmt.Sprintf(g.pick(`%s`, `["null",%s],"default":null`, `{"items":%s,"type":"array"}`, `{"type":"map","values":%s}`), g.avroRecord(depth-1))
		}
		return fmt.Sprintf(`{"type":%s,"name":%q}`, kind, g.name("f"))
	}))
}

func (g *generator) jsonObject(depth int) string {
	return fmt.Sprintf(`{"type":"object", "properties":{%s}}`, g.some(",", func() string {
		kind := g.pick(`{"type":"number","minimum":`+g.number()+`}`, `{"enum":["\u00e4\/",null,`+g.number()+`]}`, `{"$ref":"#"}`, `true`, `{"pattern":"^\\d+"}`)
		if depth > 0 && g.IntN(3) == 0 {
			kind = fmt.Sprintf(g.pick(`%s`, `{"items":%s}`, `{"oneOf":[{"type":"null"},%s]}`), g.jsonObject(depth-1))
		}
		return fmt.Sprintf(`%q: %s`, g.name("p"), kind)
	}))
}

// The spellings of a Protobuf schema.
const (
	asInAFile = iota
	asJavaSends
	withFieldsFirst
)

func (g *generator) protobufFile() subjects.Schema {
	head, label, _ := strings.Cut(g.pick(`syntax = "proto3";|`, `syntax = "proto2";|optional`, `edition = "2023";|`), "|")
	return subjects.Schema{Type: "PROTOBUF", Text: head + " package p; " + g.message(label, 2) + g.message(label, 1)}
}

func (g *generator) message(label string, depth int) string {
	var fields, types string
	nested := &types
	if g.spelling == asInAFile {
		nested = &fields
	}
	for _, i := range g.Perm(g.IntN(7)) {
		name, value := g.name(""), g.pick("string", "sint64", "bytes")
		switch kind := g.IntN(8); {
		case kind < 2 && g.spelling == asJavaSends:
			fields += fmt.Sprintf("repeated F%sEntry f%[1]s = %d;\n", name, i+1)
			types += fmt.Sprintf("message F%sEntry { option map_entry = true; %s int32 key = 1; %[2]s %s value = 2; }\n", name, label, value)
		case kind < 2:
			fields += fmt.Sprintf("map<int32, %s> f%s = %d;\n", value, name, i+1)
		case kind < 5 && depth > 0:
			*nested += g.message(label, depth-1)
		case kind == 5:
			*nested += fmt.Sprintf("enum E%s { V%[1]s = 0; }\n", name)
		case kind == 6:
			fields += fmt.Sprintf("oneof o%s { %s f%[1]s = %[3]d; }\n", name, value, i+1)
		default:
			fields += fmt.Sprintf("%s %s f%s = %d;\n", label, value, name, i+1)
		}
	}
	return "message " + g.name("Real") + " {\n" + fields + types + "}\n"
}

var brace = regexp.MustCompile(`(?:message (\w+) )?[{}]`)

// pathsInText returns the indexes of each generated message for a reader that counts what is written, as Java's does.
func pathsInText(text string) map[string]string {
	paths, path := map[string]string{}, []int{-1}
	for _, match := range brace.FindAllStringSubmatch(text, -1) {
		if match[0] == "}" {
			path = path[:len(path)-1]
			continue
		}
		if match[1] != "" {
			path[len(path)-1]++
		}
		if strings.HasPrefix(match[1], "Real") {
			paths[match[1]] = fmt.Sprint(path)
		}
		path = append(path, -1)
	}
	return paths
}

// pathsInDescriptor is pathsInText for the other readers.
func pathsInDescriptor(t *testing.T, serialized string) map[string]string {
	data, err := base64.StdEncoding.DecodeString(serialized)
	check(t, err)
	var file descriptorpb.FileDescriptorProto
	check(t, proto.Unmarshal(data, &file))
	paths := map[string]string{}
	var add func(path []int, messages []*descriptorpb.DescriptorProto)
	add = func(path []int, messages []*descriptorpb.DescriptorProto) {
		for i, m := range messages {
			if strings.HasPrefix(m.GetName(), "Real") {
				paths[m.GetName()] = fmt.Sprint(append(path, i))
				add(append(path, i), m.NestedType)
			}
		}
	}
	add(nil, file.MessageType)
	return paths
}

// descriptorOf compiles a text as strictly as the deserializer for Go does.
func descriptorOf(t *testing.T, text string) string {
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"f": text})}}
	files, err := compiler.Compile(t.Context(), "f")
	check(t, err)
	file := protodesc.ToFileDescriptorProto(files[0])
	removeJSONNames(file.MessageType)
	data, err := proto.Marshal(file)
	check(t, err)
	return base64.StdEncoding.EncodeToString(data)
}

// removeJSONNames makes messages look as they do in the generated code for Python.
func removeJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.Field {
			f.JsonName = nil
		}
		removeJSONNames(m.NestedType)
	}
}

// trial is the registration of one random schema.
type trial struct {
	*testing.T
	client *subjects.Client
	seed   int
}

func (t trial) isNormalized() bool { return t.seed%4 == 3 }

// register returns the version with the text that is served for its id. Both texts must find it.
func (t trial) register(kind string, s subjects.Schema) subjects.Version {
	v, err := t.client.Register(t.Context(), fmt.Sprint(kind, t.seed), s, t.isNormalized())
	check(t, err)
	v.Schema, err = t.client.Schema(t.Context(), v.ID)
	check(t, err)
	t.wantFound(v, s)
	t.wantFound(v, v.Schema)
	return v
}

func (t trial) wantFound(v subjects.Version, s subjects.Schema) {
	t.Helper()
	if found, err := t.client.Lookup(t.Context(), v.Subject, s, t.isNormalized()); err != nil || found.ID != v.ID {
		t.Fatalf("%s\nfinds the id %d in %s (%v); want %d, which is\n%s", s.Text, found.ID, v.Subject, err, v.ID, v.Text)
	}
}

func (t trial) avro() {
	texts := func(spelling int) (inner, outer string) {
		g := newGenerator(t.seed, spelling)
		return `{"type":"record","name":"lib.Inner","fields":[{"name":"a","type":` + g.avroRecord(1) + `}]}`,
			`{"type":"record","name":"Outer","fields":[{"name":"a","type":"lib.Inner"},{"name":"b","type":` + g.avroRecord(2) + `}]}`
	}
	inner, outer := texts(0)
	references := []subjects.Reference{{Name: "lib.Inner", Subject: t.register("inner", subjects.Schema{Text: inner}).Subject, Version: 1}}
	v := t.register("avro", subjects.Schema{Text: outer, References: references})
	inner, outer = texts(1)
	t.wantFound(v, subjects.Schema{Text: strings.Replace(outer, `"lib.Inner"`, inner, 1)})
}

func (t trial) json() {
	v := t.register("json", subjects.Schema{Type: "JSON", Text: newGenerator(t.seed, 0).jsonObject(3)})
	t.wantFound(v, subjects.Schema{Type: "JSON", Text: newGenerator(t.seed, 1).jsonObject(3)})
}

// protobuf reports whether the clients count the messages of the file differently.
func (t trial) protobuf() (isAmbiguous bool) {
	file := newGenerator(t.seed, asInAFile).protobufFile()
	descriptor := subjects.Schema{Type: file.Type, Text: descriptorOf(t.T, file.Text)}
	inText, inDescriptor := pathsInText(file.Text), pathsInDescriptor(t.T, descriptor.Text)
	sent, wantInText := file, inText
	switch t.seed % 3 {
	case 1:
		sent, wantInText = descriptor, inDescriptor
	case 2:
		sent, wantInText = newGenerator(t.seed, asJavaSends).protobufFile(), inDescriptor
	}
	v := t.register("protobuf", sent)
	var serialized subjects.Schema
	check(t, t.client.Do(t.Context(), http.MethodGet, fmt.Sprintf("/schemas/ids/%d?format=serialized", v.ID), nil, &serialized))
	got := fmt.Sprint(pathsInText(v.Text), pathsInDescriptor(t.T, descriptorOf(t.T, v.Text)), pathsInDescriptor(t.T, serialized.Text))
	if want := fmt.Sprint(wantInText, inDescriptor, inDescriptor); got != want {
		t.Fatalf("seed %d: Java, Go and Python read the paths\n%s, want\n%s in\n%s", t.seed, got, want, v.Text)
	}
	t.wantFound(v, serialized)
	t.wantFound(v, descriptor)
	if sent.Text == file.Text {
		t.wantFound(v, newGenerator(t.seed, withFieldsFirst).protobufFile())
	}
	return !maps.Equal(inText, inDescriptor)
}

func TestRandomSchemasAreFoundAndKeepTheirIndexes(t *testing.T) {
	// Not parallel: with the race detector, this takes so much CPU that requests pass their time limits.
	client := clientOf(t, kraftgotest.Start(t, nil))
	const writers = 8
	var ambiguous atomic.Int64
	var running sync.WaitGroup
	for first := range writers {
		running.Go(func() {
			t.Run(fmt.Sprint(first), func(t *testing.T) {
				for seed := first; seed < *randomSchemas; seed += writers {
					one := trial{t, client, seed}
					one.avro()
					one.json()
					if one.protobuf() {
						ambiguous.Add(1)
					}
				}
			})
		})
	}
	running.Wait()
	if int(ambiguous.Load()) < *randomSchemas/5 {
		t.Error("few schemas have a message behind a map; want a fifth")
	}
	t.Logf("figures: %d schemas of each format, %d with a message behind a map", *randomSchemas, ambiguous.Load())
}

func TestADescriptorIsNumberedAsItsClientCounts(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	c, plain := clientOf(t, n), &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	file := register(t, c, "file", subjects.Schema{Type: "PROTOBUF", Text: "message Real { map<int32, bool> m = 1; message RealInner {} }"})
	var descriptor json.RawMessage
	check(t, c.Do(t.Context(), http.MethodGet, fmt.Sprintf("/schemas/ids/%d?format=serialized", file.ID), nil, &descriptor))
	for client, want := range map[string]string{"python": "[0 1][0 1]", "javascript": "[0 0][0 0]", "unknown": "[0 0][0 1]"} {
		send(t, plain, http.MethodPost, n.Registry()+"/subjects/"+client+"/versions", string(descriptor), "Confluent-Client-Version", client+"/1.0")
		v, err := c.Version(t.Context(), client, 1)
		check(t, err)
		if got := pathsInText(v.Text)["RealInner"] + pathsInDescriptor(t, descriptorOf(t, v.Text))["RealInner"]; got != want {
			t.Errorf("after a registration by %s, Java and Go read the paths %s, want %s", client, got, want)
		}
	}
}
