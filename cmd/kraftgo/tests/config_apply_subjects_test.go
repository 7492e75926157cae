package tests

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

const subjectsFile = `schemaLevel: full
subjects:
- name: bills-value
  file: bill.proto
  references: [{name: money.proto, subject: money}]
- {name: money, file: money.proto}
- {name: users-value, file: user.json, level: none}
- name: orders-value
  schema: '` + commandtest.OrderV1 + `'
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
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	t.Chdir(t.TempDir()) // for relative file names; this rules out t.Parallel
	if got := sh.Must(t, "", "export"); strings.Contains(got, "subjects") || strings.Contains(got, "schemaLevel") {
		t.Errorf("the export of a cluster without subjects is\n%s\nwant nothing about the registry in it", got)
	}
	for name, text := range map[string]string{"all.yaml": subjectsFile, "bill.proto": commandtest.BillProto, "money.proto": commandtest.MoneyProto, "user.json": "\ufeff" + commandtest.UserJSON} {
		commandtest.WriteIn(t, ".", name, text)
	}
	sh.Ends(t, 3, "", "apply . --dry-run", "registry schemaLevel: level BACKWARD -> FULL", "+ subject money: new version 1, PROTOBUF + subject bills-value")
	sh.Ends(t, 0, "", "apply .", "made 6 changes")
	sh.Ends(t, 0, "", "apply . --prune", "nothing to change")
	commandtest.WriteIn(t, ".", "money.proto", strings.Replace(commandtest.MoneyProto, "}", "string currency = 2; }", 1))
	sh.Ends(t, 0, "", "apply all.yaml", "~ subject money: new version 2", "~ subject bills-value: new version 2")
	sh.Ends(t, 0, "", "schema show bills-value", "money.proto=money:2")
	applies(t, sh, subjectsInTurns, 0, nil, "+ subject a: new version 1, JSON + subject b: new version 1, JSON ~ subject a: new version 2, JSON ~ subject b")
	t.Run("refusals", func(t *testing.T) { testSubjectRefusals(t, sh.Clone()) })
	t.Run("export", func(t *testing.T) { testExportedSubjects(t, sh.Clone()) })
}

func testSubjectRefusals(t *testing.T, sh *commandtest.Shell) {
	check := staysAsItIs(t, sh)
	const first = "topics: [{name: fresh}]\nsubjects:\n- {name: fine, schema: '\"int\"'}\n"
	for _, c := range []struct {
		entry string
		code  int
		want  string
	}{
		{"{name: orders-value, schema: '" + commandtest.OrderBroken + "'}", 2, "subject orders-value has the level FULL, which does not allow the schema"},
		{"{name: orders-value, version: 2, schema: '" + commandtest.OrderBroken + "'}", 2, "subject orders-value has the level FULL"},
		{fmt.Sprintf("{name: c, versions: [{schema: '%s'}, {schema: '%s'}]}", commandtest.OrderV1, commandtest.OrderBroken), 2, "subject c has the level FULL"},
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
		applies(t, sh, first+"- "+c.entry, c.code, withPrune, ":4: "+c.want)
	}
	sh.Must(t, "", "schema", "mode", "readonly")
	applies(t, sh, first, 2, nil, ":3: subject fine cannot be changed in the mode READONLY")
	sh.Must(t, "", "schema", "mode", "--unset")
	applies(t, sh, "subjects: []", 0, withPrune, "nothing to change")
	applies(t, sh, "subjects: [{name: users-value, delete: true}]", 0, nil, "only --prune deletes it")
	check()
}

func testExportedSubjects(t *testing.T, sh *commandtest.Shell) {
	// The history of this subject does not keep its present level, and its text needs escapes.
	hostile := strings.Replace(commandtest.OrderBroken, `"name":"Order"`, "\"name\":\"Order\",\"doc\":\"\u202e \u0085\"", 1)
	applies(t, sh, fmt.Sprintf("subjects: [{name: orders-value, level: none, schema: %+q}]", hostile), 0, nil, "new version 2")
	sh.Must(t, "", "schema", "level", "orders-value", "--unset")
	exported := sh.Must(t, "", "export")
	applies(t, sh, exported, 0, withDryRun, "nothing to change")
	applies(t, sh, sh.Must(t, "", "export", "--format", "json"), 0, withDryRun, "nothing to change")
	sh.Must(t, "", "schema", "delete", "bills-value", "1")
	sh.Must(t, "", "schema", "delete", "money", "1")
	withGaps := sh.Must(t, "", "export", "--only", "subjects")

	applies(t, sh, "subjects: [{name: money, delete: true}, {name: bills-value, delete: true}]", 0, withPrune, "- subject bills-value: softly - subject money: softly")
	sh.Ends(t, 0, "", "schema list money --deleted", "money PROTOBUF - - - 1-2")
	applies(t, sh, withGaps, 0, nil, "+ subject money: new version 3, PROTOBUF, which the files call 2")
	sh.Ends(t, 0, "", "schema show bills-value", "money.proto=money:3")
	applies(t, sh, withGaps, 0, withDryRun, "nothing to change")

	sh.StartBroker(t, nil)
	applies(t, sh, exported, 0, nil, "new version 2, AVRO, although the level FULL would refuse it")
	if got := sh.Must(t, "", "export"); got != exported {
		t.Errorf("the export of the second cluster is\n%s\nwant\n%s", got, exported)
	}
}

func TestRequestsDoNotGrowWithSubjects(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	const count = 40
	file := "subjects:\n- {name: base, schema: '{\"type\": \"integer\"}', type: json}\n"
	for i := range count {
		file += fmt.Sprintf(`- {name: s%d, level: none, versions: [{type: json, schema: '{"$ref": "b"}', references: [{name: b, subject: base}]}, {schema: '"long"'}]}`+"\n", i)
	}
	written := commandtest.WriteFile(t, file)
	sh.Must(t, "", "apply", written)
	exported := trafficOf(t, sh, "export", "--only", "subjects")
	if exported.requests >= count/2 || strings.Count(exported.output, `"long"`) != count {
		t.Errorf("the export of %d subjects takes %d requests, want a few, and all versions:\n%s", count, exported.requests, exported.output)
	}
	for _, path := range []string{written, commandtest.WriteFile(t, exported.output)} {
		if plan := trafficOf(t, sh, "apply", path, "--dry-run"); plan.requests >= count/2 {
			t.Errorf("the comparison of %d subjects takes %d requests, want a few", count, plan.requests)
		}
	}
}
