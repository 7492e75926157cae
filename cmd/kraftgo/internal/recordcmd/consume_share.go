package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const (
	// shareFetchWait is short because a member fetches from one broker at a time: while it waits at
	// one without records, those of the others are not delivered.
	shareFetchWait = 50 * time.Millisecond
)

// flagsRefusedWithShare has the flags that do not go with --share, with the reasons.
var flagsRefusedWithShare = []struct {
	flags  []string
	reason string
}{
	{[]string{"group", "group-protocol"}, "a group is either a share group or a consumer group"},
	{[]string{"partition", "partitioner"}, "the broker chooses the partitions of a member"},
	{[]string{"until", "last"}, "a share group delivers records in no fixed order; --count ends the run"},
	{[]string{"key", "value", "header", "where"}, "records that do not match would be used up without being printed"},
	{[]string{"guess"}, "the guess is for searches, and a share group has none"},
	{[]string{"isolation"}, "the group decides, as in 'kraftgo config set group GROUP share.isolation.level=read_committed'"},
}

// checkShareFlags refuses the flags that make no sense in a share group.
func checkShareFlags(c *cli.Context) error {
	if !c.IsSet("share") {
		return nil
	}
	if strings.TrimSpace(c.String("share")) == "" {
		return errors.New("--share is empty: want the name of a group")
	}
	for _, r := range flagsRefusedWithShare {
		if i := slices.IndexFunc(r.flags, c.IsSet); i >= 0 {
			return fmt.Errorf("--%s does not go with --share: %s", r.flags[i], r.reason)
		}
	}
	return nil
}

// shareRun is one run of 'kraftgo consume --share'.
type shareRun struct {
	*consumeRun
	c          *cli.Context
	shareGroup string
	topicIDs   map[string]kadm.TopicID // of the topics that members know; zero: the topic is deleted
	pace       sharePace
}

// do prints records, and accepts each after it was written.
func (r *shareRun) do() error {
	ctx, stop := signal.NotifyContext(r.c.Context, exit.EndSignals()...)
	defer stop()
	context.AfterFunc(ctx, stop) // another signal ends the process at once
	s, err := connection.Open(r.c)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := r.connectOwnRegistry(r.c, s); err != nil {
		return err
	}
	if err := r.prepareGroup(s); err != nil {
		return err
	}
	if r.sink, err = r.openSink(ctx, s); err != nil {
		return err
	}
	// A client's number of records for each fetch is fixed. So a new member takes over when the run wants
	// another number.
	r.pace = newSharePace(r.piped != nil)
	for err == nil && ctx.Err() == nil && r.wants(1) {
		err = r.runMember(ctx, s, r.fetchSize())
	}
	if err == nil {
		fmt.Fprintln(r.c.App.ErrWriter, plural.Count(r.printed, "record"))
	}
	return err
}

// fetchSize returns how many records a new member takes at a time. Once fewer than that are left until
// --count, it takes them one by one.
func (r *shareRun) fetchSize() int {
	switch {
	case r.wants(r.pace.size):
		return r.pace.size
	case r.printed == 0:
		return r.limit
	}
	return 1
}

// wants reports whether the run has room for n more records.
func (r *shareRun) wants(n int) bool { return r.limit == 0 || r.printed+n <= r.limit }

// prepareGroup checks the topics and the group, and carries out --from.
func (r *shareRun) prepareGroup(s *connection.Session) error {
	details, err := r.lookUpTopics(s.Ctx, s)
	if err != nil {
		return err
	}
	r.topicIDs = map[string]kadm.TopicID{}
	for _, d := range details {
		r.topicIDs[d.Topic] = d.ID
	}
	exists, err := groups.CheckShareGroup(s.Ctx, s.Cluster, r.shareGroup)
	if err != nil {
		return err
	}
	if !r.c.IsSet("from") && !exists && r.beginsAtTheEnd(s) {
		fmt.Fprintf(r.c.App.ErrWriter, "kraftgo: group %s is new, and begins where its share.auto.offset.reset says: by default after the records that exist now. 'kraftgo group reset' moves it\n", escape.Name(r.shareGroup))
	}
	if !r.c.IsSet("from") || len(details) == 0 {
		return nil
	}
	var topics []string
	partitions := kadm.TopicsSet{}
	for _, d := range details {
		topics = append(topics, d.Topic)
		partitions.Add(d.Topic, d.Partitions.Numbers()...)
	}
	if !exists {
		r.warnOfOutsideStart(r.c, s, partitions)
	}
	if err := groups.StartShareGroup(s.Ctx, s.Cluster, r.shareGroup, r.from, topics...); err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	return nil
}

// beginsAtTheEnd reports whether the group may skip the records that exist, if it is new.
func (r *shareRun) beginsAtTheEnd(s *connection.Session) bool {
	settings, err := s.Cluster.Settings(s.Ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: r.shareGroup}, "share.auto.offset.reset")
	return err != nil || len(settings) == 0 || settings[0].Value == nil || *settings[0].Value == "latest"
}

// runMember joins the group, and prints records while recordsPerFetch is the right number. When it
// leaves, the client releases the records that were not accepted.
func (r *shareRun) runMember(ctx context.Context, s *connection.Session, recordsPerFetch int) error {
	acks := &ackReporter{c: r.c}
	options := append(slices.Clip(s.Options),
		kgo.ShareGroup(r.shareGroup), kgo.ConsumeTopics(r.topics...), kgo.ShareAckCallback(acks.note), kgo.WithHooks(&outageReporter{c: r.c}),
		kgo.ShareMaxRecords(int32(recordsPerFetch)), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(shareFetchWait))
	if r.regex {
		options = append(options, kgo.ConsumeRegex())
	}
	client, closeClient, err := r.newConsumer(r.c, r.shareGroup, options)
	if err != nil {
		return err
	}
	defer closeClient()
	defer r.followTopics(ctx, s, client)()
	// A poll accepts what the poll before has returned, unless it is released. So none follows an error.
	for err == nil && ctx.Err() == nil && r.wants(1) && r.fetchSize() == recordsPerFetch {
		fetches := client.PollRecords(ctx, recordsPerFetch)
		if fetches.NumRecords() > 0 {
			r.assigned.Store(true) // the library has no hook for the assignment of a share group
		}
		if err = r.checkErrors(ctx, r.c, fetches); err == nil || errors.Is(err, kerr.UnknownTopicID) { // followTopics reports that
			err = r.printRecords(ctx, client, fetches.Records())
		}
	}
	if err == errLockExpired {
		err = nil // a new member goes on
	}
	ackCtx, cancel := context.WithTimeout(context.Background(), connection.ReachTimeout)
	defer cancel()
	if !acks.finish(ackCtx, client) && err == nil {
		return exit.Refuse("group %s has not confirmed the last records that were printed, and may deliver them again", r.shareGroup)
	}
	return err
}

// errLockExpired ends a member that has a record whose lock has expired, because the output was blocked or because the
// client has fetched it ahead. A broker refuses its release, and with it the accepted records of the same request. So
// the release is left to the close, which follows their confirmation.
var errLockExpired = errors.New("the lock of a record has expired")

// printRecords accepts or releases each record, unless it returns an error or ctx ends.
func (r *shareRun) printRecords(ctx context.Context, client *kgo.Client, polled []*kgo.Record) error {
	if len(polled) == 0 {
		return nil
	}
	patience := sharePatience(polled[0])
	overdue := time.NewTicker(patience)
	defer overdue.Stop()
	for len(polled) > 0 {
		record := polled[0]
		polled = polled[1:]
		if ctx.Err() != nil || !r.schemas.Decode(ctx, record) {
			return nil
		}
		if time.Now().After(record.AcquisitionDeadline()) {
			return errLockExpired
		}
		isWritten, err := r.write(ctx, record, overdue.C, func() {
			if r.piped == nil {
				return
			}
			// The reader is slow. It keeps the record in the pipe, and other members get the rest.
			record.Ack(kgo.AckRenew)
			for _, waiting := range polled {
				waiting.Ack(kgo.AckRelease)
			}
			polled = nil
			r.pace.slowDown()
			flushCtx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			_ = client.FlushAcks(flushCtx) // the ackReporter prints a failure
		})
		if err != nil {
			record.Ack(kgo.AckRelease) // before the close, in which an ordered queue would not take it for a failure
		}
		if !isWritten {
			return err
		}
		record.Ack(kgo.AckAccept)
		r.printed++
		r.pace.noteTaken(time.Now(), patience)
	}
	return nil
}

// write writes one record to the output, and waits for the reader of a pipe. Meanwhile it calls onOverdue
// for each tick. If ctx ends first, it gives up without an error, and the sink must not be used again.
func (r *shareRun) write(ctx context.Context, record *kgo.Record, ticks <-chan time.Time, onOverdue func()) (isWritten bool, _ error) {
	done := make(chan error, 1)
	go func() {
		r.sink.add(record)
		err := r.sink.flush()
		if err == nil && r.piped != nil {
			err = r.piped.awaitReader(ctx)
		}
		done <- err
	}()
	for ctx.Err() == nil {
		select {
		case err := <-done:
			if err != nil && ctx.Err() != nil {
				return false, nil // Ctrl-C ends the reader too
			}
			return err == nil, err
		case <-ticks:
			onOverdue()
		case <-ctx.Done():
		}
	}
	select {
	case err := <-done:
		return err == nil, nil
	case <-time.After(lastWriteTimeout):
		return false, nil
	}
}

// ackReporter tells the user when printed records of a member may be delivered again.
type ackReporter struct {
	c          *cli.Context
	failures   atomic.Int64 // acknowledgements of a partition that were refused or lost
	isFinished atomic.Bool  // later acknowledgements only release records that were never printed
}

// note is the client's callback for the results of acknowledgements.
func (a *ackReporter) note(_ *kgo.Client, results kgo.ShareAckResults) {
	for _, result := range results {
		if result.Err != nil && !a.isFinished.Load() {
			a.failures.Add(1)
			output.PrintNote(a.c, "kraftgo: printed records of %s-%d may be delivered again: %v", result.Topic, result.Partition, result.Err)
		}
	}
}

// finish sends the last acknowledgements of printed records, and reports whether they were confirmed.
func (a *ackReporter) finish(ctx context.Context, member *kgo.Client) bool {
	before := a.failures.Load()
	if member.FlushAcks(ctx) != nil {
		return false
	}
	a.isFinished.Store(true)
	return a.failures.Load() == before
}
