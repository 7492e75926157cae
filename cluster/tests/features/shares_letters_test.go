package features

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// writeCompressed writes one batch to t. Each value begins with its number, and has one of the sizes.
func (s *shareSite) writeCompressed(headers []batch.RecordHeader, sizes ...int) {
	s.Helper()
	var b batch.Builder
	b.Reset(batch.Template{Codec: compress.Zstd})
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
func (s *shareSite) joinWithLetters() *member {
	s.create("t")
	s.create("dlq.t", "errors.deadletterqueue.group.enable=true")
	s.setGroup("errors.deadletterqueue.topic.name=dlq.t", "errors.deadletterqueue.copy.record.enable=true")
	return s.join("m")
}

// This test is not parallel, since it counts the memory of the whole process.
func TestALetterTakesLittleMemory(t *testing.T) {
	wait.Long(t)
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
	s := newShareSite(t, nil)
	m := s.joinWithLetters()
	s.writeCompressed(nil, 20, 17<<20, 20)
	s.await("2:2.........:1", m.fetch)
	m.answer(0, reject, reject, reject)
	if got, want := s.letters(3), "0.........  0,  1 (the record is too large to be),2.........  2"; got != want {
		t.Errorf("the letters are %q, want %q", got, want)
	}
}

func TestLargeRecordsDoNotHoldUpLaterLetters(t *testing.T) {
	for name, c := range map[string]struct{ limit, want string }{
		"both topics have the default limit": {"1048588", "a header 0,xxxxxxxxxx  1,b header 2"},
		"the letters have a lower one":       {"100000", "a header 0,  1 (the letter would be too large),b header 2"},
		"it is below the size of any letter": {"100", "a header 0,  1 (the letter would be too large),b header 2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, nil)
			m := s.joinWithLetters()
			s.set(kmsg.ConfigResourceTypeTopic, "dlq.t", "max.message.bytes="+c.limit)
			s.write("a")
			large := &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("x"), 1048588-72)} // the batch is as large as it may be
			s.check(s.newClient(kgo.ProducerBatchMaxBytes(2<<20)).ProduceSync(s.ctx, large).FirstErr())
			s.write("b")
			s.await("2:b:1", m.fetch)
			m.answer(0, reject, reject, reject)
			s.await("Dead:3 DeadPending:0", s.status)
			if got := s.letters(3); got != c.want {
				t.Errorf("the letters are %q, want %q", got, c.want)
			}
		})
	}
}

func TestDamagedRecordDoesNotHoldUpLaterLetters(t *testing.T) {
	s := newShareSite(t, nil)
	m := s.joinWithLetters()
	s.write("damaged", "b")
	m.want("[0:damaged:1 1:b:1]")
	f, err := os.OpenFile(filepath.Join(s.node.Dir(), "logs", "t-0", "00000000000000000000.log"), os.O_RDWR, 0)
	s.check(err)
	defer f.Close()
	raw, err := io.ReadAll(f)
	s.check(err)
	at := int64(bytes.Index(raw, []byte("damaged")))
	_, err = f.WriteAt([]byte("D"), at)
	s.check(err)
	m.answer(0, reject, reject)
	s.await("Dead:2 DeadPending:1 Lost:0} dead letters cannot be written: the record at offset 0 cannot be copied", s.status)
	_, err = f.WriteAt([]byte("d"), at)
	s.check(err)
	s.await("Dead:2 DeadPending:0 Lost:0} .", func() string { return s.status() + "." })
	if got, want := s.letters(2), "b header 1,damaged header 0"; got != want {
		t.Errorf("the letters are %q, want %q", got, want)
	}
}
