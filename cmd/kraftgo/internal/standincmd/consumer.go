package standincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const consumerFlags = "bootstrap-server= command-config|consumer.config= command-property|consumer-property=... topic= include|whitelist= " +
	"group= from-beginning partition= offset= max-messages= timeout-ms= isolation-level= formatter= property|formatter-property=..."

// consumerCall is one call of kafka-console-consumer.
type consumerCall struct {
	arguments
	*connection.Session
	formatter  formatter
	maxRecords int // negative: no limit
	idleMillis int // negative: no limit

	fromStart, readsCommitted, commits bool

	warnings   io.Writer
	consumer   *kgo.Client
	hasStarted chan struct{} // closed when consumer is set, since its callbacks may run earlier
}

// consumeRecords is kafka-console-consumer.
func consumeRecords(c *cli.Context, a arguments) (err error) {
	call := &consumerCall{arguments: a, warnings: c.App.ErrWriter, hasStarted: make(chan struct{})}
	if err := call.readFlags(); err != nil {
		return err
	}
	if call.Session, err = connect(c, a); err != nil {
		return err
	}
	defer call.Close()
	if err := call.readProperties(); err != nil {
		return err
	}
	options, err := call.consumerOptions()
	if err != nil {
		return err
	}
	if call.consumer, err = kgo.NewClient(options...); err != nil {
		return err
	}
	close(call.hasStarted)
	defer call.consumer.CloseAllowingRebalance()
	return exit.EndOnSignal(func(c *cli.Context) error {
		printed, err := call.printRecords(c.Context, c.App.Writer)
		fmt.Fprintln(call.warnings, "Processed a total of", printed, "messages")
		if !call.commits {
			return err
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), connection.ReachTimeout)
		defer cancel()
		return errors.Join(err, operate.WrapError("commit the offsets", call.consumer.CommitMarkedOffsets(ctx)))
	})(c)
}

func (r *consumerCall) readFlags() error {
	source, err := r.oneOf("topic", "include")
	switch {
	case err != nil:
		return err
	case r.has("partition") && r.has("include"):
		return errors.New("--partition needs --topic")
	case r.has("offset") && !r.has("partition"):
		return errors.New("--offset needs --partition")
	case r.has("offset") && r.has("from-beginning"):
		return errors.New("give either --offset or --from-beginning")
	}
	var recordsErr, idleErr, formatErr error
	r.maxRecords, recordsErr = r.number("max-messages")
	r.idleMillis, idleErr = r.number("timeout-ms")
	r.formatter, formatErr = newFormatter(r.arguments)
	return cmp.Or(recordsErr, idleErr, formatErr, r.require(append(r.given("group"), source)...),
		checkInlineProperties(r.arguments, "group.id", "auto.offset.reset", "enable.auto.commit", "isolation.level"))
}

// group returns the group that the user has named, or "".
func (r *consumerCall) group() string { return cmp.Or(r.value("group"), r.Properties["group.id"]) }

// readProperties reads what both flags and client properties can say.
func (r *consumerCall) readProperties() error {
	reset := r.Properties["auto.offset.reset"]
	isolation := cmp.Or(r.value("isolation-level"), r.Properties["isolation.level"], "read_uncommitted")
	switch {
	case r.Properties["group.id"] != "" && r.Properties["group.id"] != r.group():
		return errors.New("--group and the property group.id differ; remove one")
	case r.has("partition") && r.group() != "":
		return errors.New("give either a group or --partition")
	case !slices.Contains([]string{"", "earliest", "latest"}, reset):
		return fmt.Errorf("%w auto.offset.reset %q", errUnsupported, reset)
	case r.has("from-beginning") && reset == "latest":
		return errors.New("give either --from-beginning or auto.offset.reset=latest")
	case isolation != "read_committed" && isolation != "read_uncommitted":
		return fmt.Errorf("isolation level %q: want read_committed or read_uncommitted", isolation)
	}
	r.fromStart = r.has("from-beginning") || reset == "earliest"
	r.readsCommitted = isolation == "read_committed"
	r.commits = r.group() != "" && isTrue(cmp.Or(r.Properties["enable.auto.commit"], "true"))
	return nil
}

func (r *consumerCall) consumerOptions() ([]kgo.Opt, error) {
	start := kgo.NewOffset().AtEnd()
	if r.fromStart {
		start = start.AtStart()
	}
	// The markers of transactions are kept so that the committed offset passes them, and the lag ends at 0.
	options := append(slices.Clone(r.Options), kgo.ClientID(cmp.Or(r.Properties["client.id"], "console-consumer")),
		kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start), kgo.KeepControlRecords(), kgo.FetchMaxWait(500*time.Millisecond))
	if isTrue(cmp.Or(r.Properties["allow.auto.create.topics"], "true")) {
		options = append(options, kgo.AllowAutoTopicCreation())
	}
	if r.readsCommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	switch {
	case r.has("partition"):
		partition, err := r.partitionOption()
		return append(options, partition), err
	case r.has("include"):
		options = append(options, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:"+r.value("include")+")$"))
	default:
		options = append(options, kgo.ConsumeTopics(r.value("topic")))
	}
	// The assignors are those of Java's consumer, so that both can be in one group.
	options = append(options, kgo.ConsumerGroup(cmp.Or(r.group(), fmt.Sprint("console-consumer-", rand.IntN(100000)))),
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()), kgo.BlockRebalanceOnPoll())
	if !r.commits {
		return append(options, kgo.DisableAutoCommit()), nil
	}
	return append(options, kgo.AutoCommitMarks(), kgo.AdjustFetchOffsetsFn(r.commitFirstOffsets)), nil
}

func (r *consumerCall) partitionOption() (kgo.Opt, error) {
	partition, err := strconv.ParseUint(r.value("partition"), 10, 31)
	if err != nil {
		return nil, fmt.Errorf("--partition %q: want a number from 0", r.value("partition"))
	}
	start := kgo.NewOffset().AtEnd()
	switch text := strings.ToLower(r.value("offset")); {
	case text == "earliest" || r.has("from-beginning"):
		start = start.AtStart()
	case text != "latest" && r.has("offset"):
		offset, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return nil, fmt.Errorf("--offset %q: want earliest, latest or a number from 0", text)
		}
		start = start.At(int64(offset))
	}
	return kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.value("topic"): {int32(partition): start}}), nil
}

// commitFirstOffsets commits where the group begins in the partitions for which it has no valid offset, as Java's
// consumer does. Otherwise the next call would skip what is written to an idle partition in the meantime.
func (r *consumerCall) commitFirstOffsets(ctx context.Context, assigned map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	first := map[string]map[int32]kgo.EpochOffset{}
	// After an error, the result has the partitions that are available. The consumer waits for the others.
	topics := slices.Collect(maps.Keys(assigned))
	found, _ := r.firstOffsets(ctx, topics)
	starts, _ := r.Cluster.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, topics...)
	for topic, partitions := range assigned {
		for partition, committed := range partitions {
			offset, isFound := found[topic][partition]
			if !isFound || committed.EpochOffset().Offset >= max(starts[topic][partition], 0) {
				continue
			}
			if first[topic] == nil {
				first[topic] = map[int32]kgo.EpochOffset{}
			}
			first[topic][partition] = kgo.EpochOffset{Epoch: -1, Offset: offset}
			partitions[partition] = kgo.NewOffset().At(offset)
		}
	}
	<-r.hasStarted
	r.consumer.CommitOffsetsSync(ctx, first, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		if err == nil {
			err = firstCommitError(response)
		}
		if err != nil && ctx.Err() == nil {
			r.warn(operate.WrapError("commit where the group begins", err))
		}
	})
	return assigned, nil
}

func (r *consumerCall) firstOffsets(ctx context.Context, topics []string) (operate.PartitionOffsets, error) {
	if r.fromStart {
		return r.Cluster.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, topics...)
	}
	return r.Cluster.EndOffsets(ctx, r.readsCommitted, topics...)
}

func firstCommitError(response *kmsg.OffsetCommitResponse) (err error) {
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
		}
	}
	return err
}

func (r *consumerCall) warn(err error) {
	fmt.Fprintln(r.warnings, "kraftgo:", escape.Line(err.Error()))
}

// printRecords prints until ctx ends or a limit is reached. It marks only what it has printed for the commit.
func (r *consumerCall) printRecords(ctx context.Context, out io.Writer) (printed int, err error) {
	isTerminal := terminal.Is(out)
	maxIdle := time.Duration(math.MaxInt64)
	if r.idleMillis >= 0 {
		maxIdle = time.Duration(r.idleMillis) * time.Millisecond
	}
	for lastRecord := time.Now(); printed != r.maxRecords && ctx.Err() == nil; {
		records, err := r.poll(ctx, maxIdle-time.Since(lastRecord))
		if err != nil {
			return printed, err
		}
		if len(records) == 0 && time.Since(lastRecord) >= maxIdle {
			// Kafka's tool succeeds too, and scripts search for that name.
			r.warn(errors.New("TimeoutException: no record came within --timeout-ms"))
			break
		}
		for _, record := range records {
			if !record.Attrs.IsControl() {
				if printed == r.maxRecords {
					break
				}
				if err := r.formatter.print(out, record, isTerminal); err != nil {
					return printed, err
				}
				printed++
				lastRecord = time.Now()
			}
			r.consumer.MarkCommitRecords(record)
		}
	}
	return printed, nil
}

// poll returns the next records, or none after the timeout.
func (r *consumerCall) poll(ctx context.Context, timeout time.Duration) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r.consumer.AllowRebalance()
	fetches := r.consumer.PollRecords(ctx, 500)
	for _, failure := range fetches.Errors() {
		switch {
		case errors.Is(failure.Err, ctx.Err()):
		case isRecoverable(failure.Err):
			r.warn(failure.Err)
		default:
			return nil, operate.WrapError(strings.TrimSpace("consume "+failure.Topic), failure.Err)
		}
	}
	return fetches.Records(), nil
}

// isRecoverable reports whether the consumer gets over an error by itself, as after the restart of a broker.
func isRecoverable(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable || code == kerr.UnknownMemberID || code == kerr.IllegalGeneration
	}
	return errors.As(err, new(*kgo.ErrGroupSession)) || errors.As(err, new(*kgo.ErrDataLoss))
}
