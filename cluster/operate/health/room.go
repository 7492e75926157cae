package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Room, eachBroker((*Health).assessRoom)) }

func (h *Health) assessRoom(id int32, rooms []measure.Room) {
	for _, r := range rooms {
		if r.IsFull || r.SecondsLeft > 0 {
			h.add(roomProblem(id, r))
		}
		if r.AsideCount > 0 {
			h.add(asideNotice(id, r))
		}
	}
}

const firstWaysToMakeRoom = "remove other files, or enlarge the disk. These commands free whole segments: 'kraftgo topic delete' removes a topic, "

func roomProblem(broker int32, r measure.Room) operate.Problem {
	p := operate.Problem{Kind: operate.DiskFull, Severity: operate.Critical, Broker: broker, Why: describeUse(r),
		Text: fmt.Sprintf("the disk of %s on broker %d ", escape.Line(r.Dir), broker),
		Next: firstWaysToMakeRoom + operate.WaysToMakeRoom,
	}
	for _, t := range r.Topics {
		p.Topics = append(p.Topics, t.Topic)
	}
	switch {
	case r.IsExhausted:
		p.Text += "is full, and its reserve is used up: it takes neither records nor commits"
	case r.IsFull && r.LacksInodes:
		p.Text += "is full, since it has too few free inodes: it takes no records of producers"
	case r.IsFull:
		p.Text += "is full: it takes no records of producers"
	default:
		p.Kind, p.Severity = operate.DiskFillsUp, operate.Note
		p.Text += fmt.Sprintf("will be full in about %s at its present growth", operate.FormatDuration(time.Duration(r.SecondsLeft)*time.Second))
	}
	return p
}

func describeUse(r measure.Room) string {
	var parts []string
	for _, t := range r.Topics {
		part := fmt.Sprintf("topic %s has %s", escape.Line(t.Topic), operate.FormatBytes(t.Bytes))
		if t.GrownBytes > 0 {
			part += fmt.Sprintf(" (%s of it new)", operate.FormatBytes(t.GrownBytes))
		}
		parts = append(parts, part)
	}
	parts = append(parts, fmt.Sprintf("files other than records have %s, and the reserve is %s", operate.FormatBytes(r.OtherBytes), operate.FormatBytes(r.ReserveBytes)))
	return strings.Join(parts, "; ")
}
