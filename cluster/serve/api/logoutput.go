package api

import (
	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cluster/measure"
)

// LogOutput returns the state of the node's log and of the audit log.
func (b *Broker) LogOutput() (out measure.LogOutput) {
	if b.LogQueue != nil {
		s := b.LogQueue.Status()
		out.Node, out.Dropped = logFlowOf(s), s.Dropped
	}
	if b.Audit != nil && b.Audit.queue != nil {
		out.Audit = logFlowOf(b.Audit.queue.Status())
	}
	return out
}

func logFlowOf(s logqueue.Status) measure.LogFlow {
	flow := measure.LogFlow{DelayMs: s.Delay.Milliseconds()}
	if s.Failure != nil {
		flow.Failure = s.Failure.Error()
	}
	return flow
}
