package api

import (
	"bytes"
	"math"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// mayReadGroup reports whether the client has the permission READ for a group. As in Kafka, a
// client needs it to be a member of the group, and to commit offsets for it.
func (b *Broker) mayReadGroup(r *listen.Request, id string) bool {
	return b.may(r, auth.Read, auth.Group, id)
}

// memberBytes is roughly how much memory a member and its group take, without the metadata and the
// strings of the member.
const memberBytes = 3 << 10

// holdMember reserves the memory for a member whose metadata and strings have a size. It returns nil
// if that is not free.
func (b *Broker) holdMember(r *listen.Request, group string, size int) classic.Memory {
	if held := b.holdGroupMemory(r, group, memberBytes+int64(size)); held != nil {
		return held
	}
	b.logRefusedMember(r, group)
	return nil
}

func (b *Broker) logRefusedMember(r *listen.Request, group string) {
	b.Faults.logRefusal("no memory for more members of groups", "principal", r.Caller().Principal, "peer", r.RemoteAddr(), "group", group)
}

// The members of a group wait for one another, sometimes for minutes. A hundred waiting members
// must not use up all request memory. So the coordinator gets copies of their metadata and
// assignments, and the body of the request is released.
var (
	joinGroupHandler = handleAsync(message.KeyJoinGroup, func(b *Broker, r *listen.Request, m *message.JoinGroupRequest) {
		if !b.mayReadGroup(r, m.GroupID) {
			r.Reply(&message.JoinGroupResponse{ErrorCode: wire.ErrGroupAuthorizationFailed, GenerationID: -1})
			return
		}
		texts := []string{m.ProtocolType, m.MemberID}
		if m.GroupInstanceID != nil {
			texts = append(texts, *m.GroupInstanceID)
		}
		from, size := b.creatingCaller(r), 0
		for i := range m.Protocols {
			texts = append(texts, m.Protocols[i].Name)
			size += len(m.Protocols[i].Metadata)
		}
		for _, s := range texts {
			size += len(s)
			if len(s) > math.MaxInt16 { // a record cannot hold a longer string, and Kafka does not accept one
				r.Reply(&message.JoinGroupResponse{ErrorCode: wire.ErrInvalidRequest, GenerationID: -1, MemberID: m.MemberID})
				return
			}
		}
		size += len(from.ClientID)
		if b.GroupMemory != nil {
			from.Memory = b.holdJoin(r, &from, m.GroupID, size)
		}
		for i := range m.Protocols {
			m.Protocols[i].Metadata = bytes.Clone(m.Protocols[i].Metadata)
		}
		r.ReleaseBody()
		b.Groups.Join(from, m, func(response *message.JoinGroupResponse) { r.Reply(response) })
	})
	syncGroupHandler = handleAsync(message.KeySyncGroup, func(b *Broker, r *listen.Request, m *message.SyncGroupRequest) {
		if !b.mayReadGroup(r, m.GroupID) {
			r.Reply(&message.SyncGroupResponse{ErrorCode: wire.ErrGroupAuthorizationFailed})
			return
		}
		for i := range m.Assignments {
			m.Assignments[i].Assignment = bytes.Clone(m.Assignments[i].Assignment)
		}
		r.ReleaseBody()
		b.Groups.Sync(coordinatorCaller(r), m, func(response *message.SyncGroupResponse) { r.Reply(response) })
	})
	heartbeatHandler = handleAsync(message.KeyHeartbeat, func(b *Broker, r *listen.Request, m *message.HeartbeatRequest) {
		if !b.mayReadGroup(r, m.GroupID) {
			r.Reply(&message.HeartbeatResponse{ErrorCode: wire.ErrGroupAuthorizationFailed})
			return
		}
		b.Groups.Heartbeat(coordinatorCaller(r), m, func(response *message.HeartbeatResponse) { r.Reply(response) })
	})
	leaveGroupHandler = handleAsync(message.KeyLeaveGroup, func(b *Broker, r *listen.Request, m *message.LeaveGroupRequest) {
		if !b.mayReadGroup(r, m.GroupID) {
			r.Reply(&message.LeaveGroupResponse{ErrorCode: wire.ErrGroupAuthorizationFailed})
			return
		}
		b.Groups.Leave(coordinatorCaller(r), m, func(response *message.LeaveGroupResponse) { r.Reply(response) })
	})
)
