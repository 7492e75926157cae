package console

import "github.com/kraftgo/kraftgo/cluster/security/httpauth"

// maxLogins bounds the logins under way; each may cost a processor for some milliseconds. It is well above
// what [httpauth.Limits] gives to the guesses of one address.
const maxLogins = 8

type loginLimits struct {
	running  turns
	failures httpauth.Limits
}
