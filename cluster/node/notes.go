package node

import (
	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// allNotes has every kind of notes in the metadata that can be unreadable.
var allNotes = annotation.Set{control.Notes, backup.Notes, mirror.Notes}
