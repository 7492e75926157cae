package commandtest

// Schemas of each type. OrderV2 is compatible with OrderV1, and OrderBroken is not.
const (
	OrderV1     = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`
	OrderV2     = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"note","type":"string","default":""}]}`
	OrderBroken = `{"type":"record","name":"Order","fields":[{"name":"id","type":"string"},{"name":"shop","type":"int"}]}`
	MoneyProto  = "syntax = \"proto3\";\npackage shop;\nmessage Money { int64 cents = 1; }\n"
	BillProto   = "syntax = \"proto3\";\npackage shop;\nimport \"money.proto\";\nmessage Bill { Money sum = 1; }\nmessage Refund { Money sum = 1; string why = 2; }\n"
	UserJSON    = `{"type":"object","properties":{"name":{"type":"string"}},"required":["name"],"additionalProperties":false}`
)
