package health

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func asideNotice(broker int32, r measure.Room) operate.Problem {
	return operate.Problem{
		Kind: operate.ReplicasSetAside, Severity: operate.Note, Broker: broker,
		Text: fmt.Sprintf("broker %d has quarantined %s with %s in %s, which may be the only copy of records",
			broker, plural.Count(r.AsideCount, "replica"), operate.FormatBytes(r.AsideBytes), escape.Line(r.Dir)),
		Next: "save what you need from the directories there whose names end in -aside, and remove them: see 'Quarantined replicas' in 'kraftgo manual repair'",
	}
}
