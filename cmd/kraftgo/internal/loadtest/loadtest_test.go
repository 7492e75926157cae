package loadtest

import (
	"testing"
	"time"
)

// The latency of a record that could not be sent in time counts from the time at which the record
// was due. The second of two clients sends the records 1, 3, 5 and so on, so its record 10 is
// record 21 of the load. At 100 records a second, this record is due after 210 ms.
func TestLatenciesCountFromTheDueTime(t *testing.T) {
	s := sendSchedule{load: &Load{Rate: 100, Clients: 2, Partitions: 4}, client: 1, begun: time.Now().Add(-time.Second)}
	partition, due, ok := s.next(t.Context(), 10)
	if want := s.begun.Add(210 * time.Millisecond); !ok || !due.Equal(want) || partition != 21%4 {
		t.Errorf("record 10 of the second client is due at %s in partition %d, want %s and 1", due, partition, want)
	}
}
