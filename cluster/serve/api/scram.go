package api

import (
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Salted passwords are neither logged nor stored. The metadata has what a server needs to verify a
// password (RFC 5802).
var alterUserScramCredentialsHandler = handle(message.KeyAlterUserScramCredentials, func(b *Broker, r *listen.Request, m *message.AlterUserScramCredentialsRequest) message.Response {
	var deletions []control.CredentialDeletion
	for _, d := range m.Deletions {
		deletions = append(deletions, control.CredentialDeletion{User: d.Name, Mechanism: metadata.ScramMechanism(d.Mechanism)})
	}
	var upsertions []control.CredentialUpsertion
	for _, u := range m.Upsertions {
		upsertions = append(upsertions, control.CredentialUpsertion{
			User: u.Name, Mechanism: metadata.ScramMechanism(u.Mechanism), Iterations: u.Iterations, Salt: u.Salt, SaltedPassword: u.SaltedPassword,
		})
	}
	var results []control.UserResult
	return b.changeMetadata(r, adminTimeoutMs, func(image *metadata.Image) (records []metadata.Record) {
		records, results = control.AlterCredentials(image, deletions, upsertions)
		return append(records, control.RemoveTokensOfRemovedUsers(image, records)...)
	}, func(failure *control.Refusal) message.Response {
		if results == nil && failure != nil { // no user has a result, so each gets the failure
			results = refuseUsers(deletions, upsertions, failure)
		}
		a := &message.AlterUserScramCredentialsResponse{}
		for _, result := range results {
			out := message.AlterUserScramCredentialsResponseResult{User: result.User}
			refusal := result.Refusal
			if refusal == nil {
				refusal = failure
			}
			if refusal != nil {
				out.ErrorCode, out.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
			}
			a.Results = append(a.Results, out)
		}
		return a
	})
})

// refuseUsers returns the same refusal for every user that a request names. Each user is in the
// result only once.
func refuseUsers(deletions []control.CredentialDeletion, upsertions []control.CredentialUpsertion, why *control.Refusal) []control.UserResult {
	var out []control.UserResult
	seen := map[string]bool{}
	add := func(user string) {
		if !seen[user] {
			seen[user] = true
			out = append(out, control.UserResult{User: user, Refusal: why})
		}
	}
	for _, d := range deletions {
		add(d.User)
	}
	for _, u := range upsertions {
		add(u.User)
	}
	return out
}

var describeUserScramCredentialsHandler = handle(message.KeyDescribeUserScramCredentials, func(b *Broker, r *listen.Request, m *message.DescribeUserScramCredentialsRequest) message.Response {
	image := b.Controller.Image()
	emptyMessage := ""
	a := &message.DescribeUserScramCredentialsResponse{ErrorMessage: &emptyMessage}
	if len(m.Users) == 0 {
		image.Credentials(func(c *metadata.Credential) bool {
			if n := len(a.Results); n == 0 || a.Results[n-1].User != c.User {
				a.Results = append(a.Results, message.DescribeUserScramCredentialsResponseResult{User: c.User, ErrorMessage: &emptyMessage})
			}
			last := &a.Results[len(a.Results)-1]
			last.CredentialInfos = append(last.CredentialInfos, credentialInfo(c))
			return true
		})
		return a
	}
	occurrences := map[string]int{}
	for _, u := range m.Users {
		occurrences[u.Name]++
	}
	for _, u := range m.Users {
		times := occurrences[u.Name]
		if times == 0 {
			continue // the user is in the response already
		}
		occurrences[u.Name] = 0
		out := message.DescribeUserScramCredentialsResponseResult{User: u.Name, ErrorMessage: &emptyMessage}
		credentials := image.CredentialsOf(u.Name)
		switch {
		case times > 1:
			out.ErrorCode, out.ErrorMessage = wire.ErrDuplicateResource, textOrNil("Cannot describe SCRAM credentials for the same user twice in a single request: "+u.Name)
		case len(credentials) == 0:
			out.ErrorCode, out.ErrorMessage = wire.ErrResourceNotFound, textOrNil("Attempt to describe a user credential that does not exist: "+u.Name)
		default:
			for _, c := range credentials {
				out.CredentialInfos = append(out.CredentialInfos, credentialInfo(c))
			}
		}
		a.Results = append(a.Results, out)
	}
	return a
})

func credentialInfo(c *metadata.Credential) message.DescribeUserScramCredentialsResponseCredentialInfo {
	return message.DescribeUserScramCredentialsResponseCredentialInfo{Mechanism: int8(c.Mechanism), Iterations: c.Iterations}
}
