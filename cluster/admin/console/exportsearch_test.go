//go:build !race

package console_test

import (
	"encoding/binary"
	"net/http"
	"os/exec"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestTheCommandOfAnExportFindsTheSameRecords(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := buildCommand(t)
	w, u := startSingleNode(t)
	id := w.register("avro-value", subjects.Schema{Text: orderSchema(cityField)}).ID
	for _, topic := range []string{"avro", "unnamed"} { // the second has no subject of its own
		w.createTopic(topic, 1, 1)
		for i, city := range []string{"\x08Rome", "\x08Oslo"} {
			w.produce(&kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint64(nil, uint64(41+i)), Value: framed(id, city)})
		}
	}
	for _, search := range [][]string{{"avro", "value", `"city":"Oslo"`}, {"unnamed", "value", `"city":"Oslo"`}, {"avro", "key", "42"}} {
		command := u.see(withQuery("/topics/"+search[0]+"/export", search[1:]...)).find(`(?s)<pre>(.*?)</pre>`)[0]
		shell := exec.CommandContext(w.ctx, "bash", "-c", command)
		shell.Env = []string{"PATH=" + dir, "HOME=" + dir}
		out, err := shell.Output()
		if got := (response{body: string(out)}).find(`"offset":(\d+)`); err != nil || !slices.Equal(got, []string{"1"}) {
			t.Errorf("%s finds the offsets %v, and ends with %v; want offset 1", command, got, err)
		}
	}
}

func TestAnExportFailsAtARecordThatItsSearchCannotRead(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	id := w.register("t-value", subjects.Schema{Text: orderSchema(cityField)}).ID
	w.produce(&kgo.Record{Topic: "t", Key: []byte("a"), Value: framed(id, "\x08Oslo")}, &kgo.Record{Topic: "t", Key: []byte("b"), Value: framed(77, "\x08Oslo")})
	export := func(query ...string) response {
		return u.do(withQuery("/topics/t/export", append(query, "format", "JSON Lines", "decode", "1", "keyas", "guess")...), nil)
	}
	for _, search := range [][]string{{"where", "city = Oslo"}, {"value", `"city"`}} {
		u.wantText(export(search...), http.StatusUnprocessableEntity, "cannot read the value at offset 1 of partition 0")
	}
	u.wantText(export("where", "city = Oslo", "key", "a"), http.StatusOK, `"offset":0`)
	u.wantText(export("value", "Oslo", "valueas", "stored"), http.StatusOK, `"offset":0`, `"offset":1`)
}
