package control

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/notebook"
	"github.com/kraftgo/kraftgo/wire"
)

var (
	unreachedNotes     = notebook.JSON[Unreached](notebook.Unreached)
	startSettingsNotes = notebook.JSON[StartSettings](notebook.StartSettings)
	slowNotes          = notebook.JSON[SlowNote](notebook.AsideForSlowness)
	probationNotes     = notebook.JSON[SlowNote](notebook.Probation)
	moveNotes          = notebook.JSON[moveNote](notebook.Move)

	notesOfBrokers   = notebook.Set{unreachedNotes, slowNotes, probationNotes, startSettingsNotes, notebook.Successor, notebook.Spared}
	notesOfBalancer  = notebook.Set{moveNotes, notebook.Spared}
	notesOfSchemaIDs = notebook.Set{notebook.ReservedSchemaID, notebook.SkippedSchemaID}
)

// Notes has the notes that this package decodes.
var Notes = notebook.Set{
	notesOfBrokers, moveNotes, notesOfSchemaIDs, notebook.RegistryListens, notebook.KeptSetting, notebook.AuthorGroups, notebook.ReservedName,
}

// isUnreadable reports whether a broker has a note with this key that cannot be read.
func isUnreadable(m *metadata.Image, id wire.BrokerID, key string) bool {
	resource := brokerNotes(id)
	if _, ok := m.Config(resource)[key]; !ok {
		return false
	}
	at := notebook.Place{Resource: resource.Name, Key: key}
	return slices.ContainsFunc(notesOfBrokers.Unreadable(m), func(e *notebook.Error) bool { return e.At == at })
}

// IsNoteRepair reports whether a client's change of settings is meant for [RepairNote].
func IsNoteRepair(r metadata.Resource, ops []Alteration) bool {
	return r == allBrokers && len(ops) == 1 && ops[0].Op == OpSet && ops[0].Value != nil && strings.HasPrefix(ops[0].Name, notebook.RepairPrefix)
}

// RepairNote plans that an unreadable note is replaced or removed. It never changes a readable one
// to a client's value.
func RepairNote(m *metadata.Image, all notebook.Set, setting, value string) ([]metadata.Record, *Refusal) {
	e := all.Find(m, setting)
	if e == nil {
		return nil, refuse(wire.ErrInvalidConfig, "%.80q names no note that the controller cannot read: see 'kraftgo cluster health'.", setting)
	}
	records, err := all.Repair(m, e, value)
	if err != nil {
		return nil, refuse(wire.ErrInvalidConfig, "The note stays as it is: %.500s.", err.Error())
	}
	// A skip of ids may have been left out while they were unreadable. A mirror without its
	// definition may have copied a registry, which has given more ids.
	concernsIDs := e.Kind == notebook.ReservedSchemaID.Kind || e.Kind == notebook.SkippedSchemaID.Kind || e.Kind == notebook.MirrorDefinition
	if concernsIDs && m.Topic(SchemasTopic) != nil {
		records = append(records, SkipSchemaIDs(m.With(records...), 0)...)
	}
	return records, nil
}
