package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Memory, eachBroker((*Health).assessMemory)) }

// assessMemory adds the bounds that are reached, or nearly so.
func (h *Health) assessMemory(id int32, statuses []bounds.Status) {
	for _, s := range statuses {
		if s.IsNear || s.IsRefusing {
			h.add(memoryProblem(id, s))
		}
	}
}

func memoryProblem(broker int32, s bounds.Status) operate.Problem {
	p := operate.Problem{Kind: operate.MemoryFillsUp, Severity: operate.Note, Broker: broker,
		Text: fmt.Sprintf("broker %d has used most of its memory for %s", broker, s.What),
		Why:  fmt.Sprintf("they need %s, and have %s", operate.FormatBytes(s.Bytes), operate.FormatBytes(s.BoundBytes)),
		Next: fmt.Sprintf("%s. Or give the nodes more memory, or raise %s: see 'kraftgo manual limits'", s.Remedy, s.Setting),
	}
	if s.IsRefusing {
		p.Kind, p.Severity = operate.MemoryAtBound, operate.Warning
		p.Text = fmt.Sprintf("broker %d has no memory for more %s", broker, s.What)
	}
	if s.Top != nil {
		p.Text += fmt.Sprintf(": user %s at %s has lately asked for %d %% of the new ones", escape.Word(s.Top.User), escape.Word(s.Top.Address), s.TopPercent)
	}
	if !s.IsEnforced {
		p.Why += ". No limit is set, so the node can run out of memory"
		p.Next = s.Remedy + ". 'kraftgo config set brokers cluster.memory.percent=50' sets a limit"
	}
	return p
}
