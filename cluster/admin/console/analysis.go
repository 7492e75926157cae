package console

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
)

// quickAnalysis is how long the form waits for the result, so that a small topic needs no second look.
const quickAnalysis = 2 * time.Second

func analysisURL(topic string) string { return topicURL(topic) + "/analysis" }

// analysisRun is an analysis of a topic. It runs in the background, since it may take longer than any
// request, and ends with its session at the latest.
type analysisRun struct {
	id                 string
	topic, from, until string // as in the form
	command            string
	stop               context.CancelFunc
	hasTurn            atomic.Bool
	done, total        atomic.Int64 // offsets

	ended chan struct{} // the fields below are set when it is closed
	at    time.Time
	// report is nil after an error.
	report *analysis.Report
	err    error
}

func (r *analysisRun) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// maxAnalyses is how many a session keeps. All anonymous browsers at an address share them.
const maxAnalyses = 4

// addAnalysis keeps an analysis, and stops and drops the oldest one if there are too many.
func (s *session) addAnalysis(r *analysisRun) {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if len(s.watch.analyses) == maxAnalyses {
		s.watch.analyses[0].stop()
		s.watch.analyses = slices.Delete(s.watch.analyses, 0, 1)
	}
	s.watch.analyses = append(s.watch.analyses, r)
}

// analysisOf returns the session's analysis of a topic with an id, or with "" its latest one. It may return nil.
func (s *session) analysisOf(topic, id string) *analysisRun {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	for _, r := range slices.Backward(s.watch.analyses) {
		if r.topic == topic && (id == "" || r.id == id) {
			return r
		}
	}
	return nil
}

// awaitEnd waits a little, so that the next page can show how an analysis has ended.
func (r *analysisRun) awaitEnd() {
	select {
	case <-r.ended:
	case <-time.After(quickAnalysis):
	}
}

func (r *analysisRun) url() string { return withParams("/topics/"+r.topic+"/analysis", "run", r.id) }

// beginAnalysis serves the form of the page, and its button that stops an analysis. It changes nothing
// in the cluster, so a read-only console allows it.
func beginAnalysis(v *visit) {
	topic := v.r.PathValue("topic")
	// The form stops only the analysis of its own page, and none that another browser has begun.
	if id := v.r.PostFormValue("run"); id != "" {
		if earlier := v.analysisOf(topic, id); earlier != nil {
			earlier.stop()
			earlier.awaitEnd()
		}
	}
	if v.r.PostFormValue("stop") != "" {
		redirect(v.w, v.r, withParams("/topics/"+topic+"/analysis", "run", v.r.PostFormValue("run")))
		return
	}
	ctx, stop := context.WithTimeout(v.ctx, recentLifetime)
	run := &analysisRun{id: rand.Text(), topic: topic, from: v.r.PostFormValue("from"), until: v.r.PostFormValue("until"), stop: stop, ended: make(chan struct{})}
	options, flags, err := run.options()
	run.command = v.command("topic analyze", []string{topic}, flags...)
	v.addAnalysis(run)
	core := v.sessionCore
	go func() {
		defer close(run.ended)
		defer stop()
		defer core.console.survive(&run.err)
		if run.err = err; err == nil {
			run.report, run.err = core.analyze(ctx, run, options)
		}
		run.at = time.Now()
	}()
	run.awaitEnd()
	redirect(v.w, v.r, run.url())
}

// options returns those that the form asks for, and the flags of the command that does the same.
func (r *analysisRun) options() (o analysis.Options, flags []string, err error) {
	o.Topic = r.topic
	o.Progress = func(done, total int64) {
		r.total.Store(total)
		r.done.Store(done)
	}
	read := func(name, text string) *operate.Position {
		if text = strings.TrimSpace(text); text == "" {
			return nil
		}
		p, word, parseErr := parseReadPosition(text)
		if parseErr != nil {
			err = fmt.Errorf("%s: %w", name, parseErr)
		}
		flags = append(flags, flag(name, word))
		return &p
	}
	o.From = read("from", r.from)
	o.Until = read("until", r.until)
	return o, flags, err
}

// analyze has a client of its own, since those of a session close when it is idle.
func (core *sessionCore) analyze(ctx context.Context, run *analysisRun, o analysis.Options) (*analysis.Report, error) {
	select {
	case core.console.analyses <- struct{}{}:
		run.hasTurn.Store(true)
	case <-ctx.Done():
		return nil, whyEnded(ctx)
	}
	defer core.console.analyses.release()
	client, err := kgo.NewClient(core.options...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	report, err := analysis.Analyze(ctx, client, o)
	if ctx.Err() != nil {
		return nil, whyEnded(ctx)
	}
	return report, err
}

func whyEnded(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the console ends an analysis after %.0f minutes; choose a shorter range, or use 'kraftgo topic analyze'", recentLifetime.Minutes())
	}
	return errors.New("the analysis was stopped")
}

// checkRead returns an error unless the user may read a topic now. A result may be older than the
// removal of that permission, and has keys.
func (s *session) checkRead(ctx context.Context, t kadm.TopicDetail) error {
	err := errors.New("no partition of the topic has a leader")
	for _, p := range t.Partitions.Sorted() {
		if p.Leader < 0 {
			continue
		}
		if err = s.newScanner(t, false).CheckRead(ctx, p.Partition, p.Leader); err == nil || lacksRight(err) || ctx.Err() != nil {
			break
		}
	}
	return err
}

func analysisPage(v *visit) {
	p, topic := v.newTopicPage("Analysis")
	run := v.analysisOf(topic, v.param("run"))
	f := &form{Action: analysisURL(topic), Button: "Analyze", Fields: []field{
		{Name: "from", Label: "From", Kind: "time", Example: "the most recent part", Hint: "With start, the analysis reads the whole topic."},
		{Name: "until", Label: "Until", Kind: "time", Example: "end", Hint: "From and Until take " + positionHint},
		{Name: "run", Kind: "hidden", Value: v.param("run")},
	}}
	if run != nil {
		f.Fields[0].Value, f.Fields[1].Value = run.from, run.until
	} else if v.param("run") != "" || v.r.Header.Get(refreshHeader) != "" {
		run = failedAnalysis(fmt.Sprintf("this analysis is gone: a session keeps only its last %d", maxAnalyses))
	}
	allowed := shared(func(ctx context.Context) (*analysisRun, error) {
		t, err := v.topic(ctx, topic)
		if err != nil {
			return nil, err
		}
		if run != nil && run.hasEnded() && run.err == nil && run.report.TopicID != t.ID {
			return failedAnalysis("the topic was deleted and created again since its analysis"), v.checkRead(ctx, t)
		}
		return run, v.checkRead(ctx, t)
	})
	p.Parts = []*part{{ID: "range", IsStatic: true, Title: "Range", load: with(allowed, func(context.Context, *analysisRun) (*content, error) {
		return &content{Text: "An analysis reads records with your permissions, and commits nothing. It finds hot keys, skew, large records and tiny batches.", Form: f}, nil
	})}}
	if run != nil {
		p.Parts = slices.Concat(v.analysisParts(allowed), p.Parts)
	}
	v.show(p)
}

func failedAnalysis(reason string) *analysisRun {
	r := &analysisRun{ended: make(chan struct{}), err: errors.New(reason)}
	close(r.ended)
	return r
}

// analysisParts returns the parts that show a run. The same parts exist while it is under way, since the
// script fills only those that the page has.
func (v *visit) analysisParts(allowed func(context.Context) (*analysisRun, error)) []*part {
	ofReport := func(show func(context.Context, *analysis.Report) *content) func(context.Context) (*content, error) {
		return with(allowed, func(ctx context.Context, r *analysisRun) (*content, error) {
			if !r.hasEnded() || r.err != nil || r.report.Records == 0 {
				return &content{}, nil
			}
			return show(ctx, r.report), nil
		})
	}
	return []*part{
		{ID: "figures", IsBare: true, load: with(allowed, func(_ context.Context, r *analysisRun) (*content, error) { return v.analysisSummary(r), nil })},
		{ID: "advice", Title: "Advice", load: ofReport(adviceOf)},
		{ID: "distribution", IsBare: true, load: ofReport(distributionOf)},
		{ID: "heaviest", Title: "Heaviest keys", load: ofReport(v.heaviestKeysOf)},
		{ID: "split", Title: "Some keys in several partitions", load: ofReport(v.splitKeysOf)},
	}
}

func (v *visit) analysisSummary(r *analysisRun) *content {
	if !r.hasEnded() {
		progress := fact{Label: "Analyzing", Value: "0%", Hint: "choosing the range"}
		if !r.hasTurn.Load() {
			progress.Hint = "waiting until another analysis has ended"
		}
		if done, total := r.done.Load(), r.total.Load(); done > 0 {
			progress.Value = fmt.Sprintf("%d%%", 100*done/total)
			progress.Hint = fmt.Sprintf("%s of %s", formatCount(done), counted(total, "offset"))
		}
		return &content{Facts: []fact{progress}, Form: &form{Action: analysisURL(r.topic), Button: "Stop", Fields: []field{
			{Name: "stop", Kind: "hidden", Value: "1"}, {Name: "run", Kind: "hidden", Value: r.id},
		}}}
	}
	// With an error alone, the script would take the page for one that has failed, and keep the old progress.
	if r.err != nil {
		return &content{Error: explain(v.withGrants(readGrant, nil, r.err)), Facts: []fact{{Label: "Analysis", Value: "no result"}}}
	}
	problems := r.report.Problems()
	facts := r.report.Facts()
	c := &content{Notes: problems[:min(len(problems), 5)], Command: r.command}
	c.Text = fmt.Sprintf("At %s UTC, the analysis read %s (%s).", r.at.UTC().Format(time.TimeOnly), facts[0].Value, facts[0].Detail)
	for _, f := range facts[1:] {
		shown := fact{Label: f.Label, Value: f.Value, Hint: f.Detail}
		if largest := r.report.Sizes.Largest; f.Label == analysis.LargestLabel {
			shown.URL = recordURL("record", r.topic, largest.Partition, largest.Offset)
		}
		c.Facts = append(c.Facts, shown)
	}
	return c
}

func adviceOf(_ context.Context, r *analysis.Report) *content {
	if len(r.Advice) == 0 {
		return &content{Good: analysis.NoAdvice}
	}
	c := &content{}
	for _, a := range r.Advice {
		c.Problems = append(c.Problems, operate.Problem{Severity: operate.Warning, Broker: operate.NoBroker, Text: a.Text, Next: a.Next})
	}
	return c
}

func distributionOf(_ context.Context, r *analysis.Report) *content {
	var byPartition, bySize []int64
	for _, p := range r.Partitions {
		byPartition = append(byPartition, p.Records)
	}
	for _, class := range r.Sizes.Histogram {
		bySize = append(bySize, class.Records)
	}
	return &content{Bars: []barChart{
		newBarChart("Records by partition", byPartition, func(i int) string { return "partition " + itoa(i) }),
		newBarChart("Records by size", bySize, func(i int) string { return "up to " + operate.FormatBytes(r.Sizes.Histogram[i].UpTo) }),
	}}
}

func (v *visit) heaviestKeysOf(ctx context.Context, r *analysis.Report) *content {
	d, release := v.takeDecoder(r.Topic)
	defer release()
	t := newTable("No key stands out.", "Key", "#Records", "#Share", "Partition")
	for _, k := range r.Keys.Heaviest {
		t.add(d.keyCell(ctx, k.Key), cell{Text: k.Records.Range(), number: float64(k.Records.Value)}, meter(k.Records.Value, r.Records, analysis.Percent(k.Share)), text(k.Key.PartitionList()))
	}
	return &content{Table: t}
}

func (v *visit) splitKeysOf(ctx context.Context, r *analysis.Report) *content {
	d, release := v.takeDecoder(r.Topic)
	defer release()
	t := newTable("None was found.", "Key", "Partitions")
	for _, k := range r.Keys.SplitExamples {
		t.add(d.keyCell(ctx, k), text(k.PartitionList()))
	}
	return &content{Table: t}
}

// keyCell shows a key as the Records page does, with a link to its records if a search can find them.
func (d *decoder) keyCell(ctx context.Context, k analysis.Key) cell {
	// Below the length that a report keeps, so that a cut key is shown as cut.
	const shownBytes = 120
	r, isWhole := &kgo.Record{Topic: d.topic, Key: k.Bytes}, len(k.Bytes) == k.Length
	if isWhole {
		d.decodePartAs(ctx, r, keyPart, asGuessed)
	}
	c := (*tableQuery)(nil).dataCell(r.Key, shownBytes, "mono")
	search := string(r.Key)
	switch {
	case !isText(r.Key):
		return c
	case !isWhole:
		search = "/^" + regexp.QuoteMeta(search) + "/"
	case search == "" || search[0] == '/': // these would be no search, or an expression
		search = "/^" + regexp.QuoteMeta(search) + "$/"
	}
	c.URL = withParams("/topics/"+d.topic+"/records", "key", search)
	return c
}
