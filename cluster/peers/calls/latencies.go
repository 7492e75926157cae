package calls

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/replica"
)

// Meter measures how fast this node is.
type Meter interface {
	Vitals() control.Latencies
	// ProbeIdleDisks begins a sync on each disk that has not just ended one.
	ProbeIdleDisks()
	// CheckDisks is ProbeIdleDisks, and waits for the results.
	CheckDisks(ctx context.Context) error
}

type latenciesRequest struct {
	WantsSyncs bool `json:"WantsSyncs"`
}

// Vitals returns what a broker, which may be this one, has measured of itself. With wantsSyncs, the
// broker also measures its idle disks, for later calls.
// The number of the lane is below [control.Lanes].
func (c *Client) Vitals(ctx context.Context, b *metadata.BrokerInfo, number int, wantsSyncs bool) (v control.Latencies, err error) {
	q := latenciesRequest{wantsSyncs}
	// The first lane is the usual connection, which a new controller has to its predecessor already.
	if number == 0 || b.Directory == c.opts.Addresses.Self {
		err = c.callBroker(ctx, b, callVitals, q, &v)
		return v, err
	}
	body, _ := json.Marshal(q) // it has only a flag
	response, err := c.callOn(ctx, Target{b.Directory, b.Internal}, firstVitalsLane+lane(number), callVitals, body)
	if err == nil {
		err = json.Unmarshal(response, &v)
	}
	return v, err
}

func (s *Server) serveVitals(_ context.Context, q latenciesRequest) (control.Latencies, error) {
	if q.WantsSyncs {
		s.opts.Meter.ProbeIdleDisks()
	}
	v := s.opts.Meter.Vitals()
	v.Fullness = s.opts.Fullness()
	if v.Fullness != control.Roomy {
		v.Directories = s.opts.FullDirectories()
	}
	v.Bucket = s.opts.BucketAccess()
	v.HasCaughtUp = s.hasCaughtUp()
	return v, nil
}

// hasCaughtUp returns the value for [control.Latencies]. Only a slow broker goes through its replicas for it.
func (s *Server) hasCaughtUp() bool {
	m, partitions := s.opts.Metadata.Image(), s.opts.Partitions()
	self := m.BrokerByDirectory(s.opts.Client.opts.Addresses.Self)
	if partitions == nil || !control.ConditionsOf(m, self).Has(condition.Slow) {
		return false
	}
	return !slices.ContainsFunc(partitions.All(), (*replica.Partition).IsCatchingUp)
}

// CheckDisks returns nil if a sync has just ended on each disk that a broker uses.
func (c *Client) CheckDisks(ctx context.Context, b *metadata.BrokerInfo) error {
	return c.callBroker(ctx, b, callCheckDisks, struct{}{}, &struct{}{})
}

func (s *Server) serveCheckDisks(ctx context.Context, none struct{}) (struct{}, error) {
	// Calls that waited for a hung disk would take the places of heartbeats on their connection.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return none, s.opts.Meter.CheckDisks(ctx)
}

// PingLink makes a call that does nothing. The number of the lane is below [control.Lanes].
func (c *Client) PingLink(ctx context.Context, b *metadata.BrokerInfo, number int) error {
	return c.ping(ctx, Target{b.Directory, b.Internal}, firstLinkLane+lane(number))
}
