package declare

import (
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// Section is a key at the top of a file.
type Section string

// The sections.
const (
	Topics Section = "topics"
	Groups Section = "groups"
	Users  Section = "users"
	ACLs   Section = "acls"
	Quotas Section = "quotas"

	// Subjects are those of the cluster's own schema registry. An export of them has the registry's level too.
	Subjects Section = "subjects"
)

// Sections has all sections, in the order in which they are written.
var Sections = []Section{Topics, Groups, Users, ACLs, Quotas, Subjects}

// State is what files say about a cluster, or what a cluster has.
type State struct {
	// has says which sections are there, even as an empty list. Only these are pruned.
	has    map[Section]bool
	topics []topic
	groups []group
	users  []user
	acls   []acl
	quotas []quota

	subjects    []subject
	schemaLevel level // of the whole registry
}

type topic struct {
	at         Place
	name       string
	partitions count
	replicas   count
	settings   []setting
	isDeleted  bool
}

// count is a number that a file may leave out. It is 0 then.
type count struct {
	at Place
	n  int
}

type group struct {
	at       Place
	name     string
	settings []setting
}

type setting struct {
	at      Place
	name    string
	value   string // in the form that canonicalValue returns
	isUnset bool   // the setting is to have its default
	hasUnit bool   // the file has the value with a unit
}

// change returns what the setting asks of the brokers.
func (s setting) change() operate.SettingChange {
	if s.isUnset {
		return operate.SettingChange{Name: s.name}
	}
	return operate.SettingChange{Name: s.name, Value: &s.value, HasUnit: s.hasUnit}
}

type user struct {
	at         Place
	name       string
	mechanisms []string         // nil: those that the user has, and both for a new user
	iterations map[string]int32 // by mechanism; may lack some
	isDeleted  bool

	passwordAt                     Place
	passwordFile, passwordVariable string
	password                       string // "": none is supplied
}

type acl struct {
	at Place
	access.ACL
}

type quota struct {
	at Place
	access.Quotas
}

type subject struct {
	at        Place
	name      string
	level     level
	versions  []version // the oldest first
	isDeleted bool
}

// level is a level of compatibility.
type level struct {
	at   Place
	name string // "": it stays as it is; defaultLevel: it is removed
}

type version struct {
	at Place
	// label is the number by which references in the files name it. The registry may give it another one.
	label      count
	file       string          // "": the schema is in the YAML file
	schema     subjects.Schema // only an export has the references here
	references []reference
}

type reference struct {
	at            Place
	name, subject string
	number        int32 // 0: the last version in the files, or else the latest in the registry
}
