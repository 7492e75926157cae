package replica

// Validation says how the keys and the values of a topic's records are checked against the schema registry, in this order.
type Validation [2]SchemaRule

// SchemaRule is the validation of keys or of values.
type SchemaRule struct {
	IsOn       bool
	IsFull     bool // the data must fit the schema
	IsStrict   bool // and also its formats
	OnlyCounts bool
	// Subject is the subject that must have the schema. With HasRecordName, the name of the schema's record is appended to it.
	Subject       string
	HasRecordName bool
}

// IsOn reports whether keys or values are checked.
func (v *Validation) IsOn() bool { return v[0].IsOn || v[1].IsOn }

// Refuses reports whether records can be refused.
func (v *Validation) Refuses() bool {
	return v[0].IsOn && !v[0].OnlyCounts || v[1].IsOn && !v[1].OnlyCounts
}
