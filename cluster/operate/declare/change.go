package declare

import (
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// Plan is the difference between files and a cluster.
type Plan struct {
	Changes  []*Change `json:"changes"`  // in the order in which they are made
	Notes    Problems  `json:"notes"`    // differences that stay, and what could not be compared
	Refusals Problems  `json:"refusals"` // if there are any, the plan cannot be applied

	losses int // how many of the refusals [Options.Force] overrides
}

// NeedsOnlyForce reports whether the plan would have no refusal with [Options.Force].
func (p *Plan) NeedsOnlyForce() bool { return len(p.Refusals) == p.losses }

// Count returns how many changes have a status.
func (p *Plan) Count(status Status) (n int) {
	for _, c := range p.Changes {
		if c.Status == status {
			n++
		}
	}
	return n
}

// Status says how far a change has come.
type Status string

// The values of Status.
const (
	Planned Status = "planned" // no request was sent
	Done    Status = "done"
	Failed  Status = "failed" // refused, or not answered: then it may have been made
)

// Change is one thing that is created, changed or deleted.
type Change struct {
	Action         string   `json:"action"` // create, change or delete
	Kind           string   `json:"kind"`   // topic, group, user, acl, quota, subject or registry
	Name           string   `json:"name"`
	Details        []string `json:"details,omitempty"`
	DeletesRecords bool     `json:"deletesRecords"`
	Status         Status   `json:"status"`
	Error          string   `json:"error,omitempty"`

	at   Place
	step step
	// The step says which of these it uses.
	topic       *topic
	settings    []setting
	password    string
	credentials []operate.Credential
	acl         operate.ACL
	quotas      operate.Quotas
	registry    registryChange
}

const (
	actionCreate = "create"
	actionChange = "change"
	actionDelete = "delete"
)

var actionSigns = map[string]string{actionCreate: "+", actionChange: "~", actionDelete: "-"}

// String returns the change as one line for a terminal.
func (c *Change) String() string {
	text := actionSigns[c.Action] + " " + c.subject()
	if len(c.Details) > 0 {
		text += ": " + strings.Join(c.Details, ", ")
	}
	if c.DeletesRecords {
		text += " (deletes records)"
	}
	return escape.Line(text)
}

func (c *Change) subject() string { return c.Kind + " " + escape.Name(c.Name) }

// step is a kind of request. Steps are made in the order of their values.
type step int

const (
	createTopics step = iota
	alterTopics
	addPartitions
	alterGroups // after topics, since a group's settings may name one
	setQuotas
	setSchemaLevels // before the schemas that they are to allow
	registerSchemas // each after those that it refers to
	setPasswords
	addACLs // after the steps whose rights a new ACL could take away
	deleteTopics
	deleteSubjects
	removePasswords
	removeACLs // after users, so that a user who is to go cannot log in when its DENY is gone
	removeQuotas
)
