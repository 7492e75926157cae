package avro

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

var (
	update    = flag.Bool("update", false, "let TestAgreesWithJava write "+recordedFile)
	javaPairs = flag.Int("pairs", 10_000, "the number of pairs in TestAgreesWithJava")
)

const (
	recordedFile  = "testdata/java.txt"
	recordedPairs = 500
)

// judgement has the printed forms of a pair, and whether each schema can read the other.
type judgement struct {
	Texts   [2]string
	CanRead [2]bool
}

func (j judgement) line() string {
	return fmt.Sprintf("%t %t %.6x\n", j.CanRead[0], j.CanRead[1], sha256.Sum256([]byte(j.Texts[0]+j.Texts[1])))
}

func judgePair(t *testing.T, pair [2]schema.Source) (j judgement) {
	t.Helper()
	both := [2]schema.Schema{parseSource(t, pair[0]), parseSource(t, pair[1])}
	for i, s := range both {
		j.Texts[i], j.CanRead[i] = s.Text(), canReadWithAnyDefault(t, s.(*parsed), both[1-i].(*parsed))
	}
	return j
}

// canReadWithAnyDefault takes each default for a valid one, as Java's check does.
func canReadWithAnyDefault(t *testing.T, reader, writer *parsed) bool {
	c := newChecker(t.Context())
	reader.walk(func(n *node) {
		for i := 0; n.kind == kindRecord && i < len(n.fields); i++ {
			c.defaultFits[&n.fields[i]] = true
		}
	})
	c.canRead(reader.root, writer.root, judge.Root("root"))
	return len(c.problems) == 0
}

func TestAgreesWithJava(t *testing.T) {
	jars := filepath.Join(schematest.Tool(t, "avro"), "jars", "*")
	pairs := make([][2]schema.Source, *javaPairs)
	for seed := range pairs {
		pairs[seed] = randomPair(uint64(seed))
	}
	var recorded strings.Builder
	verdicts := map[bool]int{}
	for seed, want := range schematest.Ask[judgement](t, pairs, "java", "-Xmx256m", "-cp", jars, "testdata/Compare.java") {
		if got := judgePair(t, pairs[seed]); got != want {
			t.Errorf("seed %d:\ngot  %v\nJava %v", seed, got, want)
		}
		verdicts[want.CanRead[0]]++
		verdicts[want.CanRead[1]]++
		if seed < recordedPairs {
			recorded.WriteString(want.line())
		}
	}
	t.Logf("%d pairs in both directions: %d compatible, %d not", len(pairs), verdicts[true], verdicts[false])
	if min(verdicts[true], verdicts[false]) < len(pairs)/2 {
		t.Error("one verdict is rare; want at least a quarter of each")
	}
	if *update {
		if err := os.WriteFile(recordedFile, []byte(recorded.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// After a change of randomPair, record again: KRAFTGO_CLIENTS=avro go test -run WithJava -update
func TestAgreesWithRecordedJava(t *testing.T) {
	recorded, err := os.ReadFile(recordedFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfter(strings.ReplaceAll(string(recorded), "\r", ""), "\n")
	for seed, want := range lines[:recordedPairs] {
		if got := judgePair(t, randomPair(uint64(seed))); got.line() != want {
			t.Fatalf("seed %d: got %q for %v; want %q", seed, got.line(), got.Texts, want)
		}
	}
}
