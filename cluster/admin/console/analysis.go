package console

import (
	"context"
	"errors"
	"fmt"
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
	topic, from, until string // as in the form
	command            string
	stop               context.CancelFunc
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

// replaceAnalysis stops the session's analysis, and keeps another one, which may be nil.
func (s *session) replaceAnalysis(r *analysisRun) {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if s.watch.analysis != nil {
		s.watch.analysis.stop()
	}
	s.watch.analysis = r
}

// analysisOf returns the session's analysis if it is about a topic, and otherwise nil.
func (s *session) analysisOf(topic string) *analysisRun {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	if r := s.watch.analysis; r != nil && r.topic == topic {
		return r
	}
	return nil
}

// beginAnalysis serves the form of the page, and its button that stops an analysis. It changes nothing
// in the cluster, so a read-only console allows it.
func beginAnalysis(v *visit) {
	topic := v.r.PathValue("topic")
	defer redirect(v.w, v.r, analysisURL(topic))
	if v.r.PostFormValue("stop") != "" {
		v.replaceAnalysis(nil)
		return
	}
	ctx, stop := context.WithTimeout(v.ctx, recentLifetime)
	run := &analysisRun{topic: topic, from: v.r.PostFormValue("from"), until: v.r.PostFormValue("until"), stop: stop, ended: make(chan struct{})}
	options, flags, err := run.options()
	run.command = v.command("topic analyze", []string{topic}, flags...)
	v.replaceAnalysis(run)
	core := v.sessionCore
	go func() {
		defer close(run.ended)
		defer stop()
		defer core.console.survive(&run.err)
		if run.err = err; err == nil {
			run.report, run.err = core.analyze(ctx, options)
		}
		run.at = time.Now()
	}()
	select {
	case <-run.ended:
	case <-time.After(quickAnalysis):
	}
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
func (core *sessionCore) analyze(ctx context.Context, o analysis.Options) (*analysis.Report, error) {
	if !core.console.analyses.take(ctx) {
		return nil, errors.New("the console runs as many analyses as it may at a time; try again later, or use 'kraftgo topic analyze'")
	}
	defer core.console.analyses.release()
	client, err := kgo.NewClient(core.options...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	report, err := analysis.Analyze(ctx, client, o)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, fmt.Errorf("the console ends an analysis after %.0f minutes; choose a shorter range, or use 'kraftgo topic analyze'", recentLifetime.Minutes())
	}
	return report, err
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
	run := v.analysisOf(topic)
	f := &form{Action: analysisURL(topic), Button: "Analyze", Fields: []field{
		{Name: "from", Label: "From", Kind: "time", Example: "the most recent part", Hint: "With start, the analysis reads the whole topic."},
		{Name: "until", Label: "Until", Kind: "time", Example: "end", Hint: "From and Until take " + positionHint},
	}}
	if run != nil {
		f.Fields[0].Value, f.Fields[1].Value = run.from, run.until
	}
	allowed := shared(func(ctx context.Context) (*analysisRun, error) {
		t, err := v.topic(ctx, topic)
		if err != nil {
			return nil, err
		}
		if run != nil && run.hasEnded() && run.err == nil && run.report.TopicID != t.ID {
			v.replaceAnalysis(nil)
			return nil, errors.New("the topic was deleted and created again since its analysis; reload the page")
		}
		return run, v.checkRead(ctx, t)
	})
	p.Parts = []*part{{ID: "range", IsStatic: true, Title: "Range", load: with(allowed, func(context.Context, *analysisRun) (*content, error) {
		return &content{Text: "An analysis reads records with your permissions, and commits nothing. It finds hot keys, skew, large records and tiny batches.", Form: f}, nil
	})}}
	if run != nil {
		p.Parts = slices.Concat(analysisParts(allowed), p.Parts)
	}
	v.show(p)
}

// analysisParts returns the parts that show a run. The same parts exist while it is under way, since the
// script fills only those that the page has.
func analysisParts(allowed func(context.Context) (*analysisRun, error)) []*part {
	ofReport := func(show func(*analysis.Report) *content) func(context.Context) (*content, error) {
		return with(allowed, func(_ context.Context, r *analysisRun) (*content, error) {
			if !r.hasEnded() || r.err != nil || r.report.Records == 0 {
				return &content{}, nil
			}
			return show(r.report), nil
		})
	}
	return []*part{
		{ID: "figures", IsBare: true, load: with(allowed, func(_ context.Context, r *analysisRun) (*content, error) { return r.summary() })},
		{ID: "advice", Title: "Advice", load: ofReport(adviceOf)},
		{ID: "distribution", IsBare: true, load: ofReport(distributionOf)},
		{ID: "heaviest", Title: "Heaviest keys", load: ofReport(heaviestKeysOf)},
		{ID: "split", Title: "Some keys in several partitions", load: ofReport(splitKeysOf)},
	}
}

func (r *analysisRun) summary() (*content, error) {
	if !r.hasEnded() {
		progress := fact{Label: "Analyzing", Value: "0%", Hint: "choosing the range"}
		if done, total := r.done.Load(), r.total.Load(); done > 0 {
			progress.Value = fmt.Sprintf("%d%%", 100*done/total)
			progress.Hint = fmt.Sprintf("%s of %s", formatCount(done), counted(total, "offset"))
		}
		return &content{Facts: []fact{progress}, Form: &form{Action: analysisURL(r.topic), Button: "Stop", Fields: []field{{Name: "stop", Kind: "hidden", Value: "1"}}}}, nil
	}
	if r.err != nil {
		return nil, r.err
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
	return c, nil
}

func adviceOf(r *analysis.Report) *content {
	if len(r.Advice) == 0 {
		return &content{Good: analysis.NoAdvice}
	}
	c := &content{}
	for _, a := range r.Advice {
		c.Problems = append(c.Problems, operate.Problem{Severity: operate.Warning, Broker: operate.NoBroker, Text: a.Text, Next: a.Next})
	}
	return c
}

func distributionOf(r *analysis.Report) *content {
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

func heaviestKeysOf(r *analysis.Report) *content {
	t := newTable("No key stands out.", "Key", "#Records", "#Share", "Partition")
	for _, k := range r.Keys.Heaviest {
		t.add(keyCell(k.Key), cell{Text: k.Records.Range(), number: float64(k.Records.Value)}, meter(k.Records.Value, r.Records, analysis.Percent(k.Share)), text(k.Key.PartitionList()))
	}
	return &content{Table: t}
}

func splitKeysOf(r *analysis.Report) *content {
	t := newTable("None was found.", "Key", "Partitions")
	for _, k := range r.Keys.SplitExamples {
		t.add(keyCell(k), text(k.PartitionList()))
	}
	return &content{Table: t}
}

func keyCell(k analysis.Key) cell {
	// Below the length that a report keeps, so that a cut key is shown as cut.
	const shownBytes = 120
	return (*tableQuery)(nil).dataCell(k.Bytes, shownBytes, "mono")
}
