package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/auth"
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
func (c *Client) Users(ctx context.Context, names ...string) ([]User, error) {
	// An empty list stands for all users, as a null one does. Kafka never answers the latter if it has to refuse it.
	request := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: make([]kmsg.DescribeUserSCRAMCredentialsRequestUser, len(names))}
	for i, name := range names {
		request.Users[i].Name = name
	}
	response, err := request.RequestWith(ctx, c.kafka)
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
		if err := wrapCode("look up user "+a.User, a.ErrorCode, a.ErrorMessage); err != nil {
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
func (c *Client) SetPassword(ctx context.Context, user, password string, credential Credential) error {
	mechanism, err := scramMechanism(credential.Mechanism)
	if err != nil {
		return err
	}
	change := kadm.UpsertSCRAM{User: user, Mechanism: mechanism, Iterations: credential.Iterations, Password: password}
	answers, err := c.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{change})
	return userError(fmt.Sprintf("set the %s password of user %s", mechanism, user), answers, err)
}

// DeletePassword removes a user's password for some mechanisms. A user that has no password left
// does not exist any more. The user's ACLs and quotas are not removed. Clients that logged in with
// one of these passwords are disconnected.
func (c *Client) DeletePassword(ctx context.Context, user string, mechanisms ...string) error {
	for _, name := range mechanisms {
		mechanism, err := scramMechanism(name)
		if err != nil {
			return err
		}
		answers, err := c.admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: user, Mechanism: mechanism}}, nil)
		if err = userError(fmt.Sprintf("remove the %s password of user %s", mechanism, user), answers, err); err != nil {
			return err
		}
	}
	return nil
}

// userError returns why a change of one user failed, or nil if it did not. The parameter doing says
// what was tried.
func userError(doing string, answers kadm.AlteredUserSCRAMs, err error) error {
	if err != nil {
		return wrapWithRight(doing, auth.Alter, err, "")
	}
	for _, a := range answers {
		return wrapWithRight(doing, auth.Alter, a.Err, a.ErrMessage)
	}
	return refuse("%s: the answer does not name the user", doing)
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
