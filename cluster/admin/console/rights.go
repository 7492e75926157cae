package console

import (
	"cmp"
	"errors"
	"net/url"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

const readGrant = "read topic TOPIC"

// pageGrants has the rights that suffice for all parts of a page, by its route. changeKinds has those of changes.
var pageGrants = map[string]string{
	"GET /{$}":                     "describe cluster; describe topic TOPIC",
	"GET /topics":                  "describe topic TOPIC",
	"GET /topics/{topic}":          "describe,describe-configs topic TOPIC; describe group GROUP",
	"GET /topics/{topic}/records":  readGrant,
	"GET /topics/{topic}/record":   readGrant,
	"GET /topics/{topic}/download": readGrant,
	"GET /topics/{topic}/export":   readGrant,
	"GET /topics/{topic}/timers":   readGrant,
	"GET /topics/{topic}/analysis": readGrant,
	"GET /schemas":                 readGrant,
	"GET /schema":                  readGrant,
	"GET /subject":                 readGrant,
	"GET /subject/diff":            readGrant,
	"GET /subject/check":           readGrant,
	"POST /subject/check":          readGrant,
	"GET /groups":                  "describe group GROUP",
	"GET /group":                   "describe group GROUP; describe topic TOPIC",
	"GET /dead-letters":            "describe,describe-configs group GROUP; read topic LETTERS",
	"GET /clients":                 "describe cluster",
	"GET /client":                  "describe cluster; describe topic TOPIC; describe group GROUP",
	"GET /brokers":                 "describe cluster",
	"GET /broker":                  "describe,describe-configs cluster",
	"GET /connect":                 "describe cluster",
	"GET /connector":               "describe cluster",
	"GET /security":                "describe,describe-configs cluster",
	"GET /transactions":            "describe transactional-id ID; read topic TOPIC",
	"GET /mirrors":                 "describe cluster",
	"GET /mirror":                  "describe cluster; describe topic TOPIC",
	"GET /backup":                  "describe,describe-configs cluster; describe topic TOPIC",
}

// aclName returns the name by which ACLs know the session's user, or "" if that is not known.
func (s *session) aclName() string {
	switch {
	case s.id == "":
		return "ANONYMOUS"
	case s.user == unnamedToken || s.console.opts.IsDelegated:
		return ""
	}
	return s.user
}

// grantNames returns the session's user, and the names in the URL and in a form, which may be nil.
func (v *visit) grantNames(form url.Values) syntax.GrantNames {
	n := syntax.GrantNames{User: v.aclName()}
	get := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	topic, group := cmp.Or(v.r.PathValue("topic"), v.param("topic"), get("topic")), v.param("group")
	if v.r.Pattern == "GET /group" {
		group = v.param("name")
	} else if v.r.PathValue("kind") == "create-topic" {
		topic = get("name")
	} else if v.r.URL.Path == registerPath {
		topic, _ = topicOfSubject(v.subjectToRegister(form))
	} else if strings.HasPrefix(v.r.URL.Path, "/subject") {
		topic, _ = topicOfSubject(v.param("name"))
	}
	n.Names = map[string][]string{"TOPIC": {topic}, "GROUP": {group}, "ID": {v.param("id")}, "TARGET": {cmp.Or(get("target"), v.param("target"))}, "SENT": {queues.SentLettersGroup(group)}}
	return n
}

// withGrants replaces a broker's refusal by the rights that are needed, which brokers do not name. The
// parameter grants has those of [syntax.GrantNames], with "; " between them.
func (v *visit) withGrants(grants string, form url.Values, err error) error {
	if !lacksRight(err) || grants == "" {
		return err
	}
	commands, _ := v.grantNames(form).Commands(strings.Split(grants, "; ")...)
	text := "No ACL gives you this permission. A super user can grant it with '" + strings.Join(commands, "' and '") + "'"
	if v.signOn != nil { // no grant helps a token without the claim, and Kafka's error codes cannot say so
		text += ". " + auth.UnknownGroupsRule
	}
	return errors.New(text)
}
