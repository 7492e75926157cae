package shares_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire/batch"
)

// writeCompressed writes one batch to t. Each value begins with its number, and has one of the sizes.
func (s *site) writeCompressed(headers []batch.RecordHeader, sizes ...int) {
	s.Helper()
	var b batch.Builder
	b.Reset(batch.Template{Codec: batch.CodecZstd})
	for i, size := range sizes {
		s.check(b.Append(1, nil, append(fmt.Append(nil, i), bytes.Repeat([]byte{'.'}, size)...), headers))
	}
	h, err := b.Finish()
	s.check(err)
	topics, err := s.admin.ListTopics(s.ctx, "t")
	s.check(err)
	request := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000}
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: h}}}}
	response, err := request.RequestWith(s.ctx, s.client.Broker(int(s.node.Broker())))
	s.check(err)
	s.check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

// joinWithLetters creates the topics, and returns a member of a group whose letters copy their records.
func (s *site) joinWithLetters() *member {
	s.create("t")
	s.create("dlq.t", "errors.deadletterqueue.group.enable=true")
	s.setGroup("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
	return s.join("m")
}

// This test is not parallel, since it counts the memory of the whole process.
func TestALetterTakesLittleMemory(t *testing.T) {
	own := []batch.RecordHeader{{Key: []byte("own"), Value: []byte("header")}}
	for name, c := range map[string]struct {
		headers []batch.RecordHeader
		sizes   []int
	}{
		"a large batch": {own, slices.Repeat([]int{500_000}, 200)},
		"many headers":  {append(slices.Repeat([]batch.RecordHeader{{Key: []byte{}}}, 1_000_000), own...), []int{20, 20, 20}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, nil)
			m := s.joinWithLetters()
			s.writeCompressed(c.headers, c.sizes...)
			s.await("2:2.........:1", m.fetch)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			m.answer(0, accept, accept, reject)
			s.await("Dead:1 DeadPending:0", s.status)
			runtime.ReadMemStats(&after)
			if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 60 {
				t.Errorf("one letter has allocated %d MiB, want at most 60", allocated)
			}
			if got := s.letters(1); got != "2......... header 2" {
				t.Errorf("the letter is %q, want that of record 2", got)
			}
		})
	}
}

func TestARecordThatIsTooLongToCopySaysSo(t *testing.T) {
	s := newSite(t, nil)
	m := s.joinWithLetters()
	s.writeCompressed(nil, 20, 17<<20, 20)
	s.await("2:2.........:1", m.fetch)
	m.answer(0, reject, reject, reject)
	s.await("the record at offset 1 cannot be copied", s.status)
	s.setGroup("errors.deadletterqueue.copy.record.enable=false")
	if got := s.letters(3); got != "0.........  0,  1,  2" {
		t.Errorf("the letters are %q, want the first with its record, and the others without", got)
	}
}
