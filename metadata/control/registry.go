package control

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/wire"
)

// SchemasTopic has the state of the schema registry.
const SchemasTopic = "__kraftgo_schemas"

// SchemasTopicSettings returns the settings of [SchemasTopic], which no client can change.
func SchemasTopicSettings() []Setting {
	return []Setting{
		{"cleanup.policy", new("compact")}, {"compression.type", new("producer")}, {"durability", new("fsync")}, {"min.insync.replicas", new("2")},
		{"segment.bytes", new("104857600")}, {"unclean.leader.election.enable", new("false")},
	}
}

// checkNewSchemasTopic refuses to create the topic of the schemas for a client, or too early.
func checkNewSchemasTopic(t NewTopic) *Refusal {
	if t.Name == SchemasTopic && !t.AllowFewerReplicas {
		return refuse(wire.ErrInvalidRequest, "Creation of internal topic %s is prohibited.", t.Name)
	}
	return nil
}

// checkSchemasDeletion refuses the deletion of the topic of the schemas while a registered broker has a replica.
func checkSchemasDeletion(m *metadata.Image, t *metadata.Topic) *Refusal {
	if t.Name != SchemasTopic || !slices.ContainsFunc(t.Partitions[0].Replicas, func(id wire.BrokerID) bool { return m.Broker(id) != nil }) {
		return nil
	}
	return refuse(wire.ErrPolicyViolation, "%s has all schemas, and cannot be deleted. 'kraftgo schema delete' deletes subjects.", t.Name)
}

// checkSchemasSettings refuses changes of the settings of the topic of the schemas, but for the throttles of a move.
func checkSchemasSettings(r metadata.Resource, records []metadata.Record) *Refusal {
	if r == topicResource(SchemasTopic) && slices.ContainsFunc(records, func(record metadata.Record) bool {
		k := config.Lookup(config.Topic, record.(*metadata.ConfigRecord).Name)
		return k == nil || !k.NamesReplicas()
	}) {
		return refuse(wire.ErrPolicyViolation, "The settings of %s are fixed, since it has all schemas.", SchemasTopic)
	}
	return nil
}

// WantsRegistry reports whether the nodes of a cluster open the listener of the schema registry unasked.
func WantsRegistry(m *metadata.Image) bool { return m.Config(registryNotes)[listenKey] == "true" }

// The notes about the schema registry.
var registryNotes = metadata.Resource{Type: metadata.ResourceRegistry}

var (
	listenKey   = annotation.RegistryListens.Key
	reservedKey = annotation.ReservedSchemaID.Key
	skippedKey  = annotation.SkippedSchemaID.Key
)

// SchemaIDBlockSize is how many ids a leader of the registry reserves at once. The rest of a block is lost with its leadership.
const SchemaIDBlockSize = 20

// ReservedSchemaIDs returns the highest id of a schema that is reserved, and the highest one that must not be given any more.
// While a note cannot be read, no id counts as reserved, and none may be given.
func ReservedSchemaIDs(m *metadata.Image) (highest, skipped int32) {
	highest, highestErr := annotation.ReservedSchemaID.Read(m, "")
	skipped, skippedErr := annotation.SkippedSchemaID.Read(m, "")
	if highestErr != nil || skippedErr != nil {
		return 0, math.MaxInt32
	}
	return highest, skipped
}

func noteSchemaID(key string, id int64) metadata.Record {
	return &metadata.ConfigRecord{Resource: registryNotes, Name: key, Value: new(strconv.FormatInt(min(id, math.MaxInt32), 10))}
}

// ReserveSchemaIDs plans a block of ids above an id, and above all that are reserved. It returns the first one.
func ReserveSchemaIDs(m *metadata.Image, above int32) ([]metadata.Record, int32, *Refusal) {
	if err := notesOfSchemaIDs.Check(m); err != nil {
		return nil, 0, refuse(wire.ErrPolicyViolation, "No schema gets an id, since %v. See 'kraftgo cluster health'.", err)
	}
	highest, _ := ReservedSchemaIDs(m)
	if above = max(above, highest); above > math.MaxInt32-SchemaIDBlockSize {
		return nil, 0, refuse(wire.ErrPolicyViolation, "No id is left for a schema: they end at %d.", math.MaxInt32-SchemaIDBlockSize)
	}
	return []metadata.Record{noteSchemaID(reservedKey, int64(above)+SchemaIDBlockSize)}, above + 1, nil
}

// lostSchemaIDs is more than a registry gives while its copy is behind.
const lostSchemaIDs = 1_000_000

// LastForeignSchemaID returns up to which id another registry may give ids, if it has given this
// one. Imports, mirrors and restores all skip these. Half of the remaining ids always stay usable.
func LastForeignSchemaID(given int32) int32 {
	return given + min(lostSchemaIDs, (math.MaxInt32-given)/2)
}

// SkipSchemaIDs plans that new ids begin far above the present ones, since the registry of which this is a copy may have
// given more. One further id is skipped for each second of the copy's age, so that two restores of one point differ too.
func SkipSchemaIDs(m *metadata.Image, age time.Duration) []metadata.Record {
	if notesOfSchemaIDs.Check(m) != nil {
		return nil // no id is given until RepairNote, which skips too
	}
	highest, before := ReservedSchemaIDs(m)
	skipped := int64(LastForeignSchemaID(max(highest, before))) + max(0, int64(age/time.Second))
	return []metadata.Record{noteSchemaID(reservedKey, skipped), noteSchemaID(skippedKey, skipped)}
}

// Validation returns the value of schema.validation.PART that is in force for a topic. part is "key" or "value".
func Validation(m *metadata.Image, topic, part string) string {
	own := m.Config(topicResource(topic))
	if value, ok := own["schema.validation."+part]; ok {
		return strings.ToLower(strings.TrimSpace(value))
	}
	if isTrue(own["confluent."+part+".schema.validation"]) {
		return config.ValidationID
	}
	return config.ValidationOff
}
