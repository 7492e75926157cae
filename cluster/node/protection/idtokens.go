package protection

import (
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// CheckIDTokens returns an error if an ID token alone would give its user rights. A public provider
// issues one to everyone who has an account there.
func CheckIDTokens(s control.Settings) error {
	for name := range s.Static {
		if strings.HasPrefix(name, ListenerPrefix) && strings.HasSuffix(name, "."+config.IDTokens) {
			return fmt.Errorf("%s cannot be for one listener alone; set %s", name, config.IDTokens)
		}
	}
	const why = "since everyone with an account at the provider may get an ID token"
	switch {
	case s.StaticText(config.IDTokens) != "true":
		return nil
	case !api.EnforcesACLs(s):
		return fmt.Errorf("%s needs cluster.acls=enforced, %s", config.IDTokens, why)
	case s.StaticText("allow.everyone.if.no.acl.found") == "true" && len(config.SplitList(s.StaticText(config.RequiredClaims))) == 0:
		return fmt.Errorf("%s needs allow.everyone.if.no.acl.found=false or %s, %s", config.IDTokens, config.RequiredClaims, why)
	}
	return nil
}
