package quorum

import (
	"github.com/hashicorp/raft"
)

// SetHeartbeatHandler implements raft.Transport, and ignores raft's handler. That would change the term and the state
// beside raft's main loop, which can then lead a term that another node has won (hashicorp/raft #695).
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.receiveHeartbeat)
}

// receiveHeartbeat passes a heartbeat to raft's main loop. It runs in the goroutine of the connection.
//
// The main loop may be waiting for a slow disk, and a leader without responses would step down. So a heartbeat of the
// present leader is answered here. That response changes nothing in raft, and commits no entry.
func (t *transport) receiveHeartbeat(call raft.RPC) {
	if !t.admits(call) {
		return
	}
	request := call.Command.(*raft.AppendEntriesRequest)
	r := t.firstVote.quorum.Load().raft
	_, leader := r.LeaderWithID()
	if leader != raft.ServerID(request.ID) || r.State() != raft.Follower || r.CurrentTerm() != request.Term {
		t.pass(call)
		return
	}

	// raft must still learn that its leader lives. It notes the time when it gets the heartbeat, so one that waits is enough.
	select {
	case t.answeredHeartbeats <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
	call.Respond(&raft.AppendEntriesResponse{RPCHeader: t.header(), Term: request.Term, LastLog: r.LastIndex(), Success: true}, nil)
}

// forwardHeartbeats passes the answered heartbeats to raft, until the transport is closed.
func (t *transport) forwardHeartbeats() {
	for {
		select {
		case call := <-t.answeredHeartbeats:
			t.pass(call)
		case <-t.closed:
			return
		}
	}
}
