package api

import (
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// remoteWait is how long a fetch that has nothing else waits for records from the bucket, whatever it has asked for. It is
// the default of Kafka's remote.fetch.max.wait.ms.
const remoteWait = 500 * time.Millisecond

// readForConsumer reads from the log's files or from its tier.
func (f *fetch) readForConsumer(o *fetched, q storage.Request) (storage.Slice, wire.ErrorCode, error) {
	part, code, err := o.partition.Log().Tiers().ReadAny(q)
	if o.aborted, o.pending = part.Aborted, part.Pending; part.Pending != nil {
		f.awaitsBucket = true
	}
	// During a wait for more, the other partitions of the fetch would push these records out of the cache.
	if part.Slice.Len() > 0 && q.From < o.partition.Log().LocalStart() {
		f.respondNow = true
	}
	return part.Slice, code, err
}

// addSeed adds the state at the end of the tier to the result for a follower that must begin again.
func (f *fetch) addSeed(o *fetched) {
	seed, err := storage.Source{Log: o.partition.Log()}.Seed()
	if err != nil {
		f.broker.Faults.Record("read", o.partition.Name, err)
		o.code = wire.ErrKafkaStorageError
	} else if seed != nil {
		o.description = seed.Encode()
	}
}
