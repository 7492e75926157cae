package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const produceHelp = `Example:

  kraftgo produce orders < events.jsonl
  echo 'k1:hello' | kraftgo produce orders --key-separator :
  echo 'k1:-' | kraftgo produce customers --key-separator : --null-value -
  kraftgo produce images --input whole --key logo --file logo.png
  kraftgo produce logs --file app.log --progress-file app.progress
  kraftgo consume orders --from start --until end --format json | kraftgo produce copy --input json
  kraftgo produce orders --input csv --key-column id --json-column amount < orders.csv
  echo '{"id": 7, "state": "paid"}' | kraftgo produce orders --encode
  echo expired | kraftgo produce schedule.orders --key order-7 --timer-id timeout --deliver-after 30m
  kraftgo produce schedule.orders --key order-7 --timer-id timeout --cancel

Each line of the input is a record, without the line feed. With --key-separator, empty lines are left out. A line with
--null-value is a tombstone even if it ends with CR, and is refused if it has blanks around that text.

With --input json, each line is an object with
key, value (a string, null, or other JSON, which is sent as its text), keyBase64, valueBase64 (for bytes that
are not text), headers ([{"key":"k","value":"v"}]), partition and timestamp (ms or RFC 3339). With --input csv, the
first row names the columns, and each further row becomes a JSON object with these fields. Empty rows are left out. If
the names have blanks after all separators, blanks around fields are left out too. A first column without a name is column1.

With --input whole, all of the input is the value of one record, byte for byte. It must fit into the topic's max.message.bytes,
after --compression. 'kraftgo consume --format %v' writes the same bytes.

A key chooses the partition by its hash, unless --partition or a JSON line names one. The command samples the topic, and follows
the hash of the keys there. If they fit no known hash, it refuses tombstones. It takes murmur2 if the topic has no keys, or may
not be read. --partitioner HASH overrides all that. The values of HASH, and the clients that use them:

` + records.PartitionerClients + `

With --encode, each value is JSON as 'kraftgo consume --decode' prints it. It is sent as Avro, Protobuf or JSON with the id of
its schema, as Confluent's serializers do it. The schema is the latest version of the subject TOPIC-value. --subject,
--schema-version and --message choose another one, and imply --encode. --encode-key and its flags do the same for keys.
Only the text of 'kraftgo consume --decode --exact' keeps all values and types. A message that it names wins over --message.
Fields of CSV get the types of the schema. A field stays text if the schema allows that. Otherwise it is read as a number,
true, false or other JSON, and as null if it is empty.

A schedule topic delivers its records to its target when they are due: see 'kraftgo manual scheduling'. --deliver-at takes a
date, a time, or milliseconds since 1970. A record replaces the pending one with its key and --timer-id. --cancel removes that
one, and succeeds even if there is none. With --key it reads no input. With --key-separator or --input, each line cancels the
timer of its key.

--progress-file stores, as a number, how many records from the start of the input were acknowledged. After a
failure, run the same command with the same input again: it skips that many. It sends all later records again,
even those that the broker has stored already.

After Ctrl-C, the command ends when all records that it has read are acknowledged. The exit code is 0 then, or
130 if the input is a file that was not read to its end.

With --transactional-id, all records are in one transaction. It is committed when the input has ended. If a record
fails, a line is wrong or the command is interrupted, it is aborted: 'kraftgo consume --isolation read_committed' and
all consumers with isolation.level=read_committed then get none of the records. Run the command again with the whole
input. While the transaction is open, these consumers also wait for what others write to the same partitions.`

// interruptAckTimeout is how long a run waits for the next acknowledgement after a signal. A
// healthy broker answers sooner. If a user presses Ctrl-C because no broker answers, the command
// must not go on for as long as --timeout says.
const interruptAckTimeout = 2 * time.Second

// ProduceCommand returns 'kraftgo produce'.
func ProduceCommand() *cli.Command {
	return &cli.Command{
		Name: "produce", Usage: "send lines of the standard input, or of a file, as records",
		UsageText: "kraftgo produce TOPIC [flags] < FILE", Description: produceHelp,
		Flags: connection.Flags(encodeFlags(
			&cli.StringFlag{Name: "file", Usage: "read `FILE` instead of the standard input"},
			&cli.StringFlag{Name: "input", Value: "raw", Usage: "the input `FORMAT`: raw, json, csv, or whole for all of it as one record"},
			&cli.StringFlag{Name: "separator", Usage: "the `CHARACTER` between the fields of CSV, or tab", DefaultText: "comma, semicolon, tab or |, as the first rows show"},
			&cli.StringFlag{Name: "key-column", Usage: "the column `NAME` of CSV has the keys"},
			cmdline.RepeatedFlag("json-column", "the column `NAME` of CSV has JSON, such as numbers, and not text"),
			&cli.StringFlag{Name: "key", Usage: "the `KEY` of records that have none of their own"},
			&cli.StringFlag{Name: "key-separator", Usage: "a raw line is key, `TEXT`, value"},
			&cli.StringFlag{Name: "null-value", Usage: "a raw value that is `TEXT` is sent as null (a tombstone); a field of CSV becomes null in the object"},
			&cli.BoolFlag{Name: "crlf", Usage: "remove the CR from the end of raw lines, which programs for Windows write"},
			cmdline.RepeatedFlag("header", "add a header, `KEY=VALUE`, to every record"),
			&cli.StringFlag{Name: "deliver-at", Usage: "a schedule topic delivers the records at `TIME`"},
			&cli.StringFlag{Name: "deliver-after", Usage: "a schedule topic delivers the records after a `DURATION`, such as 30m or 7d"},
			&cli.StringFlag{Name: "timer-id", Usage: "the `ID` by which a later record with the same key replaces or cancels the timer"},
			&cli.BoolFlag{Name: "cancel", Usage: "cancel the timer with the key and --timer-id, and deliver nothing"},
			&cli.IntFlag{Name: "partition", Usage: "send to partition `N`", DefaultText: "by the key"},
			cmdline.PartitionerFlag(),
			&cli.StringFlag{Name: "acks", Value: "all", Usage: "which `REPLICAS` must acknowledge a record: all (the in-sync replicas), 1 (the leader) or 0 (none)"},
			&cli.StringFlag{Name: "compression", Value: "none", Usage: "`CODEC`: none, gzip, snappy, lz4 or zstd"},
			&cli.Float64Flag{Name: "rate", Usage: "at most `N` records per second", DefaultText: "no limit"},
			&cli.IntFlag{Name: "max-line-bytes", Value: 1 << 20, Usage: "refuse lines longer than `N` bytes"},
			&cli.DurationFlag{Name: "timeout", Value: 30 * time.Second, Usage: "give up when nothing is acknowledged for this `TIME`"},
			&cli.StringFlag{Name: "progress-file", Usage: "store in `FILE` how many records were acknowledged, and skip as many as it says"},
			&cli.StringFlag{Name: "transactional-id", Usage: "send all records in one transaction, with this transactional `ID`; another producer with the same id is fenced"},
			&cli.DurationFlag{Name: "transaction-timeout", Value: 15 * time.Minute, Usage: "the cluster aborts the transaction if it is open for longer than `TIME`"})...),
		Action: produce,
	}
}

// produceRun is one run of 'kraftgo produce'. One goroutine, the feeder, reads records and passes
// them to the client. For each record that was acknowledged or has failed, the client calls a
// callback, which counts the record. The goroutine of the command waits for the feeder and for the
// callbacks.
type produceRun struct {
	topic    string
	reader   *input
	client   *kgo.Client
	limit    *producing.Limit
	placer   *analysis.KeyPlacer // nil: the flags choose the hash or the partition
	progress *progressFile       // nil: none
	skip     int64               // records at the start of the input that were acknowledged before this run
	rate     float64             // records a second; 0: no limit
	timeout  time.Duration       // how long to wait for the next acknowledgement
	acks     string
	started  time.Time
	// transaction has all records of the run. If it is nil, there is no transaction, and each
	// record is valid as soon as it is acknowledged.
	transaction *transaction

	refusals      refusalWatcher
	acked         ackCounter
	inputRead     atomic.Bool  // the input was read to its end
	sent          atomic.Int64 // records that were passed to the client
	completed     atomic.Int64 // records that were acknowledged or failed
	bytes         atomic.Int64 // of the keys and values of acknowledged records
	lastCompleted atomic.Int64 // when the last record was completed, in Unix nanoseconds
	longestPause  atomic.Int64 // longest time between two completed records while records were under way, in nanoseconds

	// rateStart is an earlier record, or the first one of the run. For --rate, the feeder computes
	// from it when each later record is due. Only the feeder uses rateStart.
	rateStart struct {
		dueTime time.Time // when the record was due
		number  int64     // of the record; the first record of the run has 0
	}

	underWay sync.WaitGroup // records passed to the client whose callback has not run
	failure  chan error     // receives the error of the first record that fails
	failOnce sync.Once
	stop     chan struct{} // closed when the feeder is to send no more records
	sendMu   sync.Mutex    // held by the feeder while it sends a record, and by flush while it closes stop
}

func produce(c *cli.Context) error {
	defer raiseHeapFloor()()
	topics, err := cmdline.ReadNames(c, "topic", 1, 1)
	if err != nil {
		return err
	}
	if err := props.SetFlags(c); err != nil {
		return err
	}
	reader, closeInput, err := newInput(c)
	if err != nil {
		return err
	}
	defer closeInput()
	options, err := produceOptions(c, reader)
	if err != nil {
		return err
	}
	run := &produceRun{
		topic: topics[0], reader: reader, rate: c.Float64("rate"), timeout: c.Duration("timeout"), acks: c.String("acks"),
		failure: make(chan error, 1), stop: make(chan struct{}),
	}
	if run.transaction, err = newTransaction(c); err != nil {
		return err
	}
	if run.transaction != nil {
		options = append(options, run.transaction.options()...)
	}
	if err := run.connect(c, options); err != nil {
		return err
	}
	defer run.client.Close()
	if run.transaction != nil {
		if err := run.beginTransaction(c); err != nil {
			return err
		}
	}
	if name := c.String("progress-file"); name != "" {
		if run.progress, run.skip, err = openProgressFile(name); err != nil {
			return err
		}
		if run.skip > 0 {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: passing over %s that %s says %s acknowledged\n", plural.Count(run.skip, "record"), name, plural.Pick(run.skip, "was", "were"))
		}
	}
	run.started = time.Now()
	run.lastCompleted.Store(run.started.UnixNano())
	interrupted, err := run.sendInput(c)
	err = run.refusals.withCulprit(err)
	if run.transaction != nil {
		err = run.endTransaction(c, interrupted, err)
	}
	if run.progress != nil {
		err = errors.Join(err, run.progress.close())
	}
	run.printSummary(c.App.ErrWriter, interrupted)
	if err == nil && interrupted && reader.isFile && !run.inputRead.Load() {
		return exit.Interrupted(errors.New("the input was not read to its end"))
	}
	return err
}

// connect creates the client that produces, and gives the reader its schemas. It is an error if the
// topic or the partition does not exist.
func (p *produceRun) connect(c *cli.Context, options []kgo.Opt) error {
	connection.NoteDefaultProfile(c)
	s, err := connection.Open(c)
	if err != nil {
		return err
	}
	defer s.Close()
	topic, partition := p.topic, p.reader.Partition
	detail, err := s.Cluster.Topic(s.Ctx, topic)
	if err != nil {
		return err
	}
	if _, ok := detail.Partitions[partition]; partition != records.AnyPartition && !ok {
		return exit.Refuse("topic %s has no partition %d: it has %d", topic, partition, len(detail.Partitions))
	}
	if err := checkScheduleTopic(c, s, topic); err != nil {
		return err
	}
	options = append(options, kgo.DefaultProduceTopicAlways(), kgo.DefaultProduceTopic(topic))
	p.limit = producing.FindLimit(s.Ctx, s.Client, topic)
	if p.reader.Whole && p.acks != "0" { // with acks=0, the broker's refusal would go unnoticed
		p.limit.LeaveToBroker()
	}
	if p.acks != "0" { // without acknowledgements there are no responses
		options = append(options, producing.WatchResponses(s.Client, p.refusals.noteResponse, p.limit.NoteResponse)...)
	}
	options = append(options, p.limit.Option())
	if p.reader.Encoder, err = newRecordEncoder(c, s, topic); err != nil {
		return err
	}
	partitioner := p.reader.Partitioner
	if partitioner == nil && partition == records.AnyPartition && p.reader.mayHaveKeys {
		p.placer = &analysis.KeyPlacer{Ctx: c.Context, Topic: topic, Preferred: props.Hash(s.Properties), Note: p.reader.Note}
		partitioner = p.placer.Partition
	}
	// For records without keys, the library's own partitioner also avoids slow brokers.
	if partitioner != nil || partition != records.AnyPartition {
		options = append(options, kgo.RecordPartitioner(partitioner))
	}
	p.client, err = kgo.NewClient(append(s.Options, options...)...)
	if p.placer != nil {
		p.placer.Client = p.client
	}
	return err
}

// sendInput starts the feeder. It waits until the input ends, a record fails or a signal comes, and
// then until all records under way are completed. It returns an error earlier if no record is
// acknowledged for too long. The result interrupted is true if a signal came.
func (p *produceRun) sendInput(c *cli.Context) (interrupted bool, err error) {
	signals, stop := signal.NotifyContext(c.Context, exit.EndSignals()...)
	defer stop()
	ctx, cancel := context.WithCancel(c.Context)
	defer cancel()
	fed := make(chan error, 1)
	go func() { fed <- p.sendRecords(ctx) }()
	statusLine := newProgressLine(c)
	defer statusLine.clear()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	var flushed chan error
	flush := func() { flushed = make(chan error, 1); go func() { flushed <- p.flush(ctx) }() }
	ended, interrupt := fed, signals.Done()
	ackTimeout, since := p.timeout, p.started
	stallReason, reasonRequested := make(chan string, 1), false
	for {
		select {
		case inputErr := <-ended:
			// The feeder also ends after a record has failed, and err has the reason then.
			ended, err = nil, errors.Join(err, inputErr)
			if flushed == nil {
				flush()
			}
		case <-interrupt:
			interrupt, interrupted, ackTimeout = nil, true, min(ackTimeout, interruptAckTimeout)
			since = time.Now()
			stop() // a second signal ends the process at once
			if flushed == nil {
				flush()
			}
		case failure := <-p.failure:
			err = errors.Join(err, p.refusal(failure))
			if flushed == nil {
				flush()
			}
		case failure := <-flushed:
			select {
			case failure = <-p.failure:
				failure = p.refusal(failure)
			default:
			}
			return interrupted, errors.Join(err, failure)
		case why := <-stallReason:
			if why != "" {
				statusLine.clear()
				fmt.Fprintf(c.App.ErrWriter, "kraftgo: nothing is acknowledged: %s. Still waiting\n", why)
			}
		case now := <-tick.C:
			statusLine.print(p)
			if p.isStalled(now, since, ackTimeout) {
				return interrupted, errors.Join(err, p.stallError(ctx, c, ackTimeout))
			}
			if !reasonRequested && p.isStalled(now, since, explainAfter) {
				reasonRequested = true
				go func() { stallReason <- p.explainStall(ctx, c) }() // ends with ctx
			}
		}
	}
}

// refusal returns the error for records that a broker has refused. If the broker's reason for
// INVALID_RECORD is not known, refusal names the usual one.
func (p *produceRun) refusal(failure error) error {
	if err := p.transaction.refusal(failure); err != nil {
		return err
	}
	if errors.Is(failure, kerr.InvalidRecord) {
		mirror, err := mirrors.OfTopic(context.Background(), operate.NewClient(p.client), p.topic)
		if mirror != "" {
			return exit.Refuse("produce to %s: it is a read-only copy that mirror %s keeps. Write to its source, or make it writable with 'kraftgo mirror cutover %s'",
				p.topic, mirror, escape.Argument(mirror))
		}
		if reason := p.refusals.explain(failure); reason != nil {
			if p.reader.Encoder == nil && p.refusals.lacksSchemaID() {
				return exit.Refuse("produce to %s: %w; --encode and --encode-key do that for JSON", p.topic, reason)
			}
			return exit.Refuse("produce to %s: %w", p.topic, reason)
		}
		other := ""
		if rights.IsMissing(err) {
			other = ". A topic that a mirror copies refuses all records"
		}
		return exit.Refuse("produce to %s: %w If the topic is compacted (cleanup.policy=compact), each record needs a key: see --key and --key-separator%s", p.topic, failure, other)
	}
	return exit.Refuse("produce to %s: %w", p.topic, p.refusals.withDenial(failure))
}

// stallError returns the error of a run in which nothing was acknowledged for ackTimeout.
func (p *produceRun) stallError(ctx context.Context, c *cli.Context, ackTimeout time.Duration) error {
	unacknowledged := p.sent.Load() - p.completed.Load()
	why := p.explainStall(ctx, c)
	if why != "" {
		why = ": " + why
	}
	return exit.Refuse("produce to %s: nothing was acknowledged for %s; %s %s not acknowledged%s",
		p.topic, ackTimeout, plural.Count(unacknowledged, "record"), plural.Pick(unacknowledged, "is", "are"), why)
}

// explainStall returns why the cluster acknowledges no records of this run, or "" if the reason is
// not known.
func (p *produceRun) explainStall(ctx context.Context, c *cli.Context) string {
	return explainStall(ctx, c, p.topic, p.reader.Partition, p.acks == "all" || p.acks == "-1", p.transaction != nil)
}

// flush stops the feeder, and waits until all records that it has sent are completed.
func (p *produceRun) flush(ctx context.Context) error {
	p.sendMu.Lock()
	select {
	case <-p.stop:
	default:
		close(p.stop)
	}
	p.sendMu.Unlock()
	err := p.client.Flush(ctx)
	if err == nil {
		// Flush does not wait for records that the client has refused before they were in its
		// buffer. Their callbacks may run after Flush has returned.
		p.underWay.Wait()
	}
	return err
}

// isStalled reports whether records are under way and none was completed for longer than
// ackTimeout. The parameter since is the start of the run or, after a signal, the time of the
// signal. Only the time after that counts.
func (p *produceRun) isStalled(now, since time.Time, ackTimeout time.Duration) bool {
	return p.sent.Load() > p.completed.Load() && now.Sub(time.Unix(0, p.lastCompleted.Load())) > ackTimeout && now.Sub(since) > ackTimeout
}

// sendRecords is the feeder: it reads records and sends them until the input ends.
func (p *produceRun) sendRecords(ctx context.Context) error {
	if err := p.reader.Skip(p.skip); err != nil {
		return err
	}
	p.rateStart.dueTime = time.Now()
	for number := int64(0); ; number++ {
		if !p.waitForRate(number) {
			return nil
		}
		record, err := p.reader.Next()
		if errors.Is(err, io.EOF) {
			p.inputRead.Store(true)
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the input: %w", err)
		}
		if p.reader.isCancel { // like a tombstone, it does nothing in a wrong partition, so the placer must be sure
			record.Value = nil
		}
		if err := p.placer.Check(record); err != nil {
			return exit.Refuse("line %d: %w", p.reader.Line(), err)
		}
		if !p.send(ctx, record, number) {
			return nil
		}
	}
}

// waitForRate waits until the record with this number may be sent. It returns false if the feeder
// is to stop.
//
// After a short delay, the records that follow are sent faster, to keep the mean rate. After a
// delay of more than a second, the records that follow are sent at the normal rate. Otherwise all
// records that have waited for a slow input or broker would be sent at once.
func (p *produceRun) waitForRate(number int64) bool {
	if p.rate == 0 {
		return true
	}
	due := p.rateStart.dueTime.Add(time.Duration(float64(number-p.rateStart.number) / p.rate * float64(time.Second)))
	untilDue := time.Until(due)
	if untilDue < -time.Second {
		p.rateStart.dueTime, p.rateStart.number = time.Now(), number
	}
	if untilDue <= 0 {
		return true
	}
	wait := time.NewTimer(untilDue)
	defer wait.Stop()
	select {
	case <-wait.C:
		return true
	case <-p.stop:
		return false
	}
}

// send passes a record to the client. It blocks while the client's buffer is full. It returns false
// if the feeder is to stop.
func (p *produceRun) send(ctx context.Context, record *kgo.Record, number int64) bool {
	p.sendMu.Lock()
	defer p.sendMu.Unlock()
	select {
	case <-p.stop:
		return false
	default:
	}
	if p.sent.Load() == p.completed.Load() {
		p.lastCompleted.Store(time.Now().UnixNano()) // the time without records under way does not count as a pause
	}
	p.sent.Add(1)
	p.underWay.Add(1)
	size, line := int64(len(record.Key)+len(record.Value)), p.reader.Line()
	p.client.Produce(ctx, record, func(_ *kgo.Record, err error) {
		defer p.underWay.Done()
		now := time.Now().UnixNano()
		if pause := now - p.lastCompleted.Swap(now); pause > p.longestPause.Load() {
			p.longestPause.Store(pause) // callbacks run one at a time
		}
		p.completed.Add(1)
		if err != nil {
			p.refusals.noteFailure(record, err, "line %d of the input", line)
			p.failOnce.Do(func() { p.failure <- p.limit.Explain(p.reader.nameRecord(line), record, err) })
			return
		}
		p.bytes.Add(size)
		prefix := p.acked.add(number)
		if p.progress != nil {
			p.progress.requestWrite(p.skip + prefix)
		}
	})
	return true
}

// printSummary prints how many records were read and acknowledged.
func (p *produceRun) printSummary(w io.Writer, interrupted bool) {
	_, total := p.acked.counts()
	seconds := time.Since(p.started).Seconds()
	if interrupted {
		fmt.Fprint(w, "interrupted: ")
	}
	outcome := "acknowledged"
	if p.acks == "0" {
		outcome = "sent, with no acknowledgement asked for"
	}
	if p.transaction != nil {
		outcome = p.transaction.outcome
	}
	fmt.Fprintf(w, "%s read, %d %s (%s) in %.2f s, %.0f records/s",
		plural.Count(p.sent.Load(), "record"), total, outcome, plural.Count(p.bytes.Load(), "byte"), seconds, float64(total)/max(seconds, 1e-9))
	// A long pause means that a leader changed, or was slow.
	if pause := time.Duration(p.longestPause.Load()); pause >= 100*time.Millisecond {
		fmt.Fprintf(w, ", longest pause %.2f s", pause.Seconds())
	}
	fmt.Fprintln(w)
}
