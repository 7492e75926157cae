package node

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/sso"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// consoleSignOn returns the provider at which the users of a console log in, or nil if the settings name none.
func consoleSignOn(setting func(name string) string, c console.Options) (*sso.Provider, error) {
	o := sso.Options{
		Issuer: setting("console.oidc.issuer.url"), ClientID: setting("console.oidc.client.id"), ClientSecret: setting("console.oidc.client.secret"),
		Scopes: strings.Fields(strings.ReplaceAll(setting("console.oidc.scopes"), ",", " ")), Parameters: config.SplitList(setting("console.oidc.parameters")),
		UsesIDToken: setting(config.IDTokens) == "true",
	}
	takesTokens := func(e console.Endpoint) bool { return slices.Contains(e.Mechanisms, sasl.OAuthBearer) }
	switch {
	case o.Issuer == "" && o.ClientID == "":
		return nil, nil
	case o.Issuer == "":
		return nil, errors.New("console.oidc.issuer.url is missing; set it to the issuer of the OpenID provider")
	case c.URL == nil:
		return nil, errors.New("console.oidc.issuer.url needs console.url, the address to which the provider sends browsers back")
	case !slices.ContainsFunc(c.Entrances, takesTokens):
		return nil, errors.New("console.oidc.issuer.url needs a listener for clients that takes the provider's tokens without a certificate: one with SASL_SSL, as init --secure makes it, and with OAUTHBEARER in sasl.enabled.mechanisms")
	}
	if name := setting("console.oidc.authority.file"); name != "" {
		var err error
		if o.Authorities, err = os.ReadFile(name); err != nil {
			return nil, fmt.Errorf("console.oidc.authority.file: %w", err)
		}
	}
	o.RedirectURL = c.URL.String() + console.CallbackPath
	provider, err := sso.New(o)
	if err != nil {
		return nil, fmt.Errorf("console.oidc.*: %w", err)
	}
	return provider, nil
}
