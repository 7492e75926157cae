package workload

import (
	"fmt"
	"strconv"
	"sync"
	"time"
)

// groupLedger has what coordinators have confirmed to clients: who owns a partition, and which offsets
// are committed. The zero value is ready for use.
type groupLedger struct {
	mu         sync.Mutex // no other lock is taken under it
	events     int        // how many have happened
	partitions map[groupPartitionName]*partitionLedger
}

// groupPartitionName names a partition of CompactedTopic in a group.
type groupPartitionName struct {
	group  string
	number int32
}

func (n groupPartitionName) String() string {
	return fmt.Sprintf("partition %d in group %s", n.number, n.group)
}

// event is the sending of a request, or the arrival of a response. The numbers order all events, also
// those at one time of a fake clock. 0: it has not happened.
type event struct {
	number int
	at     time.Time
}

func (e event) String() string { return e.at.UTC().Format(timeFormat) }

type partitionLedger struct {
	tenures []*tenure
	commits []*commit // the index is in the metadata of the offset
	// newest is the commit that was sent last among those that are known to have taken effect.
	newest *commit
}

// tenure is the time for which a member owns a partition without a break. It lasts at least from the
// first response with the partition, to the last request whose response has left it with the member.
type tenure struct {
	member      string
	from, until event
}

type commit struct {
	offset    int64
	sent      event
	known     event // when it was acknowledged, or first fetched
	isRefused bool  // it must never take effect
}

func (l *groupLedger) now() event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nowLocked()
}

func (l *groupLedger) nowLocked() event {
	l.events++
	return event{l.events, time.Now()}
}

func (l *groupLedger) with(name groupPartitionName, f func(p *partitionLedger)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.partitions == nil {
		l.partitions = map[groupPartitionName]*partitionLedger{}
	}
	if l.partitions[name] == nil {
		l.partitions[name] = &partitionLedger{}
	}
	f(l.partitions[name])
}

// confirmOwner notes the response to a request that was sent at an event, after which a member owns a
// partition. The parameter t is the member's tenure, or nil if the partition is new to it.
func (l *groupLedger) confirmOwner(name groupPartitionName, t *tenure, member string, sent event) (_ *tenure, wrong *violation) {
	l.with(name, func(p *partitionLedger) {
		if t == nil {
			t = &tenure{member: member, from: l.nowLocked()}
			p.tenures = append(p.tenures, t)
		}
		t.until = sent
		for _, o := range p.tenures {
			if o != t && o.from.number < t.until.number && t.from.number < o.until.number {
				wrong = broken(ruleOneOwner, "%s has it since %v, and is confirmed after %v; %s has it since %v, and is confirmed after %v", t.member, t.from, t.until, o.member, o.from, o.until)
			}
		}
	})
	return t, wrong
}

// beginCommit notes a commit that is about to be sent. It returns the metadata for the offset.
func (l *groupLedger) beginCommit(name groupPartitionName, offset int64) (c *commit, metadata string) {
	l.with(name, func(p *partitionLedger) {
		c, metadata = &commit{offset: offset, sent: l.nowLocked()}, strconv.Itoa(len(p.commits))
		p.commits = append(p.commits, c)
	})
	return c, metadata
}

// endCommit notes that a commit was acknowledged, or refused for good. Any other may take effect later.
func (l *groupLedger) endCommit(name groupPartitionName, c *commit, isAcknowledged bool) (wrong *violation) {
	l.with(name, func(p *partitionLedger) {
		if c.isRefused = !isAcknowledged; isAcknowledged {
			p.noteEffect(c, l.nowLocked())
		} else if c.known.number != 0 {
			wrong = broken(ruleFreshOffset, "the commit that was sent at %v is refused, but was fetched at %v", c.sent, c.known)
		}
	})
	return wrong
}

func (p *partitionLedger) noteEffect(c *commit, now event) {
	if c.known.number == 0 {
		c.known = now
	}
	if p.newest == nil || c.sent.number > p.newest.sent.number {
		p.newest = c
	}
}

// beginFetch is called before offsets are requested. It returns the function that checks the response.
// The offset must not be one that had taken effect before the newest commit was sent.
func (l *groupLedger) beginFetch(name groupPartitionName) (check func(offset int64, metadata string) *violation) {
	var newest commit
	l.with(name, func(p *partitionLedger) {
		if p.newest != nil {
			newest = *p.newest
		}
	})
	return func(offset int64, metadata string) (wrong *violation) {
		l.with(name, func(p *partitionLedger) {
			i, err := strconv.Atoi(metadata)
			switch {
			case offset == noOffset && newest.known.number == 0:
			case offset == noOffset:
				wrong = broken(ruleFreshOffset, "there is no offset, though %d is committed since %v", newest.offset, newest.known)
			case err != nil || i < 0 || i >= len(p.commits) || p.commits[i].offset != offset || p.commits[i].isRefused:
				wrong = broken(ruleFreshOffset, "the offset %d with metadata %q was never sent, or was refused", offset, metadata)
			case p.commits[i].known.number != 0 && p.commits[i].known.number < newest.sent.number:
				wrong = broken(ruleFreshOffset, "the offset %d is of %v, though %d was sent at %v, and is committed since %v", offset, p.commits[i].known, newest.offset, newest.sent, newest.known)
			default:
				p.noteEffect(p.commits[i], l.nowLocked())
			}
		})
		return wrong
	}
}

// hasCommittedSince reports whether a commit has taken effect that was sent after an event.
func (l *groupLedger) hasCommittedSince(name groupPartitionName, e event) (has bool) {
	l.with(name, func(p *partitionLedger) { has = p.newest != nil && p.newest.sent.number > e.number })
	return has
}
