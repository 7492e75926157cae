package declare

import (
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Plan is the difference between files and a cluster.
type Plan struct {
	Changes  []*Change `json:"changes"`  // in the order in which they are made
	Notes    Problems  `json:"notes"`    // differences that stay, and what could not be compared
	Refusals Problems  `json:"refusals"` // if there are any, the plan cannot be applied
	// Undecided has the principals that are kept on a guess. The changes can be made, but the cluster still differs then.
	Undecided Problems `json:"undecided,omitempty"`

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

	at           Place
	step         step
	hasWrongUnit bool // a setting is refused for that reason
	// awaitsTarget says that a schedule topic fits its target only after an earlier change of the plan.
	awaitsTarget bool
	// followsDraining says that a target can grow only after an earlier change has stopped its schedule topic.
	followsDraining bool
	// The step says which of these it uses.
	topic       *topic
	settings    []setting
	password    string
	credentials []access.Credential
	acl         access.ACL
	quotas      access.Quotas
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
//
// A run may end after any request, and a request may fail in part. The order of users and ACLs ensures that no
// such state allows what neither the cluster nor the files allowed.
type step int

const (
	createTopics step = iota
	alterTopics
	addPartitions
	createSchedules // when their targets have all partitions
	resumeSchedules // likewise
	alterGroups     // after topics, since a group's settings may name one
	setQuotas
	setSchemaLevels // before the schemas that they are to allow
	registerSchemas // each after those that it refers to
	setPasswords    // of existing users
	removePasswords // before a new ALLOW for all users would count for those who are to go
	// closeCluster adds the first ACLs of a cluster that is open without any. They are one request, since
	// the first of them may end the caller's right to add more.
	closeCluster
	addDenies // after the steps whose rights a new ACL could take away
	addAllows // before the old ones go, so that clients lose no right that both give
	deleteTopics
	deleteSubjects
	removeAllows
	createUsers // when their DENYs are there, and the old ALLOWs are gone
	removeDenies
	removeQuotas
)
