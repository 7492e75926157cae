package mutant

// Mistakes of the schema registry.
const (
	// SchemaIDsFromLog takes the next id of a schema from the registry's log alone, which a restore takes back.
	SchemaIDsFromLog Mistake = 80
	// FailoverKeepsSchemaIDs lets a registry go on with the next id after its mirror has ended.
	FailoverKeepsSchemaIDs Mistake = 81
)
