package txn

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// script is one case of the files in testdata. Its name is also the transactional id.
type script struct {
	name     string
	comments []string
	steps    []step
}

// step is one line of a script, with the lines of text that show its answer.
type step struct {
	line   string
	answer []string
}

// readScripts returns the scripts of a file in testdata.
func readScripts(t *testing.T, file string) []script {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	var out []script
	for i, line := range strings.Split(string(b), "\n") {
		if name, ok := strings.CutPrefix(line, "=== "); ok {
			out = append(out, script{name: name})
			continue
		}
		if strings.TrimSpace(line) == "" {
			continue
		}
		if len(out) == 0 {
			t.Fatalf("%s:%d: want a line with === and the name of the case first", file, i+1)
		}
		s := &out[len(out)-1]
		switch {
		case strings.HasPrefix(line, "#"):
			s.comments = append(s.comments, line)
		case strings.HasPrefix(line, "  "):
			last := &s.steps[len(s.steps)-1]
			last.answer = append(last.answer, line[2:])
		default:
			s.steps = append(s.steps, step{line: line})
		}
	}
	return out
}

// writeScripts writes the scripts to a file in testdata, with their answers.
func writeScripts(t *testing.T, file string, all []script) {
	t.Helper()
	var b strings.Builder
	for i, s := range all {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "=== %s\n", s.name)
		for _, c := range s.comments {
			b.WriteString(c + "\n")
		}
		for _, st := range s.steps {
			b.WriteString(st.line + "\n")
			for _, a := range st.answer {
				b.WriteString("  " + a + "\n")
			}
		}
	}
	if err := os.WriteFile(filepath.Join("testdata", file), []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// symbols has the producer ids and the start times of one script, in the order of their appearance.
// The script shows A, B and so on in place of the ids, and T1, T2 and so on in place of the times,
// since the ids and times themselves differ from run to run.
type symbols struct {
	ids    []wire.ProducerID
	starts []int64
}

// unknownID is a producer id that the coordinator has never assigned.
const unknownID wire.ProducerID = 999_999_999

func (s *symbols) nameOf(id wire.ProducerID) string {
	switch id {
	case wire.NoProducerID:
		return "none"
	case unknownID:
		return "unknown"
	}
	i := slices.Index(s.ids, id)
	if i < 0 {
		i = len(s.ids)
		s.ids = append(s.ids, id)
	}
	return string(rune('A' + i))
}

func (s *symbols) timeName(at int64) string {
	if at < 0 {
		return "none"
	}
	i := slices.Index(s.starts, at)
	if i < 0 {
		i = len(s.starts)
		s.starts = append(s.starts, at)
	}
	return fmt.Sprint("T", i+1)
}

// parsedLine is a line of a script, split into its parts. For example, "add v3 id=A t-0" has the
// verb add, the version 3, the option id=A and the partition t-0.
type parsedLine struct {
	verb       string
	version    int16
	words      []string
	partitions []wire.TopicPartition
	options    map[string]string
}

// parse splits a line of a script. It panics if the line is malformed, since that is a mistake in
// the test.
func parse(line string) parsedLine {
	words := strings.Fields(line)
	c := parsedLine{verb: words[0], options: map[string]string{}}
	for _, w := range words[1:] {
		key, value, isOption := strings.Cut(w, "=")
		switch {
		case isOption:
			c.options[key] = value
		case w[0] == 'v' && len(w) == 2:
			c.version = int16(w[1] - '0')
		case strings.Contains(w, "-"):
			c.partitions = append(c.partitions, parsePartition(w))
		default:
			c.words = append(c.words, w)
		}
	}
	return c
}

func parsePartition(s string) wire.TopicPartition {
	i := strings.LastIndex(s, "-")
	p, err := strconv.Atoi(s[i+1:])
	if err != nil {
		panic(fmt.Sprintf("partition %q: %v", s, err))
	}
	return wire.TopicPartition{Topic: s[:i], Partition: wire.Partition(p)}
}

func (c parsedLine) has(word string) bool { return slices.Contains(c.words, word) }

// textOption returns the value of the option with this key, or the text otherwise if the line does
// not have this option.
func (c parsedLine) textOption(key, otherwise string) string {
	if v, ok := c.options[key]; ok {
		return v
	}
	return otherwise
}

// numberOption returns the value of an option, as textOption does, for options that are numbers.
func (c parsedLine) numberOption(key string, otherwise int64) int64 {
	v, ok := c.options[key]
	if !ok {
		return otherwise
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%s=%s: %v", key, v, err))
	}
	return n
}

// id returns the producer id that an option names. If the option is a letter that stands for no id
// yet, the letter gets an id here. The parameter firstID is the producer id for A, the next higher
// id is for B, and so on.
func (c parsedLine) id(key string, s *symbols, firstID wire.ProducerID) wire.ProducerID {
	switch v := c.textOption(key, "none"); v {
	case "none":
		return wire.NoProducerID
	case "unknown":
		return unknownID
	default:
		for i := len(s.ids); i <= int(v[0]-'A'); i++ {
			s.ids = append(s.ids, firstID+wire.ProducerID(i))
		}
		return s.ids[v[0]-'A']
	}
}

// topicsOf groups partitions by topic, as requests have them.
func topicsOf(partitions []wire.TopicPartition) []message.AddPartitionsToTxnRequestTopic {
	var out []message.AddPartitionsToTxnRequestTopic
	for _, p := range partitions {
		i := slices.IndexFunc(out, func(t message.AddPartitionsToTxnRequestTopic) bool { return t.Name == p.Topic })
		if i < 0 {
			i = len(out)
			out = append(out, message.AddPartitionsToTxnRequestTopic{Name: p.Topic})
		}
		out[i].Partitions = append(out[i].Partitions, p.Partition)
	}
	return out
}

// request returns the request that a line of a script stands for.
func (c parsedLine) request(name string, s *symbols) message.Request {
	name = strings.ReplaceAll(c.textOption("name", name), `""`, "")
	id, epoch := c.id("id", s, 0), wire.ProducerEpoch(c.numberOption("epoch", -1))
	switch c.verb {
	case "init":
		return &message.InitProducerIDRequest{
			TransactionalID: &name, TransactionTimeoutMs: int32(c.numberOption("timeout", 60_000)), ProducerID: id, ProducerEpoch: epoch,
			Enable2Pc: c.has("2pc"), KeepPreparedTxn: c.has("keep"),
		}
	case "add", "verify":
		if c.version < 4 {
			return &message.AddPartitionsToTxnRequest{V3AndBelowTransactionalID: name, V3AndBelowProducerID: id, V3AndBelowProducerEpoch: epoch, V3AndBelowTopics: topicsOf(c.partitions)}
		}
		return &message.AddPartitionsToTxnRequest{Transactions: []message.AddPartitionsToTxnRequestTransaction{
			{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, VerifyOnly: c.verb == "verify", Topics: topicsOf(c.partitions)},
		}}
	case "offsets":
		return &message.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, GroupID: testGroup}
	case "end":
		return &message.EndTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Committed: c.has("commit")}
	case "describe":
		return &message.DescribeTransactionsRequest{TransactionalIDs: []string{name}}
	case "list":
		m := &message.ListTransactionsRequest{DurationFilter: c.numberOption("duration", -1)}
		if v, ok := c.options["state"]; ok {
			m.StateFilters = strings.Split(v, ",")
		}
		if v, ok := c.options["pattern"]; ok {
			v = strings.ReplaceAll(v, `""`, "")
			m.TransactionalIDPattern = &v
		}
		if id != wire.NoProducerID {
			m.ProducerIDFilters = []wire.ProducerID{id}
		}
		return m
	}
	panic("unknown verb " + c.verb)
}

// testGroup is the consumer group whose offsets scripts add to transactions. Its offsets are in
// testGroupPartition.
const testGroup = "g"

var testGroupPartition = wire.TopicPartition{Topic: "__consumer_offsets", Partition: 1}

// render returns an answer as lines of text.
func (s *symbols) render(name string, response message.Response) []string {
	switch m := response.(type) {
	case *message.InitProducerIDResponse:
		return []string{fmt.Sprintf("%v id=%s epoch=%d", m.ErrorCode, s.nameOf(m.ProducerID), m.ProducerEpoch)}
	case *message.AddPartitionsToTxnResponse:
		topics := m.ResultsByTopicV3AndBelow
		if len(m.ResultsByTransaction) > 0 {
			topics = m.ResultsByTransaction[0].TopicResults
		}
		var out []string
		for _, t := range topics {
			for _, p := range t.ResultsByPartition {
				out = append(out, fmt.Sprintf("%s-%d %v", t.Name, p.PartitionIndex, p.PartitionErrorCode))
			}
		}
		slices.Sort(out)
		if m.ErrorCode != wire.ErrNone {
			out = append(out, m.ErrorCode.String())
		}
		return out
	case *message.AddOffsetsToTxnResponse:
		return []string{m.ErrorCode.String()}
	case *message.EndTxnResponse:
		return []string{fmt.Sprintf("%v id=%s epoch=%d", m.ErrorCode, s.nameOf(m.ProducerID), m.ProducerEpoch)}
	case *message.DescribeTransactionsResponse:
		a := m.TransactionStates[0]
		if a.ErrorCode != wire.ErrNone {
			return []string{a.ErrorCode.String()}
		}
		return []string{fmt.Sprintf("%s id=%s epoch=%d timeout=%d start=%s %v", a.TransactionState, s.nameOf(a.ProducerID), a.ProducerEpoch, a.TransactionTimeoutMs, s.timeName(a.TransactionStartTimeMs), partitionsOf(a.Topics))}
	case *message.ListTransactionsResponse:
		var out []string
		if m.ErrorCode != wire.ErrNone {
			out = append(out, m.ErrorCode.String())
		}
		for _, unknown := range m.UnknownStateFilters {
			out = append(out, "unknown state "+unknown)
		}
		for _, a := range m.TransactionStates {
			if a.TransactionalID == name {
				out = append(out, fmt.Sprintf("listed %s id=%s", a.TransactionState, s.nameOf(a.ProducerID)))
			}
		}
		return out
	}
	panic(fmt.Sprintf("unknown response %T", response))
}

func partitionsOf(topics []message.DescribeTransactionsResponseTopic) []string {
	out := []string{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			out = append(out, fmt.Sprintf("%s-%d", t.Topic, p))
		}
	}
	slices.Sort(out)
	return out
}

// renderRecord returns a record of the transaction log as a line of text; nil is a tombstone.
func (s *symbols) renderRecord(v *record.TransactionLogValue, version int16) string {
	if v == nil {
		return "tombstone"
	}
	partitions := "null"
	if v.TransactionPartitions != nil {
		all := []string{}
		for _, t := range v.TransactionPartitions {
			for _, p := range t.PartitionIDs {
				all = append(all, fmt.Sprintf("%s-%d", t.Topic, p))
			}
		}
		slices.Sort(all)
		partitions = fmt.Sprint(all)
	}
	return fmt.Sprintf("v%d status=%d id=%s epoch=%d previous=%s next=%s nextEpoch=%d client=%d timeout=%d start=%s %s", version,
		v.TransactionStatus, s.nameOf(v.ProducerID), v.ProducerEpoch, s.nameOf(v.PreviousProducerID), s.nameOf(v.NextProducerID), v.NextProducerEpoch,
		v.ClientTransactionVersion, v.TransactionTimeoutMs, s.timeName(v.TransactionStartTimestampMs), partitions)
}

// seed returns the record that the verb "state" puts into the log before the coordinator loads it.
// The parameter firstID is that of [parsedLine.id]. The parameter now is the present time in
// milliseconds.
func (c parsedLine) seed(s *symbols, firstID wire.ProducerID, now int64) *record.TransactionLogValue {
	v := &record.TransactionLogValue{
		ProducerID: c.id("id", s, firstID), ProducerEpoch: wire.ProducerEpoch(c.numberOption("epoch", 0)),
		PreviousProducerID: c.id("previous", s, firstID), NextProducerID: c.id("next", s, firstID), NextProducerEpoch: -1,
		TransactionTimeoutMs: int32(c.numberOption("timeout", 600_000)), TransactionStatus: int8(c.numberOption("status", 0)),
		TransactionLastUpdateTimestampMs: now - c.numberOption("age", 0), TransactionStartTimestampMs: -1, ClientTransactionVersion: int16(c.numberOption("client", 2)),
	}
	if v.TransactionStatus != 0 {
		v.TransactionStartTimestampMs = now - c.numberOption("age", 0)
		v.TransactionPartitions = []record.TransactionLogValueTransactionPartition{}
		for _, t := range topicsOf(c.partitions) {
			v.TransactionPartitions = append(v.TransactionPartitions, record.TransactionLogValueTransactionPartition{Topic: t.Name, PartitionIDs: t.Partitions})
		}
	}
	return v
}
