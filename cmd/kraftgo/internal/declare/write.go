package declare

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Document is an exported [State] in the form of a file. [Load] also reads its JSON. A section is
// nil if it was not exported.
type Document struct {
	Topics *[]topicEntry `json:"topics,omitempty" yaml:"topics,omitempty"`
	Groups *[]groupEntry `json:"groups,omitempty" yaml:"groups,omitempty"`
	Users  *[]userEntry  `json:"users,omitempty" yaml:"users,omitempty"`
	ACLs   *[]aclEntry   `json:"acls,omitempty" yaml:"acls,omitempty"`
	Quotas *[]quotaEntry `json:"quotas,omitempty" yaml:"quotas,omitempty"`

	SchemaLevel string          `json:"schemaLevel,omitempty" yaml:"schemaLevel,omitempty"`
	Subjects    *[]subjectEntry `json:"subjects,omitempty" yaml:"subjects,omitempty"`
}

type topicEntry struct {
	Name       name             `json:"name" yaml:"name"`
	Partitions int              `json:"partitions" yaml:"partitions"`
	Replicas   int              `json:"replicas,omitempty" yaml:"replicas,omitempty"`
	Settings   map[name]literal `json:"settings,omitempty" yaml:"settings,omitempty"`
}

type groupEntry struct {
	Name     name             `json:"name" yaml:"name"`
	Settings map[name]literal `json:"settings" yaml:"settings"`
}

type userEntry struct {
	Name       name     `json:"name" yaml:"name"`
	Mechanisms []string `json:"mechanisms" yaml:"mechanisms,flow"`
	Iterations any      `json:"iterations,omitempty" yaml:"iterations,omitempty"` // a number, or one for each mechanism
}

type aclEntry struct {
	User            name     `json:"user,omitempty" yaml:"user,omitempty"`
	Principal       name     `json:"principal,omitempty" yaml:"principal,omitempty"`
	Allow           []string `json:"allow,omitempty" yaml:"allow,omitempty,flow"`
	Deny            []string `json:"deny,omitempty" yaml:"deny,omitempty,flow"`
	Topic           name     `json:"topic,omitempty" yaml:"topic,omitempty"`
	Group           name     `json:"group,omitempty" yaml:"group,omitempty"`
	Cluster         any      `json:"cluster,omitempty" yaml:"cluster,omitempty"` // true, or its name as a prefix
	TransactionalID name     `json:"transactionalId,omitempty" yaml:"transactionalId,omitempty"`
	DelegationToken name     `json:"delegationToken,omitempty" yaml:"delegationToken,omitempty"`
	TokensOf        name     `json:"tokensOf,omitempty" yaml:"tokensOf,omitempty"`
	Literal         bool     `json:"literal,omitempty" yaml:"literal,omitempty"`
	Host            name     `json:"host,omitempty" yaml:"host,omitempty"`
}

type quotaEntry struct {
	User            *name   `json:"user,omitempty" yaml:"user,omitempty"`
	DefaultUser     bool    `json:"defaultUser,omitempty" yaml:"defaultUser,omitempty"`
	ClientID        *name   `json:"clientId,omitempty" yaml:"clientId,omitempty"`
	DefaultClientID bool    `json:"defaultClientId,omitempty" yaml:"defaultClientId,omitempty"`
	Address         *name   `json:"address,omitempty" yaml:"address,omitempty"`
	DefaultAddress  bool    `json:"defaultAddress,omitempty" yaml:"defaultAddress,omitempty"`
	Produce         literal `json:"produce,omitempty" yaml:"produce,omitempty"`
	Fetch           literal `json:"fetch,omitempty" yaml:"fetch,omitempty"`
	Requests        literal `json:"requests,omitempty" yaml:"requests,omitempty"`
	TopicChanges    literal `json:"topicChanges,omitempty" yaml:"topicChanges,omitempty"`
	Connections     literal `json:"connections,omitempty" yaml:"connections,omitempty"`
}

// name is a text that a client has chosen.
type name string

var plainName = regexp.MustCompile(`^\w[ -~]*$`)

// MarshalYAML puts unusual names into double quotes, the only style that has escapes.
func (n name) MarshalYAML() (any, error) {
	if text := string(n); plainName.MatchString(text) || !utf8.ValidString(text) {
		return text, nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: string(n)}, nil
}

// literal is the value of a setting or a quota.
type literal string

// plainLiteral matches the values that need no quotes. Longer numbers get them, since programs such
// as Helm would round them to a float64.
var plainLiteral = regexp.MustCompile(`^(true|false|-?(0|[1-9]\d{0,14})(\.\d{1,6})?)$`)

// MarshalYAML writes numbers and booleans without quotes.
func (l literal) MarshalYAML() (any, error) {
	if plainLiteral.MatchString(string(l)) {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: string(l)}, nil
	}
	return name(l).MarshalYAML()
}

// YAML returns the text of the file. It has no character that a terminal would act on.
func (d Document) YAML() (string, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(d); err != nil {
		return "", err
	}
	err := encoder.Close()
	// The library leaves some invisible characters as they are. They are all within double quotes,
	// where YAML has the escapes of JSON.
	return escape.JSON(text.String()), err
}

// Document returns a state that [Client.Export] has made in the form of a file.
func (s *State) Document() Document {
	return Document{
		Topics: entries(s.has[Topics], s.topics, func(t topic) topicEntry {
			return topicEntry{name(t.name), t.partitions.n, t.replicas.n, settingsEntry(t.settings)}
		}),
		Groups: entries(s.has[Groups], s.groups, func(g group) groupEntry { return groupEntry{name(g.name), settingsEntry(g.settings)} }),
		Users:  entries(s.has[Users], s.users, newUserEntry),
		ACLs:   entries(s.has[ACLs], byAllButOperation(s.acls), newACLEntry),
		Quotas: entries(s.has[Quotas], s.quotas, newQuotaEntry),

		SchemaLevel: s.schemaLevel.name,
		Subjects:    entries(s.has[Subjects], s.subjects, newSubjectEntry),
	}
}

func entries[From, To any](hasSection bool, list []From, convert func(From) To) *[]To {
	if !hasSection {
		return nil
	}
	out := make([]To, len(list))
	for i, from := range list {
		out[i] = convert(from)
	}
	return &out
}

func settingsEntry(list []setting) map[name]literal {
	out := map[name]literal{}
	for _, s := range list {
		s.hasUnit = true // the cluster has the value, so it needs no second confirmation
		out[name(s.name)] = literal(s.change().Text())
	}
	return out
}

func newUserEntry(u user) userEntry {
	out := userEntry{Name: name(u.name), Mechanisms: u.mechanisms}
	for _, mechanism := range u.mechanisms {
		switch n := u.iterations[mechanism]; {
		case n != u.iterations[u.mechanisms[0]]:
			out.Iterations = u.iterations
		case n > access.MinIterations:
			out.Iterations = n
		}
	}
	return out
}

// byAllButOperation groups the ACLs that differ only in their operation.
func byAllButOperation(list []acl) (groups [][]access.ACL) {
	index := map[access.ACL]int{}
	for _, a := range list {
		key := a.ACL
		key.Operation = 0
		if _, ok := index[key]; !ok {
			index[key], groups = len(groups), append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], a.ACL)
	}
	return groups
}

func newACLEntry(list []access.ACL) (out aclEntry) {
	a := list[0]
	if short := strings.TrimPrefix(a.Principal, "User:"); short != "" && syntax.PrincipalOf(short) == a.Principal {
		out.User = name(short)
	} else {
		out.Principal = name(a.Principal)
	}
	operations := &out.Allow
	if a.Deny {
		operations = &out.Deny
	}
	for _, each := range list {
		*operations = append(*operations, access.CommandWord(each.Operation))
	}
	resource := name(a.Name)
	if a.Prefix {
		resource += "*"
	}
	out.Literal = !a.Prefix && a.Name != "*" && strings.HasSuffix(a.Name, "*")
	switch {
	case a.Type != auth.Cluster:
		// The fields are in the order of resourceTypes.
		*[]*name{&out.Topic, &out.Group, nil, &out.TransactionalID, &out.DelegationToken, &out.TokensOf}[slices.Index(resourceTypes, a.Type)] = resource
	case a.Prefix:
		out.Cluster = resource
	default:
		out.Cluster = true
	}
	if a.Host != access.AnyHost {
		out.Host = name(a.Host)
	}
	return out
}

func newQuotaEntry(q quota) (out quotaEntry) {
	part := func(key string) (_ *name, isDefault bool) {
		text, ok := q.Entity[key]
		return (*name)(text), ok && text == nil
	}
	out.User, out.DefaultUser = part(access.QuotaUser)
	out.ClientID, out.DefaultClientID = part(access.QuotaClientID)
	out.Address, out.DefaultAddress = part(access.QuotaAddress)
	rates := map[string]*literal{"produce": &out.Produce, "fetch": &out.Fetch, "requests": &out.Requests, "topicChanges": &out.TopicChanges, "connections": &out.Connections}
	for _, k := range syntax.QuotaKinds {
		if value, ok := q.Values[k.Key]; ok {
			*rates[quotaKey(k)] = literal(formatQuota(k, value))
		}
	}
	return out
}
