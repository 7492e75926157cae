package features

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchAll is one fetch of a session that has all partitions. It returns the records that the response has and those
// that it grants, as partition and offset.
func (m *member) fetchAll(most int32) (sent int, granted []string) {
	m.Helper()
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = new("g"), &m.id, m.epoch
	request.MaxRecords, request.BatchSize, request.ShareAcquireMode = most, most, 1
	m.epoch++
	response, err := request.RequestWith(m.ctx, m.client.Broker(int(m.leader)))
	m.check(err)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
			sent += len(got.Records)
			for _, a := range p.AcquiredRecords {
				for o := a.FirstOffset; o <= a.LastOffset; o++ {
					granted = append(granted, fmt.Sprint(p.Partition, "@", o))
				}
			}
		}
	}
	return sent, granted
}

func TestAMemberHasOneBudgetForAllPartitions(t *testing.T) {
	s := newShareSite(t, nil)
	m := s.startWide(3, 1)[0]
	for i := range int32(6) {
		s.check(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Partition: i % 3}).FirstErr())
	}
	var grants [][]string
	for range 4 { // its pace stays unknown, since it acknowledges nothing
		_, granted := m.fetchAll(500)
		grants = append(grants, granted)
	}
	if got, want := fmt.Sprint(grants), "[[0@0] [1@0] [2@0] [0@1]]"; got != want {
		t.Errorf("the grants are %s, want %s", got, want)
	}
}

func TestALoneMemberWithARecordLimitGetsEachRecordOnce(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	m := s.join("m")
	s.await("[]", m.fetch)
	s.writeKeys("a", "b", "c", "d", "e", "f")
	for range 3 {
		if sent, granted := m.fetchAll(2); sent != 2 || len(granted) != 2 {
			t.Fatalf("a response has %d records, and grants %v; want the same two", sent, granted)
		}
	}
}
