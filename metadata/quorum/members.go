package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// Member is a member of the quorum, as raft's configuration has it.
type Member struct {
	ID      wire.UUID `json:"ID"`
	Address string    `json:"Address"` // host:port
	Votes   bool      `json:"Votes"`   // false: the member gets the log, and has no vote
}

// Status is the state of the quorum as one node sees it. DescribeQuorum returns it to clients.
type Status struct {
	Leader      wire.UUID // zero: not known
	LeaderAddr  string    // host:port of the leader; "": not known
	Term        wire.Term
	Committed   wire.Index // raft's commit index on this node
	LastIndex   wire.Index // the last index in this node's log, committed or not
	Applied     wire.Index // the last index that this node's copy of the metadata has applied
	Members     []Member
	SelfLeads   bool          // this node is the raft leader
	LastContact time.Duration // time since the last message from the leader; 0 on the leader
	// Progress is set only on the leader. It has an entry for each other member that has responded
	// to this node since Open.
	Progress map[wire.UUID]Progress
}

// Progress says how recently another member has responded to the leader. Both fields are times at
// which the leader sent a request, not times at which a response came. A field is zero if there was
// no such request.
type Progress struct {
	// LastAnsweredRequest is when the leader sent the last request to which the member has
	// responded.
	LastAnsweredRequest time.Time
	// LastCaughtUp is when the leader sent the last request after which the member had caught up.
	// For example, the entries up to 7 are committed when the leader sends a request. The member
	// has caught up if it has the entries up to 7 when it responds.
	LastCaughtUp time.Time
}

// Status returns the present state of the quorum as this node sees it.
func (q *Quorum) Status() (Status, error) {
	s := Status{
		Term: q.Term(), Committed: wire.Index(q.raft.CommitIndex()), LastIndex: wire.Index(q.raft.LastIndex()),
		Applied: q.Image().Index(), SelfLeads: q.raft.State() == raft.Leader,
	}
	var err error
	if s.Leader, s.LeaderAddr, err = q.Leader(); err != nil {
		return s, err
	}
	if !s.SelfLeads {
		s.LastContact = time.Since(q.raft.LastContact())
	}
	s.Members, err = q.members()
	if s.SelfLeads {
		s.Progress = map[wire.UUID]Progress{}
		for _, m := range s.Members {
			// An answer from an earlier time in office is not the last that this node has heard.
			if f := q.trans.followers.get(raft.ServerID(m.ID.String())); wire.Term(f.term) == s.Term && !f.lastAnsweredRequest.IsZero() {
				s.Progress[m.ID] = Progress{f.lastAnsweredRequest, f.lastCaughtUp}
			}
		}
	}
	return s, err
}

// Leader returns the id and the address (host:port) of the raft leader; a zero id if this node does
// not know the leader.
func (q *Quorum) Leader() (wire.UUID, string, error) {
	address, id := q.raft.LeaderWithID()
	if id == "" {
		return wire.UUID{}, "", nil
	}
	leader, err := wire.ParseUUID(string(id))
	if err != nil {
		return wire.UUID{}, "", fmt.Errorf("raft server id: %w", err)
	}
	_, hostPort, err := splitMember(address)
	return leader, hostPort, err
}

// LastIndex returns the last index in this node's log, committed or not.
func (q *Quorum) LastIndex() wire.Index { return wire.Index(q.raft.LastIndex()) }

// IndexAtOpen returns the last index that this node's log had when it was opened.
func (q *Quorum) IndexAtOpen() wire.Index { return q.indexAtOpen }

// IsSoleVoter reports whether this node is the only voter. Then it elects itself, and commits
// commands without any other node.
func (q *Quorum) IsSoleVoter() bool {
	members, err := q.members()
	if err != nil {
		return false
	}
	voters := slices.DeleteFunc(members, func(m Member) bool { return !m.Votes })
	return len(voters) == 1 && voters[0].ID == q.opts.ID
}

// HashAt returns the hash of this node's state after the command at an index. It returns false if
// the hash is not known.
func (q *Quorum) HashAt(index wire.Index) (metadata.Hash, bool) { return q.opts.Metadata.HashAt(index) }

// Reply returns the response that was stored with a request. The second result reports whether the
// request took effect on this node and is still remembered. See [metadata.State.Reply].
func (q *Quorum) Reply(id metadata.RequestID) (reply []byte, known bool) {
	return q.opts.Metadata.Reply(id)
}

// Leads reports whether this node is the raft leader. It may not have applied all earlier commands
// yet; see [Quorum.LeaderTerm].
func (q *Quorum) Leads() bool { return q.raft.State() == raft.Leader }

// ReceivesLog reports whether this node gets all commands from raft. This is so if it leads, or if
// it is a member and has received a message from the leader within the given time.
func (q *Quorum) ReceivesLog(within time.Duration) bool {
	if q.raft.State() == raft.Leader {
		return true
	}
	if _, id := q.raft.LeaderWithID(); id == "" || time.Since(q.raft.LastContact()) > within {
		return false
	}
	members, err := q.members()
	if err != nil {
		return false
	}
	for _, m := range members {
		if m.ID == q.opts.ID {
			return true
		}
	}
	return false
}

// members returns the members in the newest configuration that this node has, committed or not.
func (q *Quorum) members() ([]Member, error) {
	f := q.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, fmt.Errorf("read the quorum's members: %w", err)
	}
	return membersOf(f.Configuration())
}

func membersOf(c raft.Configuration) ([]Member, error) {
	var out []Member
	for _, server := range c.Servers {
		id, address, err := splitMember(server.Address)
		if err != nil {
			return nil, err
		}
		out = append(out, Member{ID: id, Address: address, Votes: server.Suffrage == raft.Voter})
	}
	return out, nil
}

// configuration returns the newest configuration in the log, committed or not, and its index.
// raft's own GetConfiguration cannot be used, since in v1.8.0 it always returns the index 0. So
// configuration does what raft does at its start: it searches the newest snapshot and the log
// entries after it.
func (q *Quorum) configuration() (raft.Configuration, uint64, error) {
	last, err := q.guarded.LastIndex()
	if err != nil {
		return raft.Configuration{}, 0, fmt.Errorf("read the metadata log: %w", err)
	}
	snapshots, err := q.snapshots.List()
	if err != nil {
		return raft.Configuration{}, 0, fmt.Errorf("list the metadata snapshots: %w", err)
	}
	var newest raft.SnapshotMeta // the zero value if there is none
	if len(snapshots) > 0 {
		newest = *snapshots[0]
	}
	for at := last; at > newest.Index; at-- {
		var entry raft.Log
		if err := q.guarded.GetLog(at, &entry); err != nil {
			return raft.Configuration{}, 0, fmt.Errorf("read the metadata log at %d: %w", at, err)
		}
		if entry.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(entry.Data), at, nil
		}
	}
	return newest.Configuration, newest.ConfigurationIndex, nil
}

// Change is one change of the quorum's membership.
type Change struct {
	Kind    ChangeKind
	ID      wire.UUID
	Address string // host:port of the member; used by Stage and Promote
}

// ChangeKind says what a Change does.
type ChangeKind int

// The kinds of change. A new voter is first added as a member without a vote (Stage). It gets its
// vote once it has the log (Promote).
const (
	Stage   ChangeKind = iota + 1 // add a member without a vote
	Promote                       // give the member a vote
	Demote                        // take the vote from the member, which stays a member
	Remove                        // remove the member
)

// String names the kind for log lines.
func (k ChangeKind) String() string {
	return map[ChangeKind]string{Stage: "stage", Promote: "promote", Demote: "demote", Remove: "remove"}[k]
}

// ChangeMembers makes one change of the membership, and returns when it is committed. The last
// parameter is the list of members on which the decision for the change was based. If the list has
// changed since then, ChangeMembers fails.
func (q *Quorum) ChangeMembers(ctx context.Context, c Change, seen []Member) error {
	configuration, index, err := q.configuration()
	if err != nil {
		return err
	}
	members, err := membersOf(configuration)
	if err != nil {
		return err
	}
	if !slices.Equal(members, seen) {
		return errors.New("the quorum's members have changed since the change was decided")
	}
	id, address := raft.ServerID(c.ID.String()), memberAddress(c.ID, c.Address)
	// raft refuses the change if there is a configuration with a higher index by then.
	err = q.sendToRaft(ctx, func() raft.Future {
		switch c.Kind {
		case Stage:
			return q.raft.AddNonvoter(id, address, index, timeLeft(ctx))
		case Promote:
			return q.raft.AddVoter(id, address, index, timeLeft(ctx))
		case Demote:
			return q.raft.DemoteVoter(id, index, timeLeft(ctx))
		default:
			return q.raft.RemoveServer(id, index, timeLeft(ctx))
		}
	})
	if err != nil {
		return fmt.Errorf("%s %s in the quorum: %w", c.Kind, c.ID, err)
	}
	return nil
}

// closeTimeout limits how long Close waits for the pending requests. After that, it limits how long
// Close waits for the end of raft.
const closeTimeout = 5 * time.Second

// Close stops raft. No command is proposed after Close has returned. If raft does not end in time,
// for example because its disk hangs, Close returns an error. Then the files stay open until raft
// or the process ends. Further calls do nothing.
func (q *Quorum) Close() error {
	if !q.isClosing.CompareAndSwap(false, true) {
		return nil
	}
	close(q.stop)
	// When raft is shut down, pending requests may never get a result. So Close first waits until
	// all of them have a result. This result is an error if the node loses the leadership
	// meanwhile.
	select {
	case <-q.requests.close():
	case <-q.raftEnded:
	case <-time.After(closeTimeout):
		q.opts.Logger.Warn("closing the metadata quorum although raft has not responded to some requests")
	}
	q.shutdownRaft()
	q.trans.streams.closeAll() // raft ends only when its requests to other members have ended
	closed := make(chan error, 1)
	go func() {
		<-q.raftEnded
		<-q.watchEnded
		closed <- errors.Join(q.trans.Close(), q.guarded.close(), q.storeCloser.Close())
	}()
	select {
	case err := <-closed:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("close the metadata quorum: raft has not ended after %s", closeTimeout)
	}
}
