package registry

import (
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
	setting "github.com/kraftgo/kraftgo/metadata/config"
)

// topicOf returns the topic whose ACLs apply to a subject.
func topicOf(subject string) auth.Resource {
	name, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		name = strings.TrimSuffix(subject, "-key")
	}
	return auth.Resource{Type: auth.Topic, Name: name}
}

func (c *call) allows(op auth.Operation, on auth.Resource) bool {
	return c.IsBroker || c.s.opts.Access.Allows(c.Caller, op, on)
}

// need returns an error unless the caller may do an operation.
func (c *call) need(op auth.Operation, on auth.Resource) error {
	if c.allows(op, on) {
		return nil
	}
	return c.deny(op, on)
}

// deny logs a denial, and returns its error.
func (c *call) deny(op auth.Operation, on auth.Resource) error {
	c.s.opts.Access.LogDenial(c.Caller, op, on)
	rule := ""
	if c.Caller.Groups.AreUnknown() {
		rule = " " + auth.UnknownGroupsRule + "."
	}
	if on.Type == auth.Cluster {
		return failure(subjects.CodeForbidden, "%s needs the permission %s on the cluster for this.%s", c.Caller.Principal, op, rule)
	}
	return failure(subjects.CodeForbidden, "%s needs the permission %s on the topic %q, whose permissions apply to this subject.%s", c.Caller.Principal, op, on.Name, rule)
}

func (c *call) changesNeedAlter() bool {
	return c.s.opts.Settings.Bool(c.s.opts.Image(), setting.RegistryNeedsAlter)
}

// needRegister returns an error unless the caller may register a version that exists.
func (c *call) needRegister() error {
	// The owner of a schema need not be a producer.
	if c.changesNeedAlter() && c.allows(auth.Alter, topicOf(c.subject)) {
		return nil
	}
	return c.need(auth.Write, topicOf(c.subject))
}

// needChange returns an error if a change of the subject's versions needs Alter, and the caller lacks that.
func (c *call) needChange() error {
	topic := topicOf(c.subject)
	if !c.changesNeedAlter() || c.allows(auth.Alter, topic) {
		return nil
	}
	c.s.opts.Access.LogDenial(c.Caller, auth.Alter, topic)
	return failure(subjects.CodeForbidden, "%s needs the permission %s on the topic %q to change this subject, since the brokers have %s=true. Ask a user with that permission to make the change.",
		c.Caller.Principal, auth.Alter, topic.Name, setting.RegistryNeedsAlter)
}

// reads reports whether the caller may read a subject.
func (c *call) reads(subject string) bool {
	topic := topicOf(subject)
	return c.allows(auth.Read, topic) || c.allows(auth.Write, topic)
}

func (c *call) needRead(subject string) error {
	if c.reads(subject) {
		return nil
	}
	return c.deny(auth.Read, topicOf(subject))
}

// readerOf returns a subject that the caller may read, and that has a schema, or refers to it directly or
// through others. It returns "" if there is none.
func (c *call) readerOf(tx *store.Tx, id int32) string {
	seen := map[int32]bool{id: true}
	for todo := []int32{id}; len(todo) > 0 && c.ctx.Err() == nil; todo = todo[1:] {
		for v := range tx.Uses(todo[0], "") {
			if c.reads(v.Subject) {
				return v.Subject
			}
			for referrer := range tx.Referrers(v.Subject, v.Number) {
				if !seen[referrer] {
					seen[referrer], todo = true, append(todo, referrer)
				}
			}
		}
	}
	return ""
}

// readsAsReference reports whether a schema that the caller may read refers to a version.
func (c *call) readsAsReference(tx *store.Tx, subject string, number int32) bool {
	for referrer := range tx.Referrers(subject, number) {
		if c.readerOf(tx, referrer) != "" {
			return true
		}
	}
	return false
}

// audit logs a change that was committed.
func (c *call) audit(what string, details ...any) {
	if !c.isEmpty && !c.IsBroker {
		c.s.opts.Access.LogSchemaChange(c.Caller, what, details...)
	}
}
