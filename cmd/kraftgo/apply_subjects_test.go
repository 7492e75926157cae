package main

import (
	"fmt"
	"strings"
	"testing"
)

const subjectsFile = `schemaLevel: full
subjects:
- name: bills-value
  file: bill.proto
  references: [{name: money.proto, subject: money}]
- {name: money, file: money.proto}
- {name: users-value, file: user.json, level: none}
- name: orders-value
  schema: '` + orderV1 + `'
`

// subjectsInTurns has two subjects that refer to each other's versions.
const subjectsInTurns = `subjects:
- name: a
  level: none
  versions:
  - {schema: '{"type":"integer"}'}
  - {version: 2, schema: '{"$ref":"b.json"}', references: [{name: b.json, subject: b, version: 1}]}
- name: b
  level: none
  versions:
  - {version: 1, schema: '{"type":"number"}'}
  - {schema: '{"$ref":"a.json"}', references: [{name: a.json, subject: a, version: 2}]}
`

func TestApplyAndExportSubjects(t *testing.T) {
	startBroker(t, nil)
	t.Chdir(t.TempDir())
	if got := must(t, "", "export"); strings.Contains(got, "subjects") || strings.Contains(got, "schemaLevel") {
		t.Errorf("the export of a cluster without subjects is\n%s\nwant nothing about the registry in it", got)
	}
	for name, text := range map[string]string{"all.yaml": subjectsFile, "bill.proto": billProto, "money.proto": moneyProto, "user.json": "\ufeff" + userJSON} {
		writeIn(t, ".", name, text)
	}
	ends(t, 3, "", "apply . --dry-run", "registry schemaLevel: level BACKWARD -> FULL", "+ subject money: new version 1, PROTOBUF + subject bills-value")
	ends(t, 0, "", "apply .", "made 6 changes")
	ends(t, 0, "", "apply . --prune", "nothing to change")
	writeIn(t, ".", "money.proto", strings.Replace(moneyProto, "}", "string currency = 2; }", 1))
	ends(t, 0, "", "apply all.yaml", "~ subject money: new version 2", "~ subject bills-value: new version 2")
	ends(t, 0, "", "schema show bills-value", "money.proto=money:2")
	applies(t, subjectsInTurns, 0, nil, "+ subject a: new version 1, JSON + subject b: new version 1, JSON ~ subject a: new version 2, JSON ~ subject b")
	t.Run("refusals", testSubjectRefusals)
	t.Run("export", testExportedSubjects)
}

func testSubjectRefusals(t *testing.T) {
	check := staysAsItIs(t)
	const first = "topics: [{name: fresh}]\nsubjects:\n- {name: fine, schema: '\"int\"'}\n"
	for _, c := range []struct {
		entry string
		code  int
		want  string
	}{
		{"{name: orders-value, schema: '" + orderBroken + "'}", 2, "subject orders-value has the level FULL, which does not allow the schema"},
		{"{name: orders-value, version: 2, schema: '" + orderBroken + "'}", 2, "subject orders-value has the level FULL"},
		{fmt.Sprintf("{name: c, versions: [{schema: '%s'}, {schema: '%s'}]}", orderV1, orderBroken), 2, "subject c has the level FULL"},
		{"{name: users-value, level: default, schema: '{\"type\":\"integer\"}'}", 2, "subject users-value has the level FULL"},
		{"{name: c, file: bill.proto}", 2, "subject c: bill.proto is not valid as PROTOBUF"},
		{"{name: c, file: bill.proto, references: [{name: money.proto, subject: money, version: 9}]}", 2, "the reference money.proto names a version of subject money that is neither"},
		{"{name: c, file: bill.proto, references: [{name: money.proto, subject: c}]}", 2, "the reference money.proto needs a version of subject c"},
		{"{name: money, delete: true}", 2, "subject money cannot be deleted, since version 1 of subject bills-value refers to it"},
		{"{name: c, file: missing.avsc}", 1, "file: open missing.avsc"},
		{"{name: c, schema: {type: int}}", 1, "schema: want a text"},
		{"{name: c, level: sideways}", 1, "level: there is no level"},
		{"{name: c}", 1, "subject c has nothing to apply"},
	} {
		applies(t, first+"- "+c.entry, c.code, withPrune, ":4: "+c.want)
	}
	must(t, "", "schema", "mode", "readonly")
	applies(t, first, 2, nil, ":3: subject fine cannot be changed in the mode READONLY")
	must(t, "", "schema", "mode", "--unset")
	applies(t, "subjects: []", 0, withPrune, "nothing to change")
	applies(t, "subjects: [{name: users-value, delete: true}]", 0, nil, "only --prune deletes it")
	check()
}

func testExportedSubjects(t *testing.T) {
	// The history of this subject does not keep its present level, and its text needs escapes.
	hostile := strings.Replace(orderBroken, `"name":"Order"`, "\"name\":\"Order\",\"doc\":\"\u202e \u0085\"", 1)
	applies(t, fmt.Sprintf("subjects: [{name: orders-value, level: none, schema: %+q}]", hostile), 0, nil, "new version 2")
	must(t, "", "schema", "level", "orders-value", "--unset")
	exported := must(t, "", "export")
	applies(t, exported, 0, withDryRun, "nothing to change")
	applies(t, must(t, "", "export", "--format", "json"), 0, withDryRun, "nothing to change")
	must(t, "", "schema", "delete", "bills-value", "1")
	must(t, "", "schema", "delete", "money", "1")
	withGaps := must(t, "", "export", "--only", "subjects")

	applies(t, "subjects: [{name: money, delete: true}, {name: bills-value, delete: true}]", 0, withPrune, "- subject bills-value: softly - subject money: softly")
	ends(t, 0, "", "schema list money --deleted", "money PROTOBUF - - - 1-2")
	applies(t, withGaps, 0, nil, "+ subject money: new version 3, PROTOBUF, which the files call 2")
	ends(t, 0, "", "schema show bills-value", "money.proto=money:3")
	applies(t, withGaps, 0, withDryRun, "nothing to change")

	startBroker(t, nil)
	applies(t, exported, 0, nil, "new version 2, AVRO, although the level FULL would refuse it")
	if got := must(t, "", "export"); got != exported {
		t.Errorf("the export of the second cluster is\n%s\nwant\n%s", got, exported)
	}
}
