package groupcmd

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

// Files with offsets are read as Kafka's tool, spreadsheets and people write them.
func TestOffsetsFiles(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"t,0,5\nt,1,6\n":                                           "map[t:map[0:5 1:6]]",
		"\"t\",0,5\n\"u\",1,6\n":                                   "map[t:map[0:5] u:map[1:6]]", // as Kafka's tool writes it
		"\"g\",\"t\",0,5\n\"h\",\"t\",0,6\n":                       "map[t:map[0:5]]",
		"\ufeffTopic;Partition;Offset\r\nt;0;5\r\n;;\r\n\r\nt;1;6": "map[t:map[0:5 1:6]]",
		"t\t0\t5\n":                              "map[t:map[0:5]]",
		" t , 0 , 5 \nt,0,5":                     "map[t:map[0:5]]",
		"":                                       "it has no offsets",
		"topic,partition,offset\n":               "it has no offsets",
		"h,t,0,6\n":                              "it has no offsets of group g, only of others (1)",
		"t,0\n":                                  `line 1 is "t,0": want topic,partition,offset`,
		"t,0,5\nt,x,5\n":                         `line 2 has partition "x": want a number from 0`,
		"t,0,-1\n":                               `line 1 has offset "-1": want a number from 0`,
		"t,0,5\nt,0,6\n":                         "line 2 has another offset for partition 0 of topic t than an earlier line",
		texttest.AsUTF16("t,0,5\r\n"):            "map[t:map[0:5]]",
		"topic,partition,offset,note\nt,0,5,x\n": "map[t:map[0:5]]",
		"app,topic,partition,offset\ng,t,0,5\nh,t,0,6\n":        "map[t:map[0:5]]",
		"topic,partition,offset\nt,0,1,500\n":                   "it has no offsets of group g, only of others (1)",
		"t,0,5\rt,1,6\r":                                        "map[t:map[0:5 1:6]]",
		"sep=|\nt|0|5|\n":                                       "map[t:map[0:5]]",
		"t,0,5,\nt,1,6,\n":                                      "map[t:map[0:5 1:6]]",
		"topic,offset,partition\nt,5,0\n":                       "map[t:map[0:5]]",
		",topic,partition,offset,group\n0,t,0,5,g\n1,t,0,6,h\n": "map[t:map[0:5]]",
		"t\x00,\x00":                                            "it is not UTF-8: save it as UTF-8",
	} {
		got, err := parseOffsets([]byte(text), "g")
		if result := fmt.Sprint(got); err != nil && err.Error() != want || err == nil && result != want {
			t.Errorf("%q: got %s, %v; want %s", text, result, err, want)
		}
	}
}

// No file makes the parser panic.
func FuzzOffsetsFile(f *testing.F) {
	for _, seed := range []string{"t,0,5\n", "sep=;\ngroup;topic;partition;offset\ng;t;0;5", "\ta;\t,|\r1", "\xff\xfea"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if offsets, err := parseOffsets([]byte(text), "g"); err == nil && len(offsets) == 0 {
			t.Errorf("%q has no offsets, and no error", text)
		}
	})
}
