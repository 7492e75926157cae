package syntax

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// The largest numbers of partitions and replicas that can be asked for.
const (
	MaxPartitions = 1 << 30
	MaxReplicas   = 1<<15 - 1
)

// CheckUserName refuses a principal or the wildcard in place of the name of a new user.
func CheckUserName(name string) error {
	if name == "*" {
		return errors.New("a user cannot have the name *, which stands for all users in an ACL; choose another name")
	}
	if bare, ok := strings.CutPrefix(name, "User:"); ok {
		return fmt.Errorf("the name of a user has no User: before it; did you mean 'kraftgo user add %s'?", escape.Argument(bare))
	}
	return nil
}

// AdministratorOf returns the user whom an ACL lets manage users and ACLs, if it does that.
func AdministratorOf(a access.ACL) (user string, ok bool) {
	user, isUser := strings.CutPrefix(a.Principal, "User:")
	return user, isUser && !a.Deny && a.Type == auth.Cluster && (a.Operation == auth.Alter || a.Operation == auth.OpAll)
}

// AccessQuestion asks whether a client may do an operation.
type AccessQuestion struct {
	Caller    auth.Caller
	Operation auth.Operation
	Resource  auth.Resource
}

// ParseAccessQuestion reads the words of 'kraftgo acl can', of which there must be at least three.
// The client's host may be "". Its groups are names, with or without Group: before them.
func ParseAccessQuestion(words []string, host string, groups ...string) (q AccessQuestion, err error) {
	if words[0] == "" {
		return q, errors.New("the name of the user is empty")
	}
	if q.Resource, err = ResourceOf(words[2:]); err != nil {
		return q, err
	}
	operations, err := OperationsOf(words[1], q.Resource.Type)
	if err != nil {
		return q, err
	}
	if len(operations) != 1 || operations[0] == auth.OpAll {
		return q, fmt.Errorf("%q: ask for one operation at a time", words[1])
	}
	if q.Resource.Type == auth.Topic && strings.HasSuffix(q.Resource.Name, "*") {
		return q, fmt.Errorf("%q: ask for one topic at a time", q.Resource.Name)
	}
	q.Operation = operations[0]
	q.Caller.Principal, _ = auth.ParsePrincipal(PrincipalOf(words[0])) // it has a type
	var names []string
	for _, group := range groups {
		name := strings.TrimPrefix(group, auth.GroupType+":")
		if name == "" {
			return q, errors.New("the name of a group is empty")
		}
		names = append(names, name)
	}
	if len(names) > 0 {
		q.Caller.Groups = auth.NewGroups(names...)
	}
	if host != "" {
		q.Caller.Host, err = ParseHost("--host", host, false)
	}
	return q, err
}
