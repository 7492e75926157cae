package protobuf

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// hostileSchema is a schema that costs much for its size.
type hostileSchema struct {
	name   string
	source schema.Source
	// refusal is a part of the error, which wraps ErrTooLarge. "": the schema is just within the limits.
	refusal string
}

// files returns count references. In their names and texts, # and ^ are as in repeat.
func files(count int, name, text string) (references []schema.Reference) {
	for i := range count {
		numbers := strings.NewReplacer("#", fmt.Sprint(i+1), "^", fmt.Sprint(i))
		references = append(references, reference(numbers.Replace(name), numbers.Replace(text)))
	}
	return references
}

func hostileSchemas() []hostileSchema {
	text := func(text string, references ...schema.Reference) schema.Source {
		return schema.Source{Text: text, References: references}
	}
	descriptor := func(data string) schema.Source { return text(base64.StdEncoding.EncodeToString([]byte(data))) }
	const (
		custom = `import "google/protobuf/descriptor.proto"; extend google.protobuf.FileOptions { optional O o = 5000; } `
		simple = custom + `message O { optional O o = 1; repeated O r = 2; repeated int32 n = 3; } `
		tokens = "words and signs"
		slow   = "too long to compile"
	)
	long, blanks := strings.Repeat("N", 500), strings.Repeat(" ", schema.MaxTextBytes)
	chain := append(files(1, "0", "message M0 {}"), files(499, "#", `import public "^"; message M# { optional M^ m = 1; }`)...)
	diamonds := append(files(2, "#-0", ""), append(files(60, "1-#", `import public "1-^"; import public "2-^";`), files(60, "2-#", `import public "1-^"; import public "2-^";`)...)...)
	return []hostileSchema{
		{"long text", text(blanks + ";"), "its text has more"},
		{"long reference", text(";", reference("a", blanks+";")), "the reference"},
		{"long references", text(";", files(4, "#", blanks)...), "with its references"},
		{"too many references", text(";", files(501, "#", "")...), "500 references"},
		{"too deep", text(simple + "option (o) = " + strings.Repeat("{o", 200) + "{}" + strings.Repeat("}", 200) + ";"), "nested more than 200"},
		{"deep", text(simple + "option (o) = " + strings.Repeat("{o", 190) + "{}" + strings.Repeat("}", 190) + ";"), ""},
		{"deep option name", text(simple + "option (o)" + strings.Repeat(".o", 50_000) + " = {};"), "200 parts"},
		{"long name", text("message " + long + long + " {}"), "a name or number"},
		{"long full name", text(strings.Repeat("message "+long+" {", 5) + "}}}}}"), "a full name"},
		{"long full names", text(strings.Repeat("message "+long+" {", 4) + repeat(30_000, "optional bool f#=#;") + "}}}}"), tokens},
		{"long printed form", text("package " + long + "; message M {" + repeat(2500, "optional M f#=#;") + "}"), "printed form"},
		{"too many semicolons", text(strings.Repeat(";", schema.MaxTextBytes)), tokens},
		{"semicolons", text("message M {}" + strings.Repeat(";", maxTokens-100)), ""},
		{"comments", text(strings.Repeat("/**/", 260_000) + "message M {}"), ""},
		{"comment lines", text(strings.Repeat("//\n", 340_000) + "message M {}"), ""},
		{"comments in references", text(repeat(3, `import "#";`), files(3, "#", strings.Repeat("//\n", 340_000))...), slow},
		{"blank lines", text(repeat(3, `import "#";`)+strings.Repeat("\n", 1e6)+"//", files(3, "#", strings.Repeat("\n", 1e6)+"//")...), ""},
		{"fields", text(proto3 + "message M {" + repeat(41_000, "M f#=#;") + "}"), ""},
		{"optional fields", text(proto3 + "message M {" + repeat(7000, "optional M f#=#;") + "}"), ""},
		{"too many oneofs", text(proto3 + "message M {" + repeat(15_000, "oneof o#{M f#=#;}") + "}"), slow},
		{"comments in one line", text("message M {" + repeat(25_000, "optional bool f#=#;/**/") + "}"), ""},
		{"clashes in JSON", text(repeat(10_000, "message M#{optional bool a_b=1;optional bool aB=2;}")), ""},
		{"standard options", text(`import "google/protobuf/descriptor.proto"; message M {` + repeat(16_000, "optional bool f#=#[deprecated=true];") + "}"), ""},
		{"edition", text(`edition = "2023"; ` + strings.Repeat("message M {", 30) + repeat(12_000, "bool f#=#;") + strings.Repeat("}", 30)), ""},
		{"maps", text(proto3 + "message M {" + repeat(13_000, "map<bool,M> f#=#;") + "}"), ""},
		{"messages", text(repeat(36_000, "message M#{}")), ""},
		{"chain of messages", text(proto3 + "message M0 {}" + repeat(20_000, "message M#{M^ m=1;}")), ""},
		{"enum values", text("enum E {" + repeat(56_000, "V#=#;") + "}"), ""},
		{"enum defaults", text("enum E {" + repeat(18_000, "V#=#;") + "} message M {" + repeat(9000, "optional E f#=#[default=V18000];") + "}"), slow},
		{"reserved names", text("message M {" + repeat(14_000, `reserved "r#"; optional bool f#=#;`) + "}"), ""},
		{"too many required fields", text("message M {" + repeat(1025, "required bool f#=#;") + "}"), "required fields"},
		{"options of ranges", text("message M { extensions " + repeat(10_000, "#,") + "20000 [" + repeat(5000, "a#=1,") + "b=1]; }"), tokens},
		{"extensions in ranges", text("message M { extensions " + repeat(15_000, "#,") + "20000; } extend M {" + repeat(15_000, "optional bool f#=#;") + "}"), slow},
		{"option values", text(simple + "option (o) = {" + strings.Repeat("r{}", 32_000) + "};"), ""},
		{"option statements", text(simple + strings.Repeat("option (o).n = 1;", 14_000)), ""},
		{"undefined options", text(repeat(25_000, "option (o#) = 1;")), ""},
		{"values of a wide option", text(custom + "message O { repeated O r = 20000;" + repeat(15_000, "optional bool f#=#;") + "} option (o) = {" + strings.Repeat("r{}", 20_000) + "};"), slow},
		{"tags", text(proto3 + "message M {" + repeat(8000, `string f#=#[(confluent.field_meta).tags="PII"];`) + "}"), ""},
		{"imports", text(repeat(500, `import "#";`)+"message M {"+repeat(500, "optional .M# f#=#;")+"}", files(500, "#", "message M# {}")...), ""},
		{"searches in imports", text(repeat(500, `import "#";`)+"message M {"+repeat(20_000, "optional M500 f#=#;")+"}", files(500, "#", "message M# {}")...), slow},
		{"deep package", text("package "+strings.Repeat("a.", 99)+`a; import "1"; message M {`+repeat(10_000, "optional N f#=#;")+"}", reference("1", "message N {}")), slow},
		{"chain of imports", text(`import "499";`, chain...), ""},
		{"diamonds of imports", text(`import "1-60";`, diamonds...), slow},
		{"descriptor with empty messages", descriptor(strings.Repeat("\x22\x00", 390_000)), tokens},
		{"descriptor with fields", descriptor(delimited(4, delimited(1, "M")+repeatedFields(32_000))), ""},
		{"descriptor with messages", descriptor(repeatedMessages(36_000)), ""},
	}
}

func repeatedMessages(count int) string {
	var out strings.Builder
	for i := range count {
		out.WriteString(delimited(4, delimited(1, fmt.Sprint("M", i))))
	}
	return out.String()
}

func repeatedFields(count int) string {
	var out strings.Builder
	for i := range uint64(count) {
		out.WriteString(delimited(2, delimited(1, fmt.Sprint("f", i))+"\x20\x01\x28\x08\x18"+string(binary.AppendUvarint(nil, 20_000+i))))
	}
	return out.String()
}

// judge parses a schema and compares it with itself.
func (h hostileSchema) judge(t testing.TB) {
	s, err := Parse(t.Context(), h.source)
	if (err == nil) != (h.refusal == "") || err != nil && (!errors.Is(err, schema.ErrTooLarge) || !strings.Contains(err.Error(), h.refusal)) {
		t.Fatalf("got %.300v, want %q", err, h.refusal)
	}
	if err == nil {
		if got := problems(t, s.(*Schema), s.(*Schema)); got != nil {
			t.Fatalf("got %v, want that the schema reads itself", got)
		}
	}
}

func TestCostlySchemasAreRefused(t *testing.T) {
	for _, h := range hostileSchemas() {
		if h.refusal != "" {
			t.Run(h.name, func(t *testing.T) { h.judge(t) })
		}
	}
}

func TestMemoryBytesIsNearWhatSchemasHold(t *testing.T) {
	held := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, text := range []string{`message M {}`, example(t, "orders"), proto3 + repeat(100, "message M# { int32 a = 1; map<string, M#> b = 2; }")} {
		schemas := make([]*Schema, 30)
		estimate := parse(t, text).MemoryBytes()
		before := held()
		for i := range schemas {
			schemas[i] = parse(t, text)
		}
		got := (held() - before) / len(schemas)
		if got > 2*estimate || got < estimate/4 {
			t.Errorf("%.40q holds %d bytes, want about its estimate of %d", text, got, estimate)
		}
		runtime.KeepAlive(schemas)
	}
}
