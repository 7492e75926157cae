package jsonschema

import (
	"encoding/json"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var pythonPairs = flag.Int("pairs", 10_000, "the number of compatible pairs in TestAgreesWithPython")

// acceptance says for each schema of a trial which of the values it accepts.
type acceptance [2][]bool

// compareWithOracle makes trials until some number of them are called compatible in a direction,
// and differ in what they say. Then the reader must accept each value that the writer accepts, and
// Validate must agree with the oracle.
func compareWithOracle(t *testing.T, pairs int, oracle func([]trial) []acceptance) {
	var trials []trial
	var seeds []uint64
	var canRead [][2]bool
	var all [][2]schema.Schema
	for seed := uint64(0); len(trials) < pairs; seed++ {
		texts := randomTrial(seed, 0).Schemas
		both := [2]schema.Schema{parse(t, texts[0]), parse(t, texts[1])}
		if newChecker(t.Context()).same(both[0].(*parsed).root, both[1].(*parsed).root) {
			continue
		}
		verdicts := [2]string{schematest.Verdict(t, both[0], both[1]), schematest.Verdict(t, both[1], both[0])}
		if slices.Contains(verdicts[:], "too large") {
			t.Errorf("seed %d: %v is too large; want a verdict", seed, texts)
		}
		if can := [2]bool{verdicts[0] == "compatible", verdicts[1] == "compatible"}; can[0] || can[1] {
			trials, seeds, canRead, all = append(trials, randomTrial(seed, 50)), append(seeds, seed), append(canRead, can), append(all, both)
		}
	}
	validations, written := 0, 0
	for i, accepts := range oracle(trials) {
		for side, s := range all[i] {
			for j, value := range trials[i].Values {
				validations++
				if err := s.Validate(nil, []byte(value)); (err == nil) != accepts[side][j] {
					t.Errorf("seed %d: %s\n%s: got the error %v; want valid: %t", seeds[i], s.Text(), value, err, accepts[side][j])
					break
				}
				if !canRead[i][side] || !accepts[1-side][j] {
					continue
				}
				if written++; !accepts[side][j] {
					t.Errorf("seed %d: the reader %s\nis called compatible with %s\nand refuses %s", seeds[i], s.Text(), all[i][1-side].Text(), value)
					break
				}
			}
		}
	}
	t.Logf("%d compatible pairs of %d; %d values of writers; %d validations", pairs, seeds[pairs-1]+1, written, validations)
	if written < 10*pairs {
		t.Errorf("writers accepted %d values; want at least 10 for each pair", written)
	}
}

func TestAgreesWithPython(t *testing.T) {
	python := filepath.Join(schematest.Tool(t, "jsonschema"), "venv", "bin", "python")
	compareWithOracle(t, *pythonPairs, func(trials []trial) []acceptance {
		return schematest.Ask[acceptance](t, trials, python, "testdata/validate.py")
	})
}

func TestAgreesWithAnotherValidator(t *testing.T) {
	decode := func(text string) any {
		v, err := library.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	compareWithOracle(t, 400, func(trials []trial) []acceptance {
		out := make([]acceptance, len(trials))
		for i, trial := range trials {
			for side, text := range trial.Schemas {
				c := library.NewCompiler()
				if err := c.AddResource("urn:trial", decode(text)); err != nil {
					t.Fatal(err)
				}
				s, err := c.Compile("urn:trial")
				if err != nil {
					t.Fatalf("%s: %v", text, err)
				}
				for _, value := range trial.Values {
					out[i][side] = append(out[i][side], s.Validate(decode(value)) == nil)
				}
			}
		}
		return out
	})
}

// suiteGroup is a schema of the official test suite, with values.
type suiteGroup struct {
	Description string
	Schema      json.RawMessage
	Tests       []struct {
		Description string
		Data        json.RawMessage
		Valid       bool
	}
}

// The suite's remote schemas are passed as references. Its groups about vocabularies are left out.
func TestOfficialSuite(t *testing.T) {
	suite := os.DirFS(filepath.Join(schematest.Tool(t, "jsonschema"), "json"))
	read := func(name string) []byte {
		text, err := fs.ReadFile(suite, name)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	passed, leftOut := 0, 0
	for folder, d := range map[string]draft{"draft4": draft4, "draft6": draft6, "draft7": draft7, "draft2019-09": draft2019, "draft2020-12": draft2020} {
		withDraft := func(text []byte) string {
			var members map[string]json.RawMessage
			if json.Unmarshal(text, &members) != nil || members["$schema"] != nil {
				return string(text)
			}
			members["$schema"] = []byte(marshal(metaSchema(d)))
			return marshal(members)
		}
		var references []schema.Reference
		if err := fs.WalkDir(suite, "remotes", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && !strings.Contains(string(read(name)), "$vocabulary") {
				references = append(references, schema.Reference{Name: strings.Replace(name, "remotes", "http://localhost:1234", 1), Text: withDraft(read(name))})
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		files, _ := fs.Glob(suite, "tests/"+folder+"/*.json") // the pattern is valid
		for _, name := range []string{"ecmascript-regex", "non-bmp-regex", "bignum", "float-overflow"} {
			files = append(files, "tests/"+folder+"/optional/"+name+".json")
		}
		for _, file := range files {
			var groups []suiteGroup
			if err := json.Unmarshal(read(file), &groups); err != nil {
				t.Fatal(err)
			}
			for _, g := range groups {
				s, err := Parse(t.Context(), schema.Source{Text: withDraft(g.Schema), References: references})
				if strings.HasSuffix(file, "vocabulary.json") {
					leftOut += len(g.Tests)
					continue
				}
				if err != nil {
					t.Errorf("%s, %s: %v", file, g.Description, err)
					continue
				}
				for _, c := range g.Tests {
					if err := s.Validate(nil, c.Data); (err == nil) != c.Valid {
						t.Errorf("%s, %s, %s: got the error %v; want valid: %t", file, g.Description, c.Description, err, c.Valid)
					}
					passed++
				}
			}
		}
	}
	if t.Logf("%d cases, and %d left out", passed, leftOut); passed < 4000 {
		t.Errorf("ran %d cases; want at least 4000", passed)
	}
}
