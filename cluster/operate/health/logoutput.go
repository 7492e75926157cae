package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

func init() { assessWith(problems.LogOutput, eachBroker((*Health).assessLogOutput)) }

// assessLogOutput adds what is wrong with the logs that a broker writes about its work.
func (h *Health) assessLogOutput(id int32, s measure.LogOutput) {
	for _, log := range []struct {
		measure.LogFlow
		name, why, next string
	}{
		{s.Node, "log", "its standard error takes no lines, or too few. The node works on, and drops the oldest lines when its buffer is full",
			"look at the program that reads the node's standard error, or at the disk of its log file"},
		{s.Audit, "audit log", "a write to its file does not end. The lines go to the node's log meanwhile",
			"look at the file of audit.log.file, and at its disk"},
	} {
		switch {
		case problems.Crosses(operate.LogOutputBlocked, float64(log.DelayMs)/1000):
			h.add(operate.Problem{Kind: operate.LogOutputBlocked, Severity: operate.Warning, Broker: id,
				Text: fmt.Sprintf("the %s of broker %d is blocked", log.name, id), Why: log.why, Next: log.next})
		case log.Failure != "":
			// Only a note: scripts close the pipe after the ready line, and then wait for the health. Also,
			// a quiet node would not find out that a full disk has room again.
			h.add(operate.Problem{Kind: operate.LogOutputFailing, Severity: operate.Note, Broker: id,
				Text: fmt.Sprintf("broker %d could not write the last line of its %s: %s", id, log.name, log.Failure), Next: log.next})
		}
	}
}
