package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// pollTimeout is how long a run with --until or --last waits for records in one poll. Compaction
// and transactions leave offsets without a record. If the last offsets before the end have no
// record, a run without this limit would wait for ever.
const pollTimeout = 3 * time.Second

const consumeHelp = `Example:

  kraftgo consume orders --from start
  kraftgo consume orders --group billing
  kraftgo consume jobs --share workers
  kraftgo consume orders --last 10
  kraftgo consume orders --from -10m --until end --format '%D %p:%o %k=%v\n'
  kraftgo consume orders --until end --key 4711 --partitioner murmur2
  kraftgo consume orders --until end --value '/"status": *"(failed|late)"/'
  kraftgo consume orders --until end --where 'status = FAILED and data.amount > 100'
  kraftgo consume orders --decode
  kraftgo consume orders --registry http://127.0.0.1:8081

Ctrl-C ends the command with exit code 0. With --group, it first commits its offsets, and leaves the group.

Only --group joins a group, and group.id in --command-config does not. With enable.auto.commit=false in that file, the
command commits nothing.

With --share, the members of the group consume the topic as a queue, and each record goes to one of them.

A record is committed or accepted when it has been written to the output. If that is a pipe, the next program must have read
it. All other records are delivered again. --share puts one record at a time into a pipe, and --group more if they are read quickly.
A program such as head reads more than it uses, so end the run with --count instead.

PLACE is start, end, offset:N, or a time: 2026-12-20, 2026-12-20T10:00:00Z, milliseconds since 1970, or -10m for ten
minutes ago and -2d for two days ago. A time without a zone is local time.

--from is the PLACE at which to begin. The default is start with --until, --last or --group, and end without them.
A group resumes from its committed offsets, and --from is only for partitions without one. The same applies to
the start offsets of a share group; without --from, its setting share.auto.offset.reset decides, which is the end by default.
An offset beyond the end of a partition means its end, and one below its start means its start, each with a warning.

--until is the PLACE at which to end: the record there is not printed. With end, or with a time in the future, the run
ends with the last record that the topic has when the command starts. A time stands for the first record of that time or
later in each partition. A message says if records with earlier times follow it.

--key, --value and --header NAME=TEXT print only the records that match all of them. A key or header must be equal to
the text, and a value must contain it. /EXPRESSION/ is a regular expression. With --partitioner, the command reads only the
partition to which clients with this HASH send the key, unless a sample of the topic contradicts it.
` + cmdline.PartitionerHelp + `

--where prints only the records whose value is JSON with certain fields. A condition is PATH present, PATH absent, or
PATH, one of = != < <= > >= contains, and a value. Join conditions with "and". A PATH is like data.items[0].price, and [*]
stands for any item. A name or value with spaces or symbols needs double quotes. Records with a schema need --decode or
--registry. 'kraftgo manual console' has the details, under "Filters by field".

With --registry or --decode, keys and values that Confluent's serializers wrote are decoded to JSON: Avro, Protobuf and
JSON Schema. The filters and --format get that text. What cannot be decoded is printed as it is. The text is made for reading.
To send it again with 'kraftgo produce --encode', add --exact.

--format is raw (the value and a line feed), json (a line that 'kraftgo produce --input json' takes), or a text with
%k key, %v value, %t topic, %p partition, %o offset, %T timestamp in ms, %D date and time, %h headers, %%, \n, \t, \r, \0 and \\.`

// ConsumeCommand returns 'kraftgo consume'.
func ConsumeCommand() *cli.Command {
	return &cli.Command{
		Name: "consume", Usage: "print records as they arrive", UsageText: "kraftgo consume TOPIC... [flags]", Description: consumeHelp,
		Flags: connection.Flags(
			&cli.StringFlag{Name: "from", Usage: "begin at `PLACE`: start, end, offset:N or a time", DefaultText: "see above"},
			&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
			&cli.StringFlag{Name: "group", Usage: "consume as a member of `GROUP`, and commit to it"},
			&cli.StringFlag{Name: "group-protocol", Value: "classic", Usage: "the `PROTOCOL` of this member: classic, or consumer (KIP-848)"},
			&cli.StringFlag{Name: "share", Usage: "consume as a member of the share group `GROUP`, and accept what is printed"},
			&cli.IntFlag{Name: "count", Usage: "end after `N` records", DefaultText: "no limit"},
			&cli.IntFlag{Name: "last", Usage: "only the last `N` records, then end", DefaultText: "all"},
			&cli.StringFlag{Name: "until", Usage: "`PLACE` at which to end: end, offset:N or a time", DefaultText: "never end"},
			&cli.StringFlag{Name: "key", Usage: "only records with this key: `TEXT` or /EXPRESSION/"},
			&cli.StringFlag{Name: "value", Usage: "only records whose value contains `TEXT`, or matches /EXPRESSION/"},
			cmdline.RepeatedFlag("header", "only records with the header `NAME=TEXT` or NAME=/EXPRESSION/"),
			cmdline.RepeatedFlag("where", "only records whose value has fields that meet `CONDITIONS`, such as 'status = FAILED'"),
			&cli.StringFlag{Name: "partitioner", Usage: "read only the partition of --key, by `HASH`: " + records.PartitionerNames},
			&cli.StringFlag{Name: "format", Value: "raw", Usage: "`FORMAT`: raw, json or a text with %k %v and more"},
			&cli.StringFlag{Name: "registry", Usage: "decode records with the schemas of the schema registry at `URL`"},
			&cli.BoolFlag{Name: "union-branches", Usage: "print a value of an Avro union with the name of its type, as Confluent's console consumer does"},
			&cli.BoolFlag{Name: "exact", Usage: "decode to a text from which 'kraftgo produce --encode' gets the same values and types"},
			&cli.BoolFlag{Name: "decode", Usage: "decode records with the cluster's own registry, or the one that --command-config or the profile names (schema.registry.url)"},
			&cli.BoolFlag{Name: "guess", Usage: "search and print binary numbers, UUIDs, MessagePack and CBOR as text, as the console does"},
			&cli.BoolFlag{Name: "regex", Usage: "topics are regular expressions, which match whole names; topics that are created later are read too"},
			&cli.StringFlag{Name: "isolation", Value: "read_uncommitted", Usage: "`LEVEL`: read_committed leaves out records of aborted transactions"}),
		Action: consume,
	}
}

// consumeRun is one run of 'kraftgo consume'.
type consumeRun struct {
	topics        []string // names; regular expressions if regex is true
	partitions    []int32
	group         string
	groupProtocol groups.GroupType
	regex         bool
	readCommitted bool // isolation level read_committed: leave out records of open and aborted transactions
	from          operate.Position
	until         *operate.Position // nil: the run goes on
	limit         int               // of records; 0: no limit
	lastCount     int               // how many of the last records to print; 0: all
	filter        records.Filter
	guesses       bool             // --guess
	survey        *fields.Survey   // of the values that the filter has got
	noteSchemas   func()           // tells the user once that --where needs --decode; nil: there is no need
	keyToFind     []byte           // read only the partition of this key; nil: all partitions
	partitioner   string           // by which the partition is chosen
	schemas       *records.Decoder // nil: records are not decoded
	sink          recordSink
	openSink      func(context.Context, *connection.Session) (recordSink, error) // opens sink when it is certain that the run can begin

	piped *pipedOutput // nil unless the run commits or accepts records, and writes to a pipe

	commits           bool // offsets to the group
	insistsOnProtocol bool // groupProtocol is from the flag; with a property, the client may fall back to classic

	usesOwnRegistry bool // schemas is set once the run is connected to the cluster

	readable   kadm.TopicsSet // partitions of the run that had a leader when it began
	leaderless []string       // the other partitions of the run, as TOPIC-PARTITION
	wantsAll   bool           // with --until, read nothing if a partition has no leader

	ends          *endOffsets // nil without --until and --last
	printed       int         // records
	lacksDecoding bool        // --where has passed over values that have a schema
	interrupted   bool        // by a signal
	progress      searchProgress
	assigned      atomic.Bool // the group has assigned partitions to this member
}

func consume(c *cli.Context) error {
	defer raiseHeapFloor()()
	if err := checkShareFlags(c); err != nil {
		return err
	}
	whyNoCommits, err := props.WhyNoCommits(c)
	if err != nil {
		return err
	}
	insistsOnProtocol := c.IsSet("group-protocol")
	if err := props.SetFlags(c); err != nil {
		return err
	}
	format, err := records.ParseFormat(c.String("format"))
	if err != nil {
		return err
	}
	topics, err := cmdline.ReadNames(c, "topic", 1, 0)
	if err != nil {
		return err
	}
	run, err := newConsumeRun(c, topics, time.Now())
	if err != nil {
		return err
	}
	run.insistsOnProtocol = insistsOnProtocol
	if run.commits && whyNoCommits != "" {
		run.commits = false
		output.PrintNote(c, "kraftgo: no offsets are committed, since %s", whyNoCommits)
	}
	if err := run.readDecodeFlags(c); err != nil {
		return err
	}
	if terminal.Is(c.App.Writer) {
		format = forTerminal(format, c.String("format") == "json")
	}
	if !slices.ContainsFunc([]string{"decode", "registry", "where"}, c.IsSet) { // --where has its own note
		format = withDecodeHint(c, format)
	}
	out := c.App.Writer
	if run.commits || c.IsSet("share") {
		defer catchBrokenPipes()()
		run.piped = newPipedOutput(c)
	}
	if run.piped != nil {
		out = run.piped
		format = run.piped.measuring(format)
	}
	run.openSink = func(context.Context, *connection.Session) (recordSink, error) {
		return newTextSink(out, format), nil
	}
	if group := c.String("share"); group != "" {
		return (&shareRun{consumeRun: run, c: c, shareGroup: group}).do()
	}
	return run.do(c)
}

// do reads the records, and passes them to the sink.
func (r *consumeRun) do(c *cli.Context) error {
	// From here on, a signal only ends ctx. The run then commits its offsets, leaves the group, and
	// returns.
	ctx, stop := signal.NotifyContext(c.Context, exit.EndSignals()...)
	defer stop()
	s, err := connection.Open(c)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := r.connectOwnRegistry(c, s); err != nil {
		return err
	}
	if err := r.checkGroupProtocol(s); err != nil {
		return err
	}
	err = r.prepare(c, s)
	if len(r.leaderless) > 0 {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: records are missing, since these partitions have no leader: %s. They can be read again when a broker with a replica is back\n", operate.FormatNames(r.leaderless))
	}
	if err != nil {
		return err
	}
	if r.group == "" { // a member warns when it gets its partitions
		r.warnOfOutsideStart(c, s, r.readable)
	}
	// A run that must end is not complete without the partitions that have no leader.
	incomplete := len(r.leaderless) > 0 && r.until != nil
	if incomplete && r.wantsAll {
		return exit.Refuse("nothing was read, since partitions have no leader")
	}
	if r.sink, err = r.openSink(ctx, s); err != nil {
		if ctx.Err() != nil {
			return nil // a signal has ended the run before its first record
		}
		return err
	}
	defer r.sink.close()
	r.noteEarlyEnd(ctx, c, s)
	if r.lastCount > 0 {
		if err := r.printLast(ctx, c, s, r.topics); err != nil {
			return err
		}
		r.interrupted = ctx.Err() != nil
	} else if r.ends == nil || r.ends.countUnfinished() > 0 {
		if err = r.pollUntilEnd(ctx, stop, c, s); err != nil {
			return err
		}
	}
	if err := r.sink.finish(); err != nil {
		return err
	}
	r.noteSurvey(c)
	fmt.Fprintln(c.App.ErrWriter, plural.Count(r.printed, "record"))
	switch {
	case r.interrupted || r.limit > 0 && r.printed == r.limit:
	case incomplete:
		return exit.Refuse("these are not all records, since partitions have no leader")
	case r.lacksDecoding:
		return errors.New("these may not be all matches: add --decode, so that --where sees the fields of values with a schema")
	}
	return nil
}

// newConsumeRun returns a run for these topics, with the records that the flags choose.
func newConsumeRun(c *cli.Context, topics []string, now time.Time) (*consumeRun, error) {
	run := &consumeRun{topics: topics, group: c.String("group"), regex: c.Bool("regex"), limit: c.Int("count")}
	if c.IsSet("count") && run.limit < 1 {
		return nil, fmt.Errorf("--count %d: want a number from 1", run.limit)
	}
	if err := run.readEndFlags(c, now); err != nil {
		return nil, err
	}
	var err error
	if c.IsSet("where") {
		run.noteSchemas = sync.OnceFunc(func() {
			run.lacksDecoding = true
			output.PrintNote(c, "note: values seem to have a schema, and --where sees their fields only with --decode")
		})
	}
	if run.filter, err = readFilter(c); err != nil {
		return nil, err
	}
	run.guesses = c.Bool("guess")
	run.survey = fields.NewSurvey(run.filter.Where)
	run.partitioner = strings.ToLower(c.String("partitioner"))
	if run.keyToFind, err = readKeyToFind(c, run.filter, len(run.topics)); err != nil {
		return nil, err
	}
	switch level := c.String("isolation"); level {
	case "read_uncommitted":
	case "read_committed":
		run.readCommitted = true
	default:
		return nil, fmt.Errorf("--isolation %s: want read_uncommitted or read_committed", level)
	}
	for _, n := range c.IntSlice("partition") {
		if n < 0 || n > 1<<31-1 {
			return nil, fmt.Errorf("--partition %d: want a number from 0", n)
		}
		run.partitions = append(run.partitions, int32(n))
	}
	if len(run.partitions) > 0 && (run.group != "" || run.regex) {
		return nil, errors.New("--partition does not go with --group or --regex")
	}
	if err := run.readGroupFlags(c); err != nil {
		return nil, err
	}
	if run.regex {
		for i, expression := range run.topics {
			run.topics[i] = "^(?:" + expression + ")$"
			if _, err := regexp.Compile(run.topics[i]); err != nil {
				return nil, fmt.Errorf("topic %s: %w", expression, err)
			}
		}
	}
	from := c.String("from")
	if from == "" {
		if from = "end"; run.group != "" || run.until != nil {
			from = "start"
		}
	}
	if run.from, err = syntax.ParsePosition(from, now); err != nil {
		return nil, fmt.Errorf("--from %w", err)
	}
	cmdline.NoteLocalTime(c, "from", from)
	return run, nil
}

// readEndFlags reads the flags --until and --last.
func (r *consumeRun) readEndFlags(c *cli.Context, now time.Time) error {
	if c.IsSet("until") {
		p, err := syntax.ParsePosition(c.String("until"), now)
		if err != nil {
			return fmt.Errorf("--until %w", err)
		}
		if p.Kind == operate.AtStart {
			return fmt.Errorf("--until %s: there is no record before the start", c.String("until"))
		}
		cmdline.NoteLocalTime(c, "until", c.String("until"))
		r.until = &p
	}
	if !c.IsSet("last") {
		return nil
	}
	switch r.lastCount = c.Int("last"); {
	case r.lastCount < 1:
		return fmt.Errorf("--last %d: want a number from 1", r.lastCount)
	case r.group != "" || r.regex || r.limit > 0:
		return errors.New("--last does not go with --group, --regex or --count")
	case r.until == nil:
		r.until = &operate.Position{Kind: operate.AtEnd}
	}
	return nil
}

// prepare checks that the topics and partitions exist, and sets r.readable and r.leaderless. With
// --until or --last it also sets r.ends.
func (r *consumeRun) prepare(c *cli.Context, s *connection.Session) error {
	details, err := r.lookUpLeaders(s)
	if err != nil {
		return err
	}
	r.readable = kadm.TopicsSet{}
	for _, detail := range details {
		if r.keyToFind != nil {
			r.narrowToKey(c, s, detail)
		}
		for _, p := range r.partitions {
			if _, ok := detail.Partitions[p]; !ok {
				return exit.Refuse("topic %s has no partition %d: it has %d", detail.Topic, p, len(detail.Partitions))
			}
		}
		for _, p := range detail.Partitions.Sorted() {
			if len(r.partitions) > 0 && !slices.Contains(r.partitions, p.Partition) {
				continue
			}
			if p.Leader < 0 {
				r.leaderless = append(r.leaderless, fmt.Sprintf("%s-%d", detail.Topic, p.Partition))
			} else {
				r.readable.Add(detail.Topic, p.Partition)
			}
		}
	}
	if r.until != nil {
		r.ends, err = findEndOffsets(s, r)
	}
	return err
}

// electionWait is how long a run waits for partitions without a leader. A single node that has lost
// power, for example, elects some of its leaders just after it is ready.
const electionWait = 2 * time.Second

// lookUpLeaders is lookUpTopics, repeated while an election may be under way.
func (r *consumeRun) lookUpLeaders(s *connection.Session) ([]kadm.TopicDetail, error) {
	lacksLeader := func(t kadm.TopicDetail) bool {
		return slices.ContainsFunc(t.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader < 0 })
	}
	ctx := s.Ctx
	for deadline := time.Now().Add(electionWait); ; {
		details, err := r.lookUpTopics(ctx, s)
		if err != nil || !slices.ContainsFunc(details, lacksLeader) || time.Now().After(deadline) || !backoff.Sleep(s.Ctx, electionWait/20) {
			return details, err
		}
		ctx = kadm.WithAuthorizedOps(s.Ctx) // the client answers no such request from its cache
	}
}

// lookUpTopics returns the topics that the run reads. With --regex, these are the topics that match
// now.
func (r *consumeRun) lookUpTopics(ctx context.Context, s *connection.Session) (out []kadm.TopicDetail, err error) {
	if !r.regex {
		for _, topic := range r.topics {
			detail, err := s.Cluster.Topic(ctx, topic)
			if err != nil {
				return nil, err
			}
			out = append(out, detail)
		}
		return out, nil
	}
	all, err := s.Admin.ListTopics(ctx)
	if err != nil {
		return nil, operate.WrapError("list topics", err)
	}
	for _, detail := range all.Sorted() {
		if slices.ContainsFunc(r.topics, func(e string) bool { return regexp.MustCompile(e).MatchString(detail.Topic) }) {
			out = append(out, detail)
		}
	}
	return out, nil
}

// options returns the client's options for consuming.
func (r *consumeRun) options(c *cli.Context, s *connection.Session) []kgo.Opt {
	out := append(r.positionOptions(c, s.Cluster), kgo.KeepControlRecords(), kgo.FetchMaxWait(500*time.Millisecond), kgo.WithHooks(&outageReporter{c: c}))
	if r.readCommitted {
		out = append(out, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if r.ends != nil {
		out = append(out, kgo.WithHooks(r.ends))
	}
	if r.regex {
		out = append(out, kgo.ConsumeRegex())
	}
	if len(r.partitions) == 0 {
		out = append(out, kgo.ConsumeTopics(r.topics...))
	} else {
		chosen := map[string]map[int32]kgo.Offset{}
		for _, topic := range r.topics {
			chosen[topic] = map[int32]kgo.Offset{}
			for _, p := range r.partitions {
				chosen[topic][p] = clientOffset(r.from)
			}
		}
		out = append(out, kgo.ConsumePartitions(chosen))
	}
	if r.group != "" {
		out = append(out, r.groupOptions(c)...)
	}
	return out
}

// pollUntilEnd prints records until the run has reached its end, or ctx ends. It then calls stop,
// which stops the handling of signals, and commits offsets if the run does that.
func (r *consumeRun) pollUntilEnd(ctx context.Context, stop func(), c *cli.Context, s *connection.Session) error {
	client, closeClient, err := r.newConsumer(c, r.group, append(s.Options, r.options(c, s)...))
	if err != nil {
		return err
	}
	defer closeClient()
	for done := false; !done; {
		fetches := r.nextFetches(ctx, client)
		if ctx.Err() != nil && fetches.NumRecords() == 0 {
			break
		}
		if err := r.checkErrors(ctx, c, fetches); err != nil {
			return err
		}
		var committable []*kgo.Record
		committable, done = r.pass(ctx, fetches)
		if !r.filter.IsEmpty() {
			r.progress.note(c, fetches.NumRecords(), r.printed)
		}
		if err := r.deliver(ctx, client, committable); err != nil {
			return err // the client commits what is marked when it leaves the group
		}
		done = done || ctx.Err() != nil
		if !done && r.ends != nil && fetches.NumRecords() == 0 {
			if done, err = r.ends.handleEmptyPoll(c, r); err != nil {
				return err
			}
		}
		client.AllowRebalance()
	}
	r.interrupted = ctx.Err() != nil
	stop() // another signal ends the process at once
	if !r.commits {
		return nil
	}
	commitCtx, cancel := context.WithTimeout(context.Background(), connection.ReachTimeout)
	defer cancel()
	return operate.WrapError("commit the offsets of group "+r.group, client.CommitMarkedOffsets(commitCtx))
}

// deliver flushes the sink, and marks for the commit those records of a poll that have reached their reader.
func (r *consumeRun) deliver(ctx context.Context, client *kgo.Client, polled []*kgo.Record) error {
	err := r.sink.flush()
	if r.piped != nil {
		polled, err = r.piped.awaitPolled(ctx, polled, err)
	} else if err != nil {
		return err
	}
	if r.commits {
		client.MarkCommitRecords(polled...)
	}
	return err
}

// nextFetches waits for records. With --until it waits no longer than pollTimeout.
func (r *consumeRun) nextFetches(ctx context.Context, client *kgo.Client) kgo.Fetches {
	if r.ends != nil {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, pollTimeout)
		defer cancel()
	}
	most := 0
	if r.limit > 0 {
		most = r.limit - r.printed
	}
	if r.piped != nil && (most == 0 || most > r.piped.offer) {
		most = r.piped.offer
	}
	return client.PollRecords(ctx, most)
}

// fatalInGroup has the errors that end the run of a group member, since the member would get them
// again if it joined again.
var fatalInGroup = []*kerr.Error{
	kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.InvalidGroupID, kerr.InconsistentGroupProtocol,
	kerr.GroupMaxSizeReached, kerr.InvalidSessionTimeout, kerr.UnsupportedVersion,
}

// checkErrors returns an error if one of the errors in fetches ends the run. An error about lost
// records does not end the run, since the client goes on with the records after them. checkErrors
// only prints this error.
func (r *consumeRun) checkErrors(ctx context.Context, c *cli.Context, fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		var lost *kgo.ErrDataLoss
		var outside *kgo.ErrGroupSession
		switch {
		case errors.As(e.Err, &outside) && !slices.ContainsFunc(fatalInGroup, func(code *kerr.Error) bool { return errors.Is(e.Err, code) }):
			fmt.Fprintln(c.App.ErrWriter, "kraftgo: this consumer is not in the group now, and tries to join it:", outside.Err)
		case errors.As(e.Err, &lost):
			fmt.Fprintln(c.App.ErrWriter, "kraftgo: records were lost:", e.Err)
		case errors.Is(e.Err, context.DeadlineExceeded) || ctx.Err() != nil:
		case e.Topic == "":
			return operate.WrapError("consume", e.Err)
		default:
			return operate.WrapError(fmt.Sprintf("consume %s-%d", e.Topic, e.Partition), e.Err)
		}
	}
	return nil
}

// pass adds the fetched records to the sink, except those that do not match the filter. It returns
// the records that may be committed once the sink is flushed. These include the ones that do not
// match. The result done says whether the run has reached its end. It is also true if ctx ends
// while a record is decoded. That record is left for the next run.
func (r *consumeRun) pass(ctx context.Context, fetches kgo.Fetches) (committable []*kgo.Record, done bool) {
	for it := fetches.RecordIter(); !it.Done(); {
		record := it.Next()
		if r.ends != nil && !r.ends.noteRecord(record) {
			continue
		}
		matches, ok := r.choose(ctx, record)
		if !ok {
			return committable, true
		}
		if r.commits {
			committable = append(committable, record)
		}
		if matches {
			r.sink.add(record)
			r.printed++
		}
		if r.piped != nil {
			r.piped.ends = append(r.piped.ends, r.piped.size)
		}
		if r.limit > 0 && r.printed == r.limit {
			done = true
			break
		}
	}
	return committable, done || (r.ends != nil && r.ends.countUnfinished() == 0)
}
