package operate

import (
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

func asideNotice(broker int32, r measure.Room) Problem {
	return Problem{
		Kind: ReplicasSetAside, Severity: Note, Broker: broker,
		Text: fmt.Sprintf("broker %d has quarantined %s with %s in %s, which may be the only copy of records",
			broker, plural.Count(r.AsideCount, "replica"), FormatBytes(r.AsideBytes), escape.Line(r.Dir)),
		Next: "save what you need from the directories there whose names end in -aside, and remove them: see 'Quarantined replicas' in 'kraftgo manual repair'",
	}
}
