package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// Caller is the client of a request.
type Caller struct {
	MayAlter          bool // the cluster
	MayDescribeQuotas bool
	MayDescribe       func(t auth.ResourceType, name string) bool
	// OnChange is called with the records of each change that the request has tried, and its result.
	OnChange func(before *metadata.Image, records []metadata.Record, result error)
}

const (
	maxRequestBytes = 4 << 20
	maxMirrors      = 64
	// The first mirror of a cluster moves its producer ids to a random place from firstOwnProducerID to
	// lastOwnProducerID. A producer that comes from the source with its id then meets none with the same.
	firstOwnProducerID = 1 << 48 // above what recoveries of the metadata add
	lastOwnProducerID  = 1 << 52 // JavaScript's numbers have 53 bits
)

// metadataError is the failure of a change of the metadata. The client gets it as an error code, and may send its
// request again.
type metadataError struct{ error }

func (e metadataError) Unwrap() error { return e.error }

var clientCall = admincall.Mirror[mirrors.Request, mirrors.Response]()

// Serve serves an [mirrors.Request] on the controller. Request and response are JSON. An error is one of the
// quorum; the response has all other refusals.
func (s *Service) Serve(ctx context.Context, request string, by Caller) (string, error) {
	var q mirrors.Request
	var response mirrors.Response
	var err error
	if len(request) <= maxRequestBytes {
		q, err = clientCall.Request.Decode(request)
	}
	switch {
	case len(request) > maxRequestBytes:
		err = fmt.Errorf("a request about a mirror has at most %d bytes", maxRequestBytes)
	case err != nil:
		err = errors.New("the request about a mirror is not valid JSON")
	case q.Action != mirrors.ActionStatus && !by.MayAlter:
		err = errors.New("this request may only ask for the status of mirrors")
	default:
		response, err = s.serve(ctx, &q, by)
	}
	if failure := (metadataError{}); errors.As(err, &failure) {
		return "", failure.error
	}
	if err != nil {
		response = mirrors.Response{Refusal: err.Error()}
	}
	return clientCall.Response.Encode(response), nil
}

func (s *Service) serve(ctx context.Context, q *mirrors.Request, by Caller) (a mirrors.Response, err error) {
	if q.Action == mirrors.ActionStatus && q.Name == "" {
		a.RiskyDefaults = s.allRiskyDefaults(by)
		if len(s.image().ConfigResources(metadata.ResourceMirror)) == 0 {
			return a, nil
		}
	}
	if !s.opts.Controller.IsActive() {
		return a, metadataError{quorum.ErrNotLeader}
	}
	s.reconcile()
	if err := s.checkNotes(s.image(), q.Name); err != nil && q.Action != mirrors.ActionStatus {
		return a, err
	}
	switch q.Action {
	case mirrors.ActionStatus:
		a.Mirrors, err = s.statuses(ctx, q.Name, by)
		return a, err
	case mirrors.ActionCreate:
		a.Plan, err = s.create(ctx, q, by)
		return a, err
	}
	w, d := s.steward(q.Name), readDefinition(s.image(), q.Name)
	if w == nil || d == nil {
		return a, s.refuseMissing(q.Name)
	}
	if q.Action == mirrors.ActionVerify {
		a.Comparisons, err = s.verify(ctx, q)
		return a, err
	}
	release, err := w.takeTurn(ctx)
	if err != nil {
		return a, errors.New("another request is changing this mirror; try again when it has ended")
	}
	defer release()
	switch q.Action {
	case mirrors.ActionCutOver, mirrors.ActionFailOver:
		a.Switch, err = w.switchTopics(ctx, q, by)
		return a, err
	case mirrors.ActionAlter:
		err = s.alter(ctx, q, by)
	case mirrors.ActionPause, mirrors.ActionResume:
		err = s.setPaused(ctx, q.Name, q.Action == mirrors.ActionPause, by)
	case mirrors.ActionDelete:
		err = s.delete(ctx, q.Name, by)
	default:
		err = fmt.Errorf("this broker does not know the action %q of mirrors: upgrade it", q.Action)
	}
	if err == nil {
		w.mu.Lock()
		w.dueAt, w.troubles = [taskCount]time.Time{}, [taskCount]trouble{}
		w.mu.Unlock()
		signal(w.woken)
		w.schemas.restart()
		s.awaitBrokers(ctx, q.Name)
	}
	return a, err
}

func (s *Service) refuseMissing(name string) error {
	if readDefinition(s.image(), name) != nil {
		return metadataError{quorum.ErrNotLeader} // the steward has just ended
	}
	return fmt.Errorf("mirror %q does not exist; 'kraftgo mirror list' shows those that do", name)
}

// commit makes a change for a client. If plan returns an error, nothing is changed.
func (s *Service) commit(ctx context.Context, by Caller, plan func(*metadata.Image) ([]metadata.Record, error)) error {
	var before *metadata.Image
	var records []metadata.Record
	var refusal error
	err := s.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if records, refusal = plan(m); refusal != nil {
			records = nil
		}
		before = m
		return records
	})
	by.OnChange(before, records, err)
	if err != nil {
		return metadataError{err}
	}
	return refusal
}

// changeDefinition is commit for a change of a mirror. edit changes the definition, and returns further records.
func (s *Service) changeDefinition(ctx context.Context, name string, by Caller, edit func(*metadata.Image, *definition) ([]metadata.Record, error)) error {
	return s.commit(ctx, by, func(m *metadata.Image) ([]metadata.Record, error) {
		d := readDefinition(m, name)
		if d == nil {
			return nil, s.refuseMissing(name)
		}
		if err := s.checkNotes(m, name); err != nil {
			return nil, err
		}
		records, err := edit(m, d)
		return append(records, d.records(m)...), err
	})
}

// awaitBrokers waits until the present metadata has taken effect on the mirrors of all brokers that answer.
func (s *Service) awaitBrokers(ctx context.Context, mirror string) {
	m, calls := s.image(), map[wire.BrokerID]*call{}
	for _, b := range m.Unfenced() {
		calls[b.Broker] = &call{Kind: callStatus, Mirror: mirror}
	}
	_, _ = s.callBrokers(ctx, m, calls) // the others are fenced soon
}

func (s *Service) statuses(ctx context.Context, only string, by Caller) ([]mirrors.Mirror, error) {
	names := s.image().ConfigResources(metadata.ResourceMirror)
	if only != "" {
		names = []string{only}
	}
	// The caller's functions are those of one request, and not for several goroutines.
	var mu sync.Mutex
	mayDescribe := by.MayDescribe
	by.MayDescribe = func(t auth.ResourceType, name string) bool {
		mu.Lock()
		defer mu.Unlock()
		return mayDescribe(t, name)
	}
	list, found := make([]mirrors.Mirror, len(names)), make([]bool, len(names))
	var running sync.WaitGroup
	for i, name := range names {
		if w := s.steward(name); w != nil {
			running.Go(func() { list[i], found[i] = w.status(ctx, by) })
		}
	}
	running.Wait()
	if i := slices.Index(found, false); i >= 0 && (only != "" || readDefinition(s.image(), names[i]) != nil) {
		return nil, s.refuseMissing(names[i])
	}
	return slices.DeleteFunc(list, func(m mirrors.Mirror) bool { return m.Name == "" }), nil
}

// create creates a mirror, and its first topics.
func (s *Service) create(ctx context.Context, q *mirrors.Request, by Caller) (*mirrors.Plan, error) {
	if q.Options == nil || q.ID == "" || len(q.ID) > maxNameBytes {
		return nil, errors.New("the request lacks its id, or the options of the mirror")
	}
	d := &definition{name: q.Name, Options: *q.Options, Request: q.ID, SkipsVendors: true}
	check := func(m *metadata.Image) error {
		switch old := readDefinition(m, q.Name); {
		case old != nil && old.Request != q.ID:
			return fmt.Errorf("mirror %s exists already; 'kraftgo mirror alter' changes it", q.Name)
		case old == nil && len(m.ConfigResources(metadata.ResourceMirror)) >= maxMirrors:
			return fmt.Errorf("a cluster has at most %d mirrors; 'kraftgo mirror delete' removes one that has ended", maxMirrors)
		}
		return d.checkRegistry(m)
	}
	err := d.check()
	if err == nil {
		err = check(s.image())
	}
	if err == nil {
		d.login, err = sealLogin(s.opts.Secrets, d.name, q.Login)
	}
	if errors.Is(err, errNoSecret) && q.DryRun { // it stores nothing, so it can say whether the login works
		d.login = toJSON(q.Login)
		if _, loginErr := s.plan(ctx, d); loginErr != nil {
			return nil, fmt.Errorf("%w. Besides, %w", loginErr, err)
		}
		return nil, fmt.Errorf("the login works at the source, but %w", err)
	}
	if err != nil {
		return nil, err
	}
	plan, err := s.plan(ctx, d)
	if err == nil {
		plan.Schemas, err = s.trySchemas(ctx, d)
	}
	if err == nil && d.Reverse && len(plan.Topics) == 0 {
		if i := slices.IndexFunc(plan.NotCarried, func(o mirrors.Omitted) bool { return o.Kind == "topic" && o.Name != "" }); i >= 0 && !q.DryRun {
			return nil, fmt.Errorf("no topic can be reversed. For %s: %s", plan.NotCarried[i].Name, plan.NotCarried[i].Reason)
		}
	}
	if err != nil || q.DryRun {
		return plan, err
	}
	d.SourceCluster = plan.SourceCluster
	if err := s.commit(ctx, by, func(m *metadata.Image) (records []metadata.Record, err error) {
		if err := check(m); err != nil || readDefinition(m, q.Name) != nil {
			return nil, err
		}
		if m.NextProducerID() < firstOwnProducerID {
			records = append(records, &metadata.ProducerIDs{Broker: wire.NoBroker, Epoch: -1, Next: firstOwnProducerID + rand.N[wire.ProducerID](lastOwnProducerID-firstOwnProducerID)})
		}
		d.login, err = sealLogin(s.opts.Secrets, d.name, q.Login) // the cluster's secret may have changed meanwhile
		return append(records, d.records(m)...), err
	}); err != nil {
		return nil, err
	}
	s.opts.Log.Info("mirror created", "mirror", d.name, "source", strings.Join(d.Servers, ","))
	// The topics exist when the response is sent, unless they take long. The steward then goes on with them.
	s.reconcile()
	if w := s.steward(d.name); w != nil {
		ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
		defer cancel()
		select {
		case w.turn <- struct{}{}:
			if d := readDefinition(s.image(), d.name); d != nil && !time.Now().Before(w.dueAt[topicsTask]) {
				_ = w.runTask(ctx, topicsTask, d) // the status has the error
			}
			<-w.turn
			s.awaitBrokers(ctx, d.name)
		case <-ctx.Done():
		}
	}
	return plan, nil
}

// alter replaces the options of a mirror, and perhaps its login. It tries new addresses and a new login first.
func (s *Service) alter(ctx context.Context, q *mirrors.Request, by Caller) error {
	edit := func(_ *metadata.Image, d *definition) (_ []metadata.Record, err error) {
		switch {
		case q.Options == nil:
			return nil, errors.New("the request lacks the options of the mirror")
		case d.Ended != "" && q.Options.Summary() != d.Options.Summary():
			return nil, fmt.Errorf("mirror %s copies nothing any more, since all its topics are writable: only its addresses and login can change. Create another mirror for further topics", d.name)
		case q.Login != nil:
			if d.login, err = sealLogin(s.opts.Secrets, d.name, q.Login); err != nil {
				return nil, err
			}
		case d.login != "" && slices.ContainsFunc(q.Options.Servers, func(address string) bool { return !slices.Contains(d.Servers, address) }):
			return nil, errors.New("the stored login is not sent to another address: give it again with --from-config")
		}
		d.Options = *q.Options
		return nil, cmp.Or(d.check(), d.checkRegistry(s.image()))
	}
	d := readDefinition(s.image(), q.Name)
	if d == nil {
		return s.refuseMissing(q.Name)
	}
	servers, registry := d.Servers, d.Registry
	if _, err := edit(nil, d); err != nil {
		return err
	}
	if q.Login != nil || !slices.Equal(servers, d.Servers) {
		src, err := s.connect(d)
		if err != nil {
			return err
		}
		defer src.client.Close()
		if _, err := src.topics(ctx, []string{}); err != nil {
			return err
		}
	}
	if q.Login != nil || registry != d.Registry {
		if _, err := s.trySchemas(ctx, d); err != nil {
			return err
		}
	}
	return s.changeDefinition(ctx, q.Name, by, edit)
}

func (s *Service) setPaused(ctx context.Context, name string, isPaused bool, by Caller) error {
	return s.changeDefinition(ctx, name, by, func(m *metadata.Image, d *definition) (records []metadata.Record, _ error) {
		if d.Ended != "" {
			return nil, fmt.Errorf("mirror %s copies nothing any more, since all its topics are writable", name)
		}
		if d.IsPaused = isPaused; isPaused {
			return nil, nil
		}
		d.Resumes++
		return thawRecords(m, readOnlyTopics(m, name)), nil
	})
}

func (s *Service) delete(ctx context.Context, name string, by Caller) error {
	return s.commit(ctx, by, func(m *metadata.Image) (records []metadata.Record, _ error) {
		if topics := readOnlyTopics(m, name); len(topics) > 0 {
			return nil, fmt.Errorf("mirror %s still has the %s %s. Keep them with 'kraftgo mirror cutover' or 'kraftgo mirror failover', or pause the mirror and delete them", name, plural.Noun(len(topics), "topic"), listed(namesOf(topics)))
		}
		for _, topic := range m.ConfigResources(metadata.ResourceMirroredTopic) {
			owner := m.Config(noteResource(topic))[control.MirrorKey]
			isLeftOver := owner == "" && control.MirrorNote(m, topic) == nil // both its mirror and its topic are deleted
			if owner == name || isLeftOver {
				records = append(records, replaceValues(m, noteResource(topic), s.lastingNote(m, topic))...)
			}
		}
		for _, note := range m.ConfigResources(metadata.ResourceMirroredAccess) {
			if strings.HasPrefix(note, name+"/") {
				records = append(records, replaceValues(m, metadata.Resource{Type: metadata.ResourceMirroredAccess, Name: note}, nil)...)
			}
		}
		return slices.Concat(records, endSchemas(m, name, nil), replaceValues(m, mirrorResource(name), nil)), nil
	})
}

// listed returns the first names of a list as text.
func listed(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

// theGroups returns the beginning of a sentence about some groups, with the verb for one or for several.
func theGroups(names []string, one, several string) string {
	return fmt.Sprintf("the %s %s %s", plural.Noun(len(names), "group"), listed(names), plural.Pick(len(names), one, several))
}

// chooseTopics returns the topics of a mirror that a request names, or all if it names none, sorted by name.
func chooseTopics(m *metadata.Image, q *mirrors.Request) (topics []topic, err error) {
	if len(q.Topics) == 0 {
		return topicsOf(m, q.Name), nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(q.Topics))) {
		t, ok := topicOf(m, q.Name, name)
		if !ok {
			return nil, fmt.Errorf("mirror %s has no topic %q; 'kraftgo mirror status' lists its topics", q.Name, name)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

// verify begins or continues a comparison of topics with their source.
func (s *Service) verify(ctx context.Context, q *mirrors.Request) (list []mirrors.Comparison, _ error) {
	m := s.image()
	topics, err := chooseTopics(m, q)
	if err != nil {
		return nil, err
	}
	statuses := s.askLeaders(ctx, m, call{Kind: callCompare, Mirror: q.Name, Comparison: q.ID}, topics)
	for _, t := range topics {
		out := mirrors.Comparison{Topic: t.Name, Differences: []mirrors.PartitionProblem{}}
		for i := range t.Partitions {
			c := comparison{IsDone: true, Failure: "its leader here is missing, or does not answer"}
			if p := statuses.of(t.Name, i); p != nil {
				c = p.Comparison
			}
			if out.Batches, out.Bytes = out.Batches+c.Batches, out.Bytes+c.Bytes; !c.IsDone {
				out.Pending++
			}
			if c.Difference+c.Failure != "" {
				out.Differences = append(out.Differences, mirrors.PartitionProblem{Partition: int32(i), IsStopped: c.Difference != "", Reason: c.Difference + c.Failure})
			}
		}
		list = append(list, out)
	}
	return list, nil
}
