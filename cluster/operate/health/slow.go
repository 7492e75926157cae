package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Speed, eachBroker((*Health).assessSpeed)) }

// slowTexts has, by cause, what is slow, how that was measured, and what to check.
var slowTexts = map[control.SlowCause]struct{ what, measured, check string }{
	control.SlowDisk:    {"its disk is slow", "its writes or syncs took", "check that disk for errors, for limits of its provider, and for other programs that use it"},
	control.SlowProcess: {"its process gets too little CPU time", "it stood still again and again for", "check its CPU limit, and its machine for swapping and for other programs"},
	control.SlowLink:    {"its network link loses or delays packets", "its calls were late by", "check the network of its machine"},
}

// assessAside adds a problem for a live broker that is set aside, and a note for one on probation.
func (h *Health) assessAside(s *operate.Survey, b *operate.Broker) {
	if left := s.Notes[b.ID].ProbationLeftMs; left > 0 && b.IsAlive() {
		h.add(operate.Problem{Kind: operate.BrokerOnProbation, Severity: operate.Note, Broker: b.ID,
			Text: fmt.Sprintf("broker %d leads only what no other broker can, since it was slow repeatedly", b.ID),
			Next: fmt.Sprintf("wait. It leads again when it has kept up for another %s, and sooner after a restart", operate.FormatDuration(time.Duration(left)*time.Millisecond))})
	}
	n := s.Notes[b.ID].Slow
	if n == nil || !b.IsAlive() {
		return
	}
	p := operate.Problem{Kind: operate.BrokerSlow, Severity: operate.Warning, Broker: b.ID,
		Text: fmt.Sprintf("broker %d is demoted", b.ID),
		Why:  "it leads only what no other broker can, and acknowledgements do not wait for it where enough others are in sync",
		Next: fmt.Sprintf("stop no other node meanwhile. It returns when it has kept up for %s, and sooner after a restart", operate.FormatDuration(time.Duration(n.ProbationMs)*time.Millisecond)),
	}
	if t, ok := slowTexts[control.SlowCause(n.Cause)]; ok {
		p.Text += ", since " + t.what
		p.Why = fmt.Sprintf("%s %d ms (other brokers: %d ms). So %s", t.measured, n.DelayMs, n.OthersMs, p.Why)
		p.Next = t.check + ", and " + p.Next
	}
	h.add(p)
}

// exemptionTexts say why a slow broker is not set aside.
var exemptionTexts = map[control.Exemption]string{
	control.ExemptBusy:      "it has much more work than the others",
	control.ExemptOff:       "that is turned off on the controller: 'kraftgo config set brokers cluster.slow.aside.enable=true' turns it on, unless that broker has a value of its own",
	control.ExemptNeeded:    "too few other brokers are healthy",
	control.ExemptInherited: "it became slow when it took over from another slow broker, so the load may be too high for any",
}

// assessSpeed adds the delays that the cluster does not end by itself.
func (h *Health) assessSpeed(id int32, status measure.SpeedStatus) {
	for _, dir := range status.HungDirs {
		h.add(operate.Problem{Kind: operate.DiskHangs, Severity: operate.Critical, Broker: id,
			Text: fmt.Sprintf("the disk of %s on broker %d does not answer", escape.Line(dir), id),
			Why:  "producers wait for it. The node stays, since no other node is known to do better",
			Next: "check that storage. The node goes on when it answers"})
	}
	if status.IsStuck {
		h.add(operate.Problem{Kind: operate.ControllerStuck, Severity: operate.Critical, Broker: id,
			Text: fmt.Sprintf("changes of the metadata do not end on the controller, broker %d", id),
			Why:  "it could not step down for a healthier voter. A broker that fails now is not replaced",
			Next: "check the disks of the voters. If these work, restart that broker"})
	}
	for _, slow := range status.Slow {
		h.add(slowProblem(slow))
	}
}

func slowProblem(b measure.SlowBroker) operate.Problem {
	t, exemption := slowTexts[control.SlowCause(b.Cause)], control.Exemption(b.Exemption)
	p := operate.Problem{Kind: operate.BrokerSlow, Severity: operate.Warning, Broker: b.Broker, Next: t.check,
		Text: fmt.Sprintf("broker %d is far slower than the others: %s", b.Broker, cmp.Or(t.what, escape.Line(b.Cause))),
		Why:  "it is not demoted, since " + cmp.Or(exemptionTexts[exemption], "the controller could not commit that"),
	}
	if exemption == control.ExemptBusy {
		p.Kind, p.Severity = operate.BrokerBusy, operate.Note
		p.Next = "wait if it is catching up. Otherwise spread its load over more partitions, or give it a faster machine"
	}
	return p
}
