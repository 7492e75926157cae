package differential

import (
	"bytes"
	"slices"

	"github.com/kraftgo/kraftgo/wire/message"
)

type (
	scramUpsertion = message.AlterUserScramCredentialsRequestUpsertion
	scramDeletion  = message.AlterUserScramCredentialsRequestDeletion
)

const (
	scram256 int8 = 1
	scram512 int8 = 2
)

// upsertion returns the part of a request that sets a credential of a user of this case, and
// deletion the part that deletes one.
func (e *env) upsertion(s string, mechanism int8, iterations int32) scramUpsertion {
	size := 32
	if mechanism == scram512 {
		size = 64
	}
	return scramUpsertion{Name: e.unique(s), Mechanism: mechanism, Iterations: iterations, Salt: []byte("some salt, random"), SaltedPassword: bytes.Repeat([]byte{7}, size)}
}

func (e *env) deletion(s string, mechanism int8) scramDeletion {
	return scramDeletion{Name: e.unique(s), Mechanism: mechanism}
}

// scramCase returns a case that sends the request that f returns. Then the case deletes all
// credentials of its users a and b, since the request may have created some.
func scramCase(name string, f func(e *env) *message.AlterUserScramCredentialsRequest) testcase {
	return testcase{"alter-" + name, func(e *env) {
		e.do(f(e))
		for _, s := range []string{"a", "b"} {
			for _, mechanism := range []int8{scram256, scram512} {
				roundTrip[*message.AlterUserScramCredentialsResponse](e, &message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion(s, mechanism)}}, 0)
			}
		}
	}}
}

// upsertCase returns a scramCase that sets the credentials that f returns.
func upsertCase(name string, f func(e *env) []scramUpsertion) testcase {
	return scramCase(name, func(e *env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{Upsertions: f(e)}
	})
}

// oneUpsertCase returns a scramCase that sets one credential. The functions in change can change it
// before the request is sent.
func oneUpsertCase(name string, mechanism int8, iterations int32, change ...func(*scramUpsertion)) testcase {
	return upsertCase(name, func(e *env) []scramUpsertion {
		u := e.upsertion("a", mechanism, iterations)
		for _, f := range change {
			f(&u)
		}
		return []scramUpsertion{u}
	})
}

// describeUsers waits until the first of the users has the wanted number of credentials, and then
// writes the response for all of them to the transcript.
func (e *env) describeUsers(want int, users ...string) {
	e.Helper()
	m := &message.DescribeUserScramCredentialsRequest{}
	for _, u := range users {
		m.Users = append(m.Users, message.DescribeUserScramCredentialsRequestUser{Name: e.unique(u)})
	}
	repeatUntil(e, m, 0, func(a *message.DescribeUserScramCredentialsResponse) bool {
		i := slices.IndexFunc(a.Results, func(r message.DescribeUserScramCredentialsResponseResult) bool { return r.User == e.unique(users[0]) })
		return i >= 0 && len(a.Results[i].CredentialInfos) == want
	})
	e.do(m)
}

var scramCases = caseGroup{"scram", []testcase{
	oneUpsertCase("256", scram256, 4096),
	oneUpsertCase("512", scram512, 16384),
	oneUpsertCase("too-few", scram256, 4095),
	oneUpsertCase("too-few-512", scram512, 4095),
	oneUpsertCase("too-many", scram256, 16385),
	oneUpsertCase("negative", scram256, -1),
	oneUpsertCase("mechanism-0", 0, 4096),
	oneUpsertCase("mechanism-3", 3, 4096),
	oneUpsertCase("mechanism-negative", -1, 4096),
	oneUpsertCase("no-name", scram256, 4096, func(u *scramUpsertion) { u.Name = "" }),
	oneUpsertCase("no-name-bad-mechanism", 9, 1, func(u *scramUpsertion) { u.Name = "" }),
	oneUpsertCase("no-salt", scram256, 4096, func(u *scramUpsertion) { u.Salt = nil }),
	oneUpsertCase("no-password", scram256, 4096, func(u *scramUpsertion) { u.SaltedPassword = nil }),
	oneUpsertCase("short-password", scram512, 4096, func(u *scramUpsertion) { u.SaltedPassword = []byte{1, 2, 3} }),
	upsertCase("user-twice", func(e *env) []scramUpsertion {
		return []scramUpsertion{e.upsertion("a", scram256, 4096), e.upsertion("a", scram256, 5000)}
	}),
	upsertCase("both-mechanisms", func(e *env) []scramUpsertion {
		return []scramUpsertion{e.upsertion("a", scram256, 4096), e.upsertion("a", scram512, 5000)}
	}),
	upsertCase("one-good-one-bad", func(e *env) []scramUpsertion {
		return []scramUpsertion{e.upsertion("a", scram256, 4096), e.upsertion("b", scram256, 1)}
	}),
	upsertCase("bad-twice", func(e *env) []scramUpsertion {
		return []scramUpsertion{e.upsertion("a", scram256, 1), e.upsertion("a", scram256, 2)}
	}),
	scramCase("nothing", func(*env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{}
	}),
	scramCase("delete-unknown", func(e *env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram256)}}
	}),
	scramCase("delete-mechanism-0", func(e *env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", 0)}}
	}),
	scramCase("delete-no-name", func(e *env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{{Name: "", Mechanism: scram256}}}
	}),
	scramCase("delete-unknown-and-upsert", func(e *env) *message.AlterUserScramCredentialsRequest {
		return &message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram256)}, Upsertions: []scramUpsertion{e.upsertion("a", scram256, 4096)}}
	}),
	{"life", func(e *env) {
		e.do(&message.AlterUserScramCredentialsRequest{Upsertions: []scramUpsertion{e.upsertion("a", scram256, 4096)}})
		e.describeUsers(1, "a")
		e.do(&message.AlterUserScramCredentialsRequest{Upsertions: []scramUpsertion{e.upsertion("a", scram512, 8192)}})
		e.describeUsers(2, "a", "none")
		e.do(&message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{{Name: e.unique("a")}, {Name: e.unique("a")}}})
		// The next two requests name the user a twice. So they are refused, and change nothing.
		e.do(&message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram256)}, Upsertions: []scramUpsertion{e.upsertion("a", scram256, 5000)}})
		e.do(&message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram256), e.deletion("a", scram512)}})
		e.do(&message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram256)}})
		e.describeUsers(1, "a")
		e.do(&message.AlterUserScramCredentialsRequest{Deletions: []scramDeletion{e.deletion("a", scram512)}})
		repeatUntil(e, &message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{{Name: e.unique("a")}}}, 0,
			func(a *message.DescribeUserScramCredentialsResponse) bool { return a.Results[0].ErrorCode != 0 })
		e.do(&message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{{Name: e.unique("a")}}})
	}},
	{"describe-all", func(e *env) { e.do(&message.DescribeUserScramCredentialsRequest{}) }},
	{"describe-none", func(e *env) {
		e.do(&message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{}})
	}},
	{"describe-no-name", func(e *env) {
		e.do(&message.DescribeUserScramCredentialsRequest{Users: []message.DescribeUserScramCredentialsRequestUser{{Name: ""}}})
	}},
}}
