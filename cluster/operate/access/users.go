package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// The mechanisms for which a cluster stores credentials.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// The smallest and the largest number of iterations that brokers accept (KIP-554).
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// Credential describes a stored password. Clusters do not report the password itself, nor a hash.
type Credential struct {
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"` // how many times the password is hashed
}

// User is a user for whom the cluster stores credentials. Users that log in with a certificate or a
// token have none, and are not reported.
type User struct {
	Name        string       `json:"user"`
	Credentials []Credential `json:"credentials"` // sorted by mechanism
}

// Users returns the users with the given names, sorted by name. Names of users that do not exist
// are left out. If no name is given, Users returns all users.
func Users(ctx context.Context, c *operate.Client, names ...string) ([]User, error) {
	// An empty list stands for all users, as a null one does. Kafka never answers the latter if it has to refuse it.
	request := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: make([]kmsg.DescribeUserSCRAMCredentialsRequestUser, len(names))}
	for i, name := range names {
		request.Users[i].Name = name
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, wrapWithRight("list users", auth.Describe, err, "")
	}
	slices.SortFunc(response.Results, func(a, b kmsg.DescribeUserSCRAMCredentialsResponseResult) int { return strings.Compare(a.User, b.User) })
	out := []User{}
	for _, a := range response.Results {
		if a.ErrorCode == kerr.ResourceNotFound.Code {
			continue
		}
		if err := operate.WrapCode("look up user "+a.User, a.ErrorCode, a.ErrorMessage); err != nil {
			return nil, err
		}
		u := User{Name: a.User, Credentials: []Credential{}}
		for _, i := range a.CredentialInfos {
			u.Credentials = append(u.Credentials, Credential{kadm.ScramMechanism(i.Mechanism).String(), i.Iterations})
		}
		slices.SortFunc(u.Credentials, func(a, b Credential) int { return strings.Compare(a.Mechanism, b.Mechanism) })
		out = append(out, u)
	}
	return out, nil
}

// SetPassword sets a user's password for the mechanisms of the given credentials. A password that
// the user had for one of them is replaced. The password is salted and hashed here, so brokers
// never get it.
//
// A request of Kafka's protocol can change only one mechanism of a user. So if SetPassword returns
// an error, the mechanisms before the one that failed have the new password already.
func SetPassword(ctx context.Context, c *operate.Client, user, password string, credential Credential) error {
	return ChangePasswords(ctx, c, PasswordChange{User: user, Password: password, Credential: credential})[0]
}

// DeletePassword removes a user's password for some mechanisms. A user that has no password left
// does not exist any more. The user's ACLs and quotas are not removed. Clients that logged in with
// one of these passwords are disconnected.
func DeletePassword(ctx context.Context, c *operate.Client, user string, mechanisms ...string) error {
	for _, name := range mechanisms {
		if err := ChangePasswords(ctx, c, PasswordChange{User: user, Credential: Credential{Mechanism: name}, IsRemoval: true})[0]; err != nil {
			return err
		}
	}
	return nil
}

// PasswordChange sets or removes a user's password for one mechanism.
type PasswordChange struct {
	User, Password string
	Credential
	IsRemoval bool
}

// ChangePasswords makes changes of different users in one request, and returns the result of each.
func ChangePasswords(ctx context.Context, c *operate.Client, changes ...PasswordChange) []error {
	results := make([]error, len(changes))
	var removals []kadm.DeleteSCRAM
	var upserts []kadm.UpsertSCRAM
	for i, change := range changes {
		switch mechanism, err := scramMechanism(change.Mechanism); {
		case err != nil:
			results[i] = err
		case change.IsRemoval:
			removals = append(removals, kadm.DeleteSCRAM{User: change.User, Mechanism: mechanism})
		default:
			upserts = append(upserts, kadm.UpsertSCRAM{User: change.User, Mechanism: mechanism, Iterations: change.Iterations, Password: change.Password})
		}
	}
	if len(removals)+len(upserts) == 0 {
		return results
	}
	answers, err := c.Admin.AlterUserSCRAMs(ctx, removals, upserts)
	for i, change := range changes {
		results[i] = cmp.Or(results[i], change.result(answers, err))
	}
	return results
}

// result returns why the change has failed, or nil if it has not.
func (p PasswordChange) result(answers kadm.AlteredUserSCRAMs, err error) error {
	verb := "set"
	if p.IsRemoval {
		verb = "remove"
	}
	doing := fmt.Sprintf("%s the %s password of user %s", verb, p.Mechanism, p.User)
	if err != nil {
		return wrapWithRight(doing, auth.Alter, err, "")
	}
	if a, ok := answers[p.User]; ok {
		return wrapWithRight(doing, auth.Alter, a.Err, a.ErrMessage)
	}
	return operate.Refuse("%s: the answer does not name the user", doing)
}

func scramMechanism(name string) (kadm.ScramMechanism, error) {
	switch name {
	case ScramSHA256:
		return kadm.ScramSha256, nil
	case ScramSHA512:
		return kadm.ScramSha512, nil
	}
	return 0, fmt.Errorf("mechanism %q: want %s or %s", name, ScramSHA256, ScramSHA512)
}
