package control

import (
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/wire"
)

// LacksBucket says that the broker cannot use the bucket of the backup, while most others can. Leaders
// upload the records, so the backup would lack the partitions that this broker leads.
var LacksBucket = DemotionReason(annotation.AsideForBucket.Key)

// BucketAccess says whether a broker can use the bucket of the backup. The zero value means that the
// broker does not know yet, as after a single failure.
type BucketAccess string

// The known states. A broker without a bucket lacks it, also in a cluster without a backup.
const (
	BucketUsable  BucketAccess = "usable"
	BucketLacking BucketAccess = "lacking"
)

// DueBucketNotes returns the brokers for which [LacksBucket] is to be set (true) or removed (false).
func DueBucketNotes(m *metadata.Image, all AllLatencies) map[wire.BrokerID]bool {
	live := m.Live()
	usable, lacking := 0, 0
	for _, b := range live {
		switch access := all[b.Broker].Bucket; {
		case access == BucketUsable:
			usable++
		case access == BucketLacking, IsAside(m, b.Broker, LacksBucket):
			lacking++
		}
	}
	registered := 0
	m.Brokers(func(*metadata.BrokerInfo) bool {
		registered++
		return true
	})
	// The two limits differ, so that the restart of one broker with a bucket ends no demotion.
	mostHaveIt := 2*usable > len(live)
	tooManyLackIt := 2*lacking > len(live) || 2*lacking >= registered
	due := map[wire.BrokerID]bool{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		access := all[b.Broker].Bucket
		switch isAside := IsAside(m, b.Broker, LacksBucket); {
		case isAside && (access == BucketUsable || tooManyLackIt):
			due[b.Broker] = false
		case !isAside && access == BucketLacking && mostHaveIt:
			due[b.Broker] = true
		}
		return true
	})
	return due
}
