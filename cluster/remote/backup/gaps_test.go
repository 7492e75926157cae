package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// writeScript gives a writer one offset for each letter: a is a record in a transaction of producer a, A is its
// commit, a dot is a plain record, and _ is lost.
func writeScript(w *gapWriter, script string) error {
	var errs []error
	var batches []byte
	for i := 0; i < len(script); i++ {
		if lost := len(script[i:]) - len(strings.TrimLeft(script[i:], "_")); lost > 0 {
			errs = append(errs, w.visit(batches), w.skip(wire.Offset(i), wire.Offset(i+lost)))
			batches = nil
			i += lost - 1
			continue
		}
		var b batch.Builder
		id := wire.ProducerID(strings.ToLower(script)[i])
		b.Reset(batch.Template{Idempotent: id != '.', Transactional: id != '.', ProducerID: id, LeaderEpoch: 3})
		errs = append(errs, b.Append(1, nil, nil, nil))
		h, err := b.Finish()
		if byte(id) != script[i] {
			h, err = batch.BuildMarker(&b, batch.Marker{Commit: true, ProducerID: id}, 1, 3)
		}
		errs = append(errs, err)
		h.SetBaseOffset(wire.Offset(i))
		batches = append(batches, h...)
	}
	return errors.Join(append(errs, w.visit(batches))...)
}

func TestAGapKeepsOffsetsAndCommitsNothingInDoubt(t *testing.T) {
	for name, c := range map[string]struct{ topic, script, want string }{
		"no gap":                           {"t", "a.Ab", "open b"},
		"gaps at both ends":                {"t", "__.___", "lacks 0-1, lacks 3-5"},
		"all is lost":                      {"t", "___", "lacks 0-2"},
		"an abort may be lost":             {"t", "a__aA", "lacks 1-2, aborts a 0-1"},
		"the commit is before the gap":     {"t", "aA_bB", "lacks 2-2"},
		"the gap has room for one marker":  {"t", "ab_.bBbB", "lacks 2-2, aborts a 0-2, aborts b 1-5"},
		"a later gap has room":             {"t", "ab_._bB", "lacks 2-2, lacks 4-4, aborts a 0-2, aborts b 1-4"},
		"no marker follows":                {"t", "ab_.", "lacks 2-2, aborts a 0-2, aborts b 1-4"},
		"the coordinator has forgotten it": {"t", "fFaf", "aborts f 3-4, open a"},
		"old states of a coordinator":      {control.TransactionTopic, "._._.", "lacks 0-3"},
	} {
		log, _, err := storage.Open(storage.Config{FS: vfs.NewMem(), Dir: "/t-0"}, storage.Options{Replicated: true})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Abandon()
		row := &bucket.Row{End: bucket.EmptyAt(wire.Offset(len(c.script)))}
		w := &gapWriter{log: log, row: row, loss: partitionLoss{Topic: c.topic}, write: func(b []byte) error { return Receive(log, row, b) }}
		err = errors.Join(writeScript(w, c.script), Complete(log, row), w.finish(func(id wire.ProducerID) bool { return id == 'f' }))
		aborted, abortedErr := log.Tiers().AbortedEntries(0, log.End())
		if err != nil || abortedErr != nil {
			t.Fatalf("%s: %v, %v", name, err, abortedErr)
		}
		var facts []string
		for _, g := range w.loss.Gaps {
			facts = append(facts, fmt.Sprintf("lacks %d-%d", g.First, g.Last))
		}
		for _, a := range aborted {
			facts = append(facts, fmt.Sprintf("aborts %c %d-%d", a.ProducerID, a.First, a.Last))
		}
		for _, p := range log.OpenTransactions() {
			facts = append(facts, fmt.Sprintf("open %c", p.ID))
		}
		if got := strings.Join(facts, ", "); got != c.want || len(w.loss.Aborted) != len(aborted) {
			t.Errorf("%s: got %q with the listed aborts %v, want %q with all listed", name, got, w.loss.Aborted, c.want)
		}
	}
}

func TestReplicasMustLackTheSame(t *testing.T) {
	type answers = map[wire.BrokerID][]partitionLoss
	upTo := func(last int64) []partitionLoss { return []partitionLoss{{Gaps: []backupstatus.Gap{{Last: last}}}} }
	for name, c := range map[string]struct {
		answers answers
		agree   bool
	}{
		"the same gap":      {answers{1: upTo(5), 2: upTo(5), 3: nil}, true},
		"a replica is down": {answers{1: upTo(5)}, true},
		"one lacks nothing": {answers{1: nil, 2: upTo(5)}, false},
		"one lacks more":    {answers{1: upTo(5), 2: upTo(6)}, false},
		"one aborts more":   {answers{1: upTo(5), 2: {{Gaps: upTo(5)[0].Gaps, Aborted: make([]backupstatus.Transaction, 1)}}}, false},
	} {
		all, err := agreeOnLosses(c.answers, func(partitionLoss) []wire.BrokerID { return []wire.BrokerID{1, 2} })
		if (err == nil) != c.agree || c.agree && len(all) != 1 {
			t.Errorf("%s: got %v and the error %v, want one loss: %t", name, all, err, c.agree)
		}
	}
}

func TestWhichTopicsARestoreNeeds(t *testing.T) {
	var topics []metadata.Record
	for _, name := range []string{control.OffsetsTopic, "orders", "pay.eu", "pay.us"} {
		topics = append(topics, &metadata.TopicRecord{Name: name})
	}
	for name, c := range map[string]struct {
		topics, excluded       string
		skipsDamage, takesOver bool
		want                   string // the empty topics, or the error
	}{
		"all":                           {takesOver: true, want: "[]"},
		"one":                           {topics: "orders", want: "[pay.eu pay.us]"},
		"an exclusion wins":             {topics: "pay*", excluded: "*.us", want: "[orders pay.us]"},
		"only the internal ones":        {excluded: "*", want: "[orders pay.eu pay.us]"},
		"a misspelt name":               {topics: "orders order", want: `no topic "order"`},
		"a broken pattern":              {excluded: "[", want: "no topic"},
		"an internal topic":             {excluded: control.OffsetsTopic, want: "always restored"},
		"a take-over of some":           {topics: "orders", takesOver: true, want: "cannot take over"},
		"a take-over past a corruption": {skipsDamage: true, takesOver: true, want: "[]"},
	} {
		s := restoreScope{strings.Fields(c.topics), strings.Fields(c.excluded), c.skipsDamage}
		got := fmt.Sprint(s.emptyTopics(topics))
		if err := s.check(topics, c.takesOver); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
