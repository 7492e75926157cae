package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// taskTimeout bounds one run of a task.
	taskTimeout = time.Minute
	// A task that has failed runs again after taskRetryPause, and no task waits longer than maxTaskPause.
	taskRetryPause = 2 * time.Second
	maxTaskPause   = 5 * time.Minute
)

// A task is one thing that a steward follows.
type task int

const (
	topicsTask task = iota
	auditsTask
	offsetsTask
	settingsTask
	accessTask
	usersTask
	groupsTask
	defaultsTask // the only one that goes on when the mirror has ended
	taskCount
)

// finding is the result of a task.
type finding struct {
	problems   []problem
	notCarried []mirrors.Omitted
	names      []string      // the groups that are followed, or the users that are missing
	pause      time.Duration // until the next run; it grows with what the task has to read
}

// problem is a fault, and the topic or group that it names, if any.
type problem struct {
	text         string
	topic, group string
}

// reconciler does the controller's work for one mirror.
type reconciler struct {
	service *Service
	name    string
	cancel  context.CancelFunc
	ctx     context.Context
	woken   chan struct{}
	schemas schemaCopy
	worker  *background.Worker
	// turn holds a token while a task or a request that changes the mirror runs. It guards the fields up to mu.
	turn    chan struct{}
	offsets offsetMemory
	dueAt   [taskCount]time.Time

	waiting     *snapshot                   // nil: no offsets wait
	hasReleased bool                        // a snapshot, in this run of the task
	started     map[groupPartition]bool     // see startNewGroups
	unawaited   map[string][]wire.Partition // see noteUnawaited
	// unawaitedWholly is what this steward adds to the stored list; see unawaitedTopics.
	unawaitedWholly []string
	groupNames      []string // see namesWithSettings

	mu         sync.Mutex
	definition *definition // for which source was made
	source     *source
	interrupt  context.CancelFunc // ends the task that has the turn; nil: none has
	findings   [taskCount]finding
	troubles   [taskCount]trouble
	ends       sourceEnds
	inherited  map[wire.TopicID]map[string]string // see rememberDefaults
}

func startReconciler(s *Service, name string) *reconciler {
	w := &reconciler{service: s, name: name, woken: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	w.ctx, w.cancel = context.WithCancel(s.ctx)
	w.worker = s.opts.Duties.Start(w.ctx, background.Mirrors, "mirror "+name)
	w.schemas.woken = make(chan struct{}, 1)
	s.running.Go(w.followSchemas)
	s.running.Go(func() {
		for w.ctx.Err() == nil {
			sleep(w.ctx, w.runDueTasks(), w.woken)
		}
		w.mu.Lock()
		last := w.source
		w.mu.Unlock()
		if last != nil {
			last.client.Close()
		}
	})
	return w
}

// sourceFor returns the client for a definition.
func (w *reconciler) sourceFor(d *definition) (*source, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.ctx.Err(); err != nil {
		return nil, err
	}
	if w.source == nil || w.definition.login != d.login || !slices.Equal(w.definition.Servers, d.Servers) || w.definition.Request != d.Request {
		s, err := w.service.connect(d)
		if err != nil {
			return nil, err
		}
		if w.source != nil {
			w.source.client.Close()
		}
		w.source, w.definition = s, d
	}
	return w.source, nil
}

// takeTurn interrupts the task that runs, and waits until none does. The caller calls release.
func (w *reconciler) takeTurn(ctx context.Context) (release func(), err error) {
	for {
		w.mu.Lock()
		if w.interrupt != nil {
			w.interrupt()
		}
		w.mu.Unlock()
		select {
		case w.turn <- struct{}{}:
			return func() { <-w.turn }, nil
		case <-time.After(minRetryPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// runDueTasks returns the time until the next task is due.
func (w *reconciler) runDueTasks() time.Duration {
	s := w.service
	if len(resealRecords(s.image(), s.opts.Secrets, w.name)) > 0 {
		ctx, cancel := context.WithTimeout(w.ctx, callTimeout)
		_ = s.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record { return resealRecords(m, s.opts.Secrets, w.name) }) // repeated until it succeeds
		cancel()
	}
	pause := taskRetryPause
	for t := range taskCount {
		select {
		case w.turn <- struct{}{}:
		case <-w.ctx.Done():
			return 0
		}
		if d := s.workingDefinition(s.image(), w.name); d != nil && !d.IsPaused && (d.Ended == "" || t == defaultsTask) {
			if !time.Now().Before(w.dueAt[t]) {
				ctx, cancel := context.WithTimeout(w.ctx, taskTimeout)
				w.setInterrupt(cancel)
				w.worker.Expect(taskTimeout)
				_ = w.runTask(ctx, t, d) // the status has the error
				w.worker.Rest()
				w.setInterrupt(nil)
				cancel()
			}
			pause = min(pause, time.Until(w.dueAt[t]))
		}
		<-w.turn
	}
	return max(pause, minRetryPause)
}

func (w *reconciler) setInterrupt(cancel context.CancelFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.interrupt = cancel
}

// runTask runs a task, and keeps its result for the status. The caller has the turn.
func (w *reconciler) runTask(ctx context.Context, t task, d *definition) error {
	var f finding
	s, err := w.sourceFor(d)
	if err == nil && (t == accessTask || t == groupsTask) {
		m := w.service.image()
		err = firstOfMirror(m, w.name, notesOfAccess.Unreadable(m))
	}
	if err == nil {
		f, err = [taskCount]func(context.Context, *definition, *source) (finding, error){
			w.followTopics, w.noteAudits, w.followOffsets, w.followSettings, w.followAccess, w.findMissingUsers, w.followGroups, w.recallDefaults,
		}[t](ctx, d, s)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case err != nil:
		if t == topicsTask && errors.As(err, new(net.Error)) {
			err = fmt.Errorf("%w. If the source is gone, 'kraftgo mirror failover %s' makes the topics writable", err, escape.Argument(w.name))
		}
		if w.troubles[t].since.IsZero() && t == topicsTask {
			w.service.opts.Log.Warn("a mirror cannot follow its source, and tries again", "mirror", w.name, "error", err)
		}
		w.troubles[t].note(err.Error())
		w.dueAt[t] = time.Now().Add(taskRetryPause)
	default:
		w.findings[t], w.troubles[t], w.dueAt[t] = f, trouble{}, time.Now().Add(min(f.pause, maxTaskPause))
	}
	return err
}

var errChanged = errors.New("the mirror was changed meanwhile")

// change commits the records that plan returns, unless the mirror has changed since d was read. If plan returns
// none for the present image, nothing is sent to the quorum.
func (w *reconciler) change(ctx context.Context, d *definition, plan func(*metadata.Image) []metadata.Record) error {
	if len(plan(w.service.image())) == 0 {
		return nil
	}
	isCurrent := true
	err := w.service.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if isCurrent = d.isCurrent(m) && w.service.checkNotes(m, w.name) == nil; !isCurrent {
			return nil
		}
		return plan(m)
	})
	if err == nil && !isCurrent {
		err = errChanged
	}
	return err
}

// noteAudits keeps in the metadata what the next leaders of partitions must know: which need an audit, which have
// diverged, and the epochs of their sources.
func (w *reconciler) noteAudits(ctx context.Context, d *definition, _ *source) (finding, error) {
	m := w.service.image()
	topics := readOnlyTopics(m, w.name)
	statuses := w.service.askLeaders(ctx, m, call{Kind: callAudits, Mirror: w.name}, topics)
	return finding{pause: time.Second + time.Duration(len(topics))*2*time.Millisecond}, w.change(ctx, d, func(m *metadata.Image) (records []metadata.Record) {
		for _, asked := range topics {
			t, ok := topicOf(m, w.name, asked.Name)
			if !ok || t.ID != asked.ID || t.isWritable() {
				continue
			}
			due := map[wire.Partition]bool{}
			for _, p := range readList[wire.Partition](t, auditKey) {
				due[p] = true
			}
			for i := range t.Partitions {
				if p := statuses.of(t.Name, i); p != nil && p.IsAuditDue {
					due[p.Partition] = true
				} else if p != nil && p.Epoch == t.Partitions[i].LeaderEpoch {
					delete(due, p.Partition)
				}
			}
			values := divergenceNotes(t, statuses)
			values[auditKey] = listText(slices.Sorted(maps.Keys(due)))
			records = append(records, setValues(m, noteResource(t.Name), values)...)
		}
		return records
	})
}

// findMissingUsers finds the users that have a password at the source, and none here.
func (w *reconciler) findMissingUsers(ctx context.Context, _ *definition, s *source) (finding, error) {
	return missingUsers(ctx, w.service.image(), s)
}

func missingUsers(ctx context.Context, m *metadata.Image, s *source) (finding, error) {
	f := finding{pause: 30 * time.Second}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	users, err := access.Users(ctx, s.cluster)
	if failure := new(net.OpError); errors.As(err, &failure) && failure.Op == "dial" {
		return f, err // the last finding stays
	}
	if err != nil { // some sources do not have the request, and the list is only a hint
		f.notCarried = []mirrors.Omitted{{Kind: "users", Reason: "the source does not list its users, so those that are missing here are not known: " + err.Error()}}
		if !isDenial(err) {
			f.pause = 5 * time.Second
		}
	}
	for _, u := range users {
		if len(m.CredentialsOf(u.Name)) == 0 {
			f.names = append(f.names, u.Name)
		}
	}
	return f, nil
}

// isMirrorable reports whether a topic of the source has records of clients.
func isMirrorable(t *sourceTopic) bool {
	return !t.isInternal && !control.InternalTopic(t.name) && !slices.Contains([]string{"__share_group_state", "__remote_log_metadata", "__cluster_metadata"}, t.name)
}
