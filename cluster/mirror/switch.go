package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	defaultQuiet = 2 * time.Second
	maxQuiet     = 15 * time.Second
)

// attempt is one attempt at a cut-over or failover. Its methods that return a bool report whether it goes on.
type attempt struct {
	*reconciler
	ctx        context.Context
	request    *mirrors.Request
	by         Caller
	definition *definition
	topics     []topic // that are to become writable, sorted by name
	result     mirrors.Switch
	expired    []mirrors.Omitted // see checkStarts
	ownGroups  []mirrors.Omitted
	repeated   []mirrors.Omitted // see findRepeatedRecords
	inUse      int               // how many of the refusals are from refuseInUse
	err        error

	hasRefusedDefaults bool // so they need no warning
}

// switchTopics serves a request for a cut-over or failover. The caller has the turn.
func (w *reconciler) switchTopics(ctx context.Context, q *mirrors.Request, by Caller) (*mirrors.Switch, error) {
	a := &attempt{reconciler: w, ctx: ctx, request: q, by: by, definition: readDefinition(w.service.image(), w.name)}
	a.result = mirrors.Switch{Refusals: []string{}, Waiting: []string{}, Topics: []mirrors.Topic{}, Groups: []string{}}
	if a.definition == nil {
		return nil, w.service.refuseMissing(w.name)
	}
	if q.Quiet < 0 || q.Quiet > maxQuiet {
		return nil, fmt.Errorf("the quiet time is %s: want at most %s", q.Quiet, maxQuiet)
	}
	isDone := a.chooseTopics() && len(a.topics) == 0 && (len(q.Topics) > 0 || a.definition.Ended != "")
	if !isDone && a.err == nil && q.Action == mirrors.ActionCutOver {
		isDone = a.cutOver()
	} else if !isDone && a.err == nil {
		isDone = a.failOver()
	}
	m := w.service.image()
	a.warnOfRiskyDefaults(m)
	a.result.IsInUse = a.inUse > 0 && a.inUse == len(a.result.Refusals)
	if isDone {
		w.service.awaitBrokers(ctx, w.name)
		topics, _ := chooseTopics(m, q) // one that was deleted just now needs no report
		for _, t := range topics {
			a.result.Topics = append(a.result.Topics, describeTopic(t, leaderStatuses{}, nil))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a.result.NotCarried, a.result.MissingUsers = w.omittedLocked(m, by)
	a.result.NotCarried = append(a.result.NotCarried, slices.Concat(a.expired, a.ownGroups, a.repeated)...)
	return &a.result, a.err
}

func (a *attempt) chooseTopics() bool {
	a.request.Topics = withPartners(a.service.image(), a.name, a.request.Topics)
	a.topics, a.err = chooseTopics(a.service.image(), a.request)
	a.topics = slices.DeleteFunc(a.topics, topic.isWritable)
	return a.err == nil
}

func (a *attempt) refuse(texts ...string) bool {
	a.result.Refusals = append(a.result.Refusals, texts...)
	return len(a.result.Refusals) == 0
}

func (a *attempt) wait(format string, args ...any) bool {
	a.result.Waiting = append(a.result.Waiting, fmt.Sprintf(format, args...))
	return false
}

// refuseInUse is refuse for what ends when the clients of the source stop.
func (a *attempt) refuseInUse(texts ...string) bool {
	a.inUse += len(texts)
	return a.refuse(texts...)
}

// isQuiet refuses unless a sample shows the source as an earlier one does, and without clients at work.
func (a *attempt) isQuiet(s, before *sample) bool {
	a.refuseInUse(s.uses(before)...)
	return a.refuse(s.refusals(a.topics)...)
}

func (a *attempt) warn(format string, args ...any) {
	a.result.Warnings = append(a.result.Warnings, fmt.Sprintf(format, args...))
}

// check is for the error of a request to the source, or to a broker here. Most such errors pass.
func (a *attempt) check(err error) bool {
	switch {
	case err == nil:
		return true
	case isDenial(err) || isLoginRefusal(err):
		return a.refuse(err.Error())
	}
	return a.wait("%v", err)
}

// cutOver makes the topics writable if the source is quiet, and nothing is missing.
func (a *attempt) cutOver() bool {
	d := a.definition
	if d.IsPaused {
		return a.refuse("the mirror is paused: run 'kraftgo mirror resume' first")
	}
	for _, t := range a.topics {
		if t.note[switchKey] == aborting {
			return a.refuse(fmt.Sprintf("the failover of %s has begun: complete it with 'kraftgo mirror failover'", t.Name))
		}
	}
	src, err := a.sourceFor(d)
	if err != nil {
		return a.refuse(err.Error())
	}
	if !a.request.DryRun && !a.thaw(a.ctx) || !a.follow(topicsTask) || !a.chooseTopics() {
		return false
	}
	if len(topicsOf(a.service.image(), a.name)) == 0 {
		return a.refuse("the mirror has no topics: 'kraftgo mirror status' shows which it chooses, and 'kraftgo mirror alter' with --topics changes that")
	}
	if _, err := a.committedHere(a.ctx, namesOf(a.topics)); !a.check(err) { // the source is asked for these groups too
		return false
	}
	schedules, err := src.settingsOfSchedules(a.ctx, namesOf(a.topics)) // before the quiet time, which must follow their pause
	if !a.check(err) {
		return false
	}
	quiet := cmp.Or(a.request.Quiet, defaultQuiet)
	if len(schedules) > 0 {
		quiet = max(quiet, minScheduleQuiet)
	}
	first, err := src.sample(a.ctx, d, a.topics, &a.offsets)
	quietUntil := time.Now().Add(quiet)
	if !a.check(err) || !a.follow(auditsTask, settingsTask, accessTask, usersTask) {
		return false
	}
	if a.groupNames = first.namesWithSettings(); !a.follow(groupsTask) {
		return false
	}
	a.refuseRiskyDefaults() // the attempt goes on, so that a dry run also names the clients
	a.refuseDelivering(schedules)
	sleep(a.ctx, time.Until(quietUntil), nil)
	last, err := src.sample(a.ctx, d, a.topics, &a.offsets)
	if !a.check(err) {
		return false
	}
	readers, err := src.readers(a.ctx, &last.sourceGroups, a.topics)
	if a.isQuiet(&last, &first); len(readers) > 0 {
		a.refuseInUse(fmt.Sprintf("%s members at the source: stop %s consumers", theGroups(readers, "still has", "still have"), plural.Pick(len(readers), "its", "their")))
	}
	if !a.refuse() || !a.check(err) || !a.isComplete(callConfirm, &last) || !a.hasAllSchemas(&last) {
		return false
	}
	a.findRepeatedRecords(&last)
	a.warnOfLostRights()
	a.warnOfPausedSchedules()
	// A dry run copies the offsets too, as the mirror does all the time. Only that shows which groups refuse them.
	// But other topics may lack the results of these groups, and may yet be failed over.
	isTrial := len(a.request.Topics) > 0
	if a.result.Groups = append(a.result.Groups, last.names()...); !a.copyLastOffsets(&last, isTrial) || !a.findOwnGroups(&last) || a.request.DryRun {
		return false
	}
	// The source may get a record at any time. So the last check is made when nothing is copied any more.
	if a.freeze() && a.isComplete(callSettle, &last) {
		again, err := src.sample(a.ctx, d, a.topics, &a.offsets)
		if a.check(err) && a.isQuiet(&again, &last) && a.hasAllPartitions(&again) && a.hasAllTopics(src) && a.hasPausedSchedules(src) &&
			(!isTrial || a.copyLastOffsets(&last, false)) && a.makeWritable(mirrors.StateCutOver, func(t topic) map[string]string {
			ends := make([]wire.Offset, len(t.Partitions))
			for i := range ends {
				ends[i] = last.ends[wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)}]
			}
			return addList(map[string]string{}, endsKey, ends)
		}) {
			return true
		}
	}
	ctx, cancel := context.WithTimeout(a.reconciler.ctx, callTimeout) // also if the client has gone
	defer cancel()
	a.thaw(ctx)
	return false
}

// follow runs tasks. A problem that one finds is a refusal, unless it is about another topic.
func (a *attempt) follow(tasks ...task) bool {
	for _, t := range tasks {
		if !a.check(a.runTask(a.ctx, t, a.definition)) {
			return false
		}
		a.mu.Lock()
		problems := a.findings[t].problems
		a.mu.Unlock()
		for _, p := range problems {
			if len(a.request.Topics) == 0 || slices.Contains(a.request.Topics, p.topic) {
				a.refuse(p.text)
			}
		}
	}
	return a.refuse()
}

// hasAllPartitions reports whether the source has no partitions that the topics lack.
func (a *attempt) hasAllPartitions(s *sample) bool {
	for _, t := range a.topics {
		if there := s.topics[t.Name]; there == nil || len(there.partitions) != len(t.Partitions) {
			return a.wait("%s has another number of partitions at the source", t.Name)
		}
	}
	return true
}

// hasAllTopics reports whether the source has no further topic that a cut-over of all would leave behind. For
// a cut-over of some topics, only their schedule topics count.
func (a *attempt) hasAllTopics(src *source) bool {
	all, err := src.topics(a.ctx, nil)
	if !a.check(err) {
		return false
	}
	chosen, err := a.service.selectTopics(a.ctx, a.service.image(), a.definition, src, all)
	pending := slices.Concat(chosen.fresh, chosen.returning, chosen.incomplete)
	if len(a.request.Topics) > 0 {
		pending = slices.DeleteFunc(pending, func(t *sourceTopic) bool { return !a.hasTopic(chosen.targets[t.name]) })
	}
	for _, p := range chosen.problems {
		if a.hasTopic(p.topic) {
			return a.refuse(p.text)
		}
	}
	if len(pending) > 0 {
		return a.wait("topic %s is new at the source, or not fully known there", pending[0].name)
	}
	return a.check(err)
}

// checkStarts reports the records that retention has deleted here and not yet at the source. It refuses if a group has
// still to read them.
func (a *attempt) checkStarts(s *sample, statuses leaderStatuses) {
	a.expired = nil
	for _, name := range slices.SortedFunc(maps.Keys(s.starts), func(x, y wire.TopicPartition) int { return cmp.Compare(x.String(), y.String()) }) {
		if p := statuses.partitions[name]; p != nil && p.Start > s.starts[name] {
			a.expired = append(a.expired, mirrors.Omitted{Kind: "topic", Name: name.Topic, Reason: fmt.Sprintf("retention has deleted the offsets %d to %d of partition %d here, which the source still has", s.starts[name], p.Start-1, name.Partition)})
		}
	}
	for at, o := range s.positions {
		if p := statuses.partitions[at.TopicPartition]; p != nil && o != deleted && max(o.offset, s.starts[at.TopicPartition]) < p.Start && len(a.result.Refusals) < maxListed {
			a.refuse(fmt.Sprintf("group %s has still to read %s from offset %d on, and retention here has deleted up to %d: let it read on at the source, or delete it there", at.group, at.TopicPartition, o.offset, p.Start-1))
		}
	}
}

// ask sends a call to the leaders of the topics, and waits if one of them does not answer.
func (a *attempt) ask(kind callKind) (leaderStatuses, bool) {
	m := a.service.image()
	var silent []string
	for i, t := range a.topics {
		now, ok := topicOf(m, a.name, t.Name)
		if !ok || now.ID != t.ID || len(now.Partitions) != len(t.Partitions) {
			return leaderStatuses{}, a.wait("%s was changed meanwhile", t.Name)
		}
		a.topics[i] = now
	}
	statuses := a.service.askLeaders(a.ctx, m, call{Kind: kind, Mirror: a.name}, a.topics)
	for _, t := range a.topics {
		for i := range t.Partitions {
			if statuses.of(t.Name, i) == nil {
				silent = append(silent, fmt.Sprint(t.Name, "-", i))
			}
		}
	}
	if len(silent) > 0 {
		return statuses, a.wait("%s %s no leader here that answers", listed(silent), plural.Pick(len(silent), "has", "have"))
	}
	return statuses, true
}

// isComplete reports whether all replicas here end where the source does. With callConfirm, their last batches must
// also be those of the source.
func (a *attempt) isComplete(kind callKind, s *sample) bool {
	statuses, ok := a.ask(kind)
	if !ok || !a.hasAllPartitions(s) {
		return false
	}
	a.checkStarts(s, statuses)
	var behind, unconfirmed, audited []string
	missing, problem := wire.Offset(0), ""
	for _, t := range a.topics {
		for i := range t.Partitions {
			name := wire.TopicPartition{Topic: t.Name, Partition: wire.Partition(i)}
			switch p, end := statuses.partitions[name], s.ends[name]; {
			case p.IsStopped:
				if len(a.result.Refusals) < maxListed {
					a.refuse(fmt.Sprintf("%s has stopped: %s. %s", name, p.Problem, keepOrDelete))
				}
			case p.Watermark < end:
				behind, missing, problem = append(behind, name.String()), missing+end-p.Watermark, cmp.Or(problem, p.Problem)
			case p.End != end || len(p.Open) > 0 || kind == callConfirm && !p.IsVerified:
				unconfirmed, problem = append(unconfirmed, name.String()), cmp.Or(problem, p.Problem)
			case p.IsAuditDue:
				audited, problem = append(audited, name.String()), cmp.Or(problem, p.AuditFailure)
			}
		}
	}
	if len(behind) > 0 {
		a.wait("%s %s still to be copied, in %s", plural.Count(missing, "record"), plural.Pick(missing, "is", "are"), listed(behind))
	}
	if len(unconfirmed) > 0 {
		a.wait("%s %s being compared with the source", listed(unconfirmed), plural.Pick(len(unconfirmed), "is", "are"))
	}
	if len(audited) > 0 {
		a.wait("the keys of %s are being compared with the source", listed(audited))
	}
	if problem != "" {
		a.wait("%s", problem)
	}
	return len(a.result.Refusals)+len(a.result.Waiting) == 0
}

func (a *attempt) hasTopic(name string) bool {
	_, ok := slices.BinarySearchFunc(a.topics, name, func(t topic, name string) int { return cmp.Compare(t.Name, name) })
	return ok
}

// copyLastOffsets commits the offsets of a sample. One that lies past the end of its partition gets that end.
func (a *attempt) copyLastOffsets(s *sample, isTrial bool) bool {
	memory := &a.offsets
	if isTrial {
		memory = memory.clone()
	} else if a.waiting = nil; !a.noteOtherTopics() { // the offsets that wait are older
		return false
	}
	for p, now := range s.positions {
		if end, ok := s.ends[p.TopicPartition]; !ok {
			delete(s.positions, p)
		} else if now.offset > end {
			defer func() { s.positions[p] = now }()
			s.positions[p] = position{end, wire.NoLeaderEpoch, now.metadata, now.isShare}
		}
	}
	memory.update(a.service.image(), s.positions, false)
	for p, k := range memory.known {
		if _, ok := s.positions[p]; ok {
			k.isCopied = false
		} else if a.hasTopic(p.Topic) {
			delete(memory.known, p)
		}
	}
	busy, ahead, err := a.copyOffsets(a.ctx, memory, isTrial, func(topic string, _ *knownOffset) bool { return a.hasTopic(topic) })
	if len(busy) > 0 {
		return a.refuse(theGroups(busy, "has members here, and lacks", "have members here, and lack") + " offsets of the source: stop those members, so that the offsets can be copied")
	}
	if len(ahead) > 0 {
		return a.refuse(theGroups(ahead, "has", "have") + " read further here than at the source. After a trial, " + plural.Pick(len(ahead),
			"delete it here; if it has moved, start its consumers here, or delete the group at the source", "delete them here; if they have moved, start their consumers here, or delete the groups at the source"))
	}
	for p := range s.positions {
		if k := memory.known[p]; err == nil && (k == nil || !k.isCopied) {
			err = errors.New("the offsets of some groups are not copied yet")
		}
	}
	return a.check(err)
}

// findOwnGroups reports the groups that have an offset here, and none at the source. The source may have deleted it
// while no controller knew it, or the group may be one of this cluster.
func (a *attempt) findOwnGroups(s *sample) bool {
	committed, err := a.committedHere(a.ctx, namesOf(a.topics))
	own := map[string]string{}
	for _, o := range committed {
		if at, ok := s.positions[groupPartition{o.Group, wire.TopicPartition{Topic: o.Topic, Partition: o.Partition}}]; (!ok || at == deleted) && a.by.MayDescribe(auth.Group, o.Group) {
			own[o.Group] = o.Topic
		}
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		a.ownGroups = append(a.ownGroups, mirrors.Omitted{Kind: "group", Name: name, Reason: fmt.Sprintf("it goes on at its offset here in %s, for which none was found at the source; delete the group here if it is to start over", own[name])})
	}
	return a.check(err)
}

// changeNotes changes the notes of the topics, in one change of the metadata.
func (a *attempt) changeNotes(edit func(topic) (map[string]string, error)) bool {
	return a.commit(func(m *metadata.Image, t topic) ([]metadata.Record, error) {
		values, err := edit(t)
		return setValues(m, noteResource(t.Name), values), err
	}, nil)
}

// commit makes one change with the records that plan returns for each topic. end, which may be nil, changes the mirror.
func (a *attempt) commit(plan func(*metadata.Image, topic) ([]metadata.Record, error), end func(*metadata.Image, *definition) error) bool {
	err := a.service.changeDefinition(a.ctx, a.name, a.by, func(m *metadata.Image, d *definition) (records []metadata.Record, err error) {
		for _, t := range a.topics {
			now, ok := topicOf(m, a.name, t.Name)
			if !ok || now.ID != t.ID || len(now.Partitions) != len(t.Partitions) || now.isWritable() {
				return nil, errChanged
			}
			more, err := plan(m, now)
			if err != nil {
				return nil, err
			}
			records = append(records, more...)
		}
		if end != nil {
			err = end(m, d)
		}
		return records, err
	})
	if errors.Is(err, errChanged) {
		return a.wait("%v", err)
	}
	a.err = err
	return err == nil
}

func (a *attempt) freeze() bool {
	return a.changeNotes(func(t topic) (map[string]string, error) {
		return map[string]string{switchKey: cmp.Or(t.note[switchKey], frozen)}, nil
	})
}

// thaw lets the copying of frozen topics go on.
func (a *attempt) thaw(ctx context.Context) bool {
	if len(thawRecords(a.service.image(), a.topics)) == 0 {
		return true
	}
	err := a.service.commit(ctx, a.by, func(m *metadata.Image) ([]metadata.Record, error) { return thawRecords(m, a.topics), nil })
	a.err = cmp.Or(a.err, err)
	return err == nil
}

func thawRecords(m *metadata.Image, topics []topic) (records []metadata.Record) {
	for _, t := range topics {
		if control.MirrorNote(m, t.Name)[switchKey] == frozen {
			records = append(records, setValues(m, noteResource(t.Name), map[string]string{switchKey: ""})...)
		}
	}
	return records
}

// makeWritable ends the mirroring of the frozen topics. more returns further values for the note of each.
func (a *attempt) makeWritable(state mirrors.State, more func(topic) map[string]string) bool {
	isDone := a.commit(func(m *metadata.Image, t topic) (records []metadata.Record, _ error) {
		if t.isFollowing() {
			return nil, errChanged
		}
		for i := range t.Partitions {
			// After an unclean election, the leader may lack records that were found to be there.
			if asked, _ := slices.BinarySearchFunc(a.topics, t.Name, func(t topic, name string) int { return cmp.Compare(t.Name, name) }); a.topics[asked].Partitions[i].LeaderEpoch != t.Partitions[i].LeaderEpoch {
				return nil, errChanged
			}
			records = append(records, control.RaiseLeaderEpoch(t.Topic, wire.Partition(i), t.Partitions[i].LeaderEpoch.NextRange(false)))
		}
		if state == mirrors.StateCutOver {
			records = append(records, resumeRecords(m, t)...)
		}
		values := more(t)
		values[stateBeforePauseKey] = ""
		for key := range t.note {
			if strings.HasPrefix(key, sourceEpochsKey) {
				values[key] = ""
			}
		}
		values[control.MirrorWritableKey], values[switchKey], values[auditKey] = string(state), "", ""
		return append(records, setValues(m, noteResource(t.Name), values)...), nil
	}, func(m *metadata.Image, d *definition) error {
		if len(a.request.Topics) > 0 {
			return nil
		}
		if d.Ended = state; len(readOnlyTopics(m, a.name)) != len(a.topics) {
			return errChanged
		}
		return nil
	})
	if isDone {
		a.service.opts.Log.Info("mirrored topics are writable", "mirror", a.name, "state", state, "topics", listed(namesOf(a.topics)))
	}
	return isDone
}
