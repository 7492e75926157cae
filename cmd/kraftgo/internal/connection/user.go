package connection

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

// LoginUser is the key in the app's Metadata of the user as which brokers know the command.
const LoginUser = "loginUser"

// UsesOAuth is the key in the app's Metadata that is true if the command has logged in with an OAuth token.
const UsesOAuth = "usesOAuth"

// UserOf returns the user as which brokers know a client with some properties. It returns "" if that
// follows from a certificate, ticket or token, by rules that only the brokers have.
func UserOf(properties map[string]string) string {
	protocol, mechanism := strings.ToUpper(properties["security.protocol"]), strings.ToUpper(properties["sasl.mechanism"])
	if protocol == "" || protocol == "PLAINTEXT" {
		return "ANONYMOUS"
	}
	login, err := sasl.ParseJAAS(properties["sasl.jaas.config"])
	hasPassword := mechanism == "PLAIN" || strings.HasPrefix(mechanism, "SCRAM-")
	if err != nil || !strings.HasPrefix(protocol, "SASL") || !hasPassword || strings.EqualFold(login.Options["tokenauth"], "true") {
		return ""
	}
	return login.Options["username"]
}

// noteUser keeps the user of a client for rights.GrantNames. Of a command with two users, neither
// is known to be the one that was refused.
func noteUser(c *cli.Context, properties map[string]string) {
	if c.App.Metadata == nil {
		c.App.Metadata = map[string]any{}
	}
	// Further connections of the same user may be opened concurrently, and write nothing.
	switch earlier, ok := c.App.Metadata[LoginUser]; {
	case !ok:
		c.App.Metadata[LoginUser] = UserOf(properties)
		c.App.Metadata[UsesOAuth] = strings.EqualFold(properties["sasl.mechanism"], "OAUTHBEARER")
	case earlier != "" && earlier != UserOf(properties):
		c.App.Metadata[LoginUser] = ""
	}
}
