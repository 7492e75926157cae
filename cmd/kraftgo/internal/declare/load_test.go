package declare

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func load(text string) (*State, error) {
	return Load(Input{Paths: []string{"-"}, Stdin: strings.NewReader(text)})
}

func mustLoad(t *testing.T, text string) *State {
	t.Helper()
	s, err := load(text)
	if err != nil {
		t.Fatalf("%v, in:\n%s", err, text)
	}
	return s
}

func yamlOf(t *testing.T, s *State) string {
	t.Helper()
	text, err := s.Document().YAML()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestMistakesAreReportedWithTheirLines(t *testing.T) {
	const topic, user, acl = "topics:\n- name: a\n", "users:\n- name: a\n", "acls:\n- user: a\n"
	for text, want := range map[string]string{
		"# nothing\n---\n":                               "the input is empty",
		"```yaml\ntopics: []\n```":                       ":1: this line belongs to Markdown",
		"topics:\n- name:\u00a0a\n  partitions: 1":       ":2: this line has a no-break space",
		"users:\n- name: a\u00a0":                        ":2: name: \"a\\u00a0\" has an invisible character",
		"topics: []\nusers: []\nacls: @":                 ":3: not valid YAML: found character",
		"topic: []":                                      `:1: the file has no key "topic"; did you mean topics?`,
		"topics:\n  a: {}":                               ":1: topics: want a list",
		"topics:\n- a":                                   ":2: a topic: want lines of the form KEY: VALUE",
		"topics:\n- partitions: 1":                       ":2: this topic has no name",
		"topics:\n- name: a b":                           ":2: not a valid name",
		"topics:\n- name: __consumer_offsets":            ":2: brokers keep the topic",
		"topics:\n- name: a.b\n- name: a_b":              ":3: a topic that differs from a_b",
		"topics:\n- name: !env A":                        ":2: name: the tag !env",
		topic + "  replicationFactor: 3":                 "did you mean replicas?",
		topic + "  partitions: 0":                        `:3: partitions: "0": want a whole number from 1`,
		topic + "  partitions:":                          ":3: partitions has no value",
		topic + "  name: b":                              ":3: name is in line 2 already",
		topic + "---\n" + topic:                          ":5: topic a is described at standard input:2 already",
		topic + "\tpartitions: 1":                        ":3: YAML is indented with spaces",
		topic + "# caf\xe9":                              ":3: this line is not UTF-8",
		topic + "  delete: true\n  partitions: 1":        ":3: delete goes only with name",
		topic + "  delete: maybe":                        ":3: delete: \"maybe\": want true or false",
		topic + "  settings:\n    retention.ms:":         ":4: retention.ms has no value",
		topic + "  settings:\n    retention.ms: 1.000":   ":4: retention.ms: \"1.000\": want a whole number",
		topic + "  settings:\n    retention.ms: 1M":      `:4: retention.ms=1M: "M" is no unit`,
		topic + "  settings: {x: 1}\n  unset: [x]":       ":4: unset: x is also under settings",
		user + "  password: hunter2":                     ":3: a password does not belong in this file",
		user + "  passwordVariable: TEST_NOT_SET":        ":3: the password of user a: the variable TEST_NOT_SET is not set",
		user + "  passwordFile: missing":                 ":3: the password of user a: open missing",
		user + "  mechanisms: [plain]":                   `:3: no mechanism "plain"`,
		user + "  iterations: 1":                         "from 4096 to 16384",
		acl + "  allow: [raed]\n  topic: t":              `:3: no operation "raed"; did you mean read?`,
		acl + "  allow: []\n  topic: t":                  ":3: allow has no operation",
		acl + "  allow: read\n  topic: t\n  group: g":    ":2: this ACL has topic and group",
		acl + "  topic: t":                               ":2: this ACL needs one of the keys allow, deny",
		acl + "  allow: read\n  topic: *\n":              `:4: a * needs quotes`,
		acl + "  allow: read\n  topic: \u201c*\u201d":    ":4: topic: \u201c*\u201d has typographic quotes",
		acl + "  allow: alter\n  cluster: false":         ":4: there is one cluster",
		"quotas:\n- produce: 1MB":                        ":2: for whom is this quota?",
		"quotas:\n- user: a":                             ":2: this quota has no limit",
		"quotas:\n- user: a\n  connections: 1":           ":3: connections does not go with these clients",
		"quotas:\n- user: a\n  produce: 0":               ":3: produce: \"0\": want a whole number of bytes",
		"topics:\n- &self {<<: *self, \"\\e[2J\": true}": `:2: a topic has no key "\x1b[2J"`,
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error with %q and no password", text, err, want)
		}
	}
}

func TestAllMistakesAreReportedAtOnce(t *testing.T) {
	text := "topics:\n"
	for i := range maxListedProblems + 2 {
		text += fmt.Sprintf("- {name: t%d, partitions: none}\n", i)
	}
	if _, err := load(text); err == nil || strings.Count(err.Error(), "\n") != maxListedProblems || !strings.HasSuffix(err.Error(), "and 2 more") {
		t.Errorf("got %v, want %d lines and the number of the others", err, maxListedProblems)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const plain = "topics:\n- name: '007'\n  partitions: 10\n  replicas: 1\n  settings:\n    cleanup.policy: compact,delete\n    retention.ms: 604800000\n"
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plain)
	if err != nil {
		t.Fatal(err)
	}
	want := yamlOf(t, mustLoad(t, plain))
	for _, text := range []string{
		utf16, "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"), "---\n" + plain + "---\n",
		strings.NewReplacer("'007'", "007", ": 10", ": 010").Replace(plain),
		strings.Replace(plain, "604800000", "1w", 1), strings.Replace(plain, "604800000", "6.048e+08", 1), strings.Replace(plain, "604800000", "604_800_000", 1),
		strings.Replace(plain, "compact,delete", "[delete, compact]", 1),
		"x-base: &base {partitions: 1, replicas: 1}\n" + strings.Replace(plain, "replicas: 1", "<<: *base", 1),
		"{\n\t\"topics\": [{\"name\": \"007\", \"partitions\": 10, \"replicas\": \"1\",\n\t\t\"settings\": {\"cleanup.policy\": \"delete, compact\", \"retention.ms\": 604800000}}]\n}",
	} {
		if got := yamlOf(t, mustLoad(t, text)); got != want {
			t.Errorf("%q is read as\n%s\nwant\n%s", text, got, want)
		}
	}
}

// A template that has lost its loop leaves a bare key, which must not prune everything.
func TestOnlyAListMakesASection(t *testing.T) {
	if s := mustLoad(t, "users:\nacls: []\n"); s.has[Users] || !s.has[ACLs] || s.has[Quotas] {
		t.Errorf("the sections are %v, want only acls", s.has)
	}
}

// A mounted ConfigMap has each file twice: in a hidden directory, and as a link.
func TestDirectoriesAndPasswords(t *testing.T) {
	dir := writeFiles(t, map[string]string{
		"..data/a.yaml": "users: [{name: a, passwordFile: secrets/a}, {name: b, passwordVariable: TEST_PASSWORD}]",
		"team/c.YML":    "users: [{name: c}, {name: d}, {name: ../README}]", "README": "not YAML: [",
		"secrets/a": "\ufeff of a \r\n", "secrets/b": "not used", "secrets/c": "of c",
	})
	if err := os.Symlink("..data/a.yaml", filepath.Join(dir, "a.yaml")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TEST_PASSWORD", "of b\n")
	s, err := Load(Input{Paths: []string{dir}, PasswordDir: filepath.Join(dir, "secrets")})
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, u := range s.users {
		got += u.name + "=" + u.password + ";"
	}
	if want := "a= of a ;b=of b;c=of c;d=;../README=;"; got != want {
		t.Errorf("the passwords are %q, want %q", got, want)
	}
	if _, err := Load(Input{Paths: []string{filepath.Join(dir, "secrets")}}); err == nil || !strings.Contains(err.Error(), "has no file") {
		t.Errorf("a directory without YAML: got %v, want an error", err)
	}
	if _, err := Load(Input{Paths: []string{dir}, PasswordDir: filepath.Join(dir, "typo")}); err == nil || !strings.Contains(err.Error(), "--password-dir") {
		t.Errorf("a missing directory of passwords: got %v, want an error", err)
	}
}

// Each input is refused with a text, or gives topics that are read again as they were written.
func FuzzParse(f *testing.F) {
	sample, err := os.ReadFile("testdata/cluster.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(sample)
	f.Add([]byte("x-a: &a {<<: [*a, *a], name: t}\ntopics: [*a]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		p := newParser()
		if p.parseFile("f", "", text); len(p.problems) > 0 {
			if lines := strings.Count(p.problems[:1].Error(), "\n"); lines > 0 {
				t.Fatalf("the problem %q has several lines, want one", p.problems[0])
			}
			return
		}
		for _, topic := range p.state.topics {
			topic.partitions.n, topic.replicas.n, topic.settings = 1, 1, nil
			s := &State{has: map[Section]bool{Topics: true}}
			s.topics = append(s.topics, topic)
			if got := mustLoad(t, yamlOf(t, s)).topics[0].name; got != topic.name {
				t.Fatalf("topic %q is read again as %q", topic.name, got)
			}
		}
	})
}
