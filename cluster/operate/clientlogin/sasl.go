package clientlogin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/storage/bucket/awskeys"
)

// loginModules has, for each mechanism, the name of Kafka's login module without its package.
var loginModules = map[string]string{
	sasl.Plain: "PlainLoginModule", sasl.ScramSHA256: "ScramLoginModule", sasl.ScramSHA512: "ScramLoginModule",
	sasl.OAuthBearer: "OAuthBearerLoginModule", sasl.GSSAPI: "Krb5LoginModule", iamMechanism: "IAMLoginModule",
}

// JAASConfig returns a value of sasl.jaas.config for a mechanism. The parameter pkg is put before the name
// of the login module.
func JAASConfig(pkg, mechanism string, options map[string]string) string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	text := pkg + "." + loginModules[mechanism] + " required"
	for _, name := range slices.Sorted(maps.Keys(options)) {
		text += ` "` + quote(name) + `"="` + quote(options[name]) + `"`
	}
	return text + ";"
}

// jaasOptions returns the options in sasl.jaas.config, whose module must be that of sasl.mechanism.
func jaasOptions(properties map[string]string) (map[string]string, error) {
	all := strings.Join(sasl.Mechanisms, ", ") + ", " + iamMechanism
	mechanism := properties["sasl.mechanism"]
	if mechanism == "" {
		return nil, errors.New("sasl.mechanism is missing: want one of " + all)
	}
	module := loginModules[mechanism]
	if module == "" {
		return nil, fmt.Errorf("sasl.mechanism=%s is not supported: want one of %s", mechanism, all)
	}
	if properties["sasl.jaas.config"] == "" {
		return nil, errors.New("the login is missing: give sasl.jaas.config, or librdkafka's properties such as sasl.username and sasl.password")
	}
	login, err := sasl.ParseJAAS(properties["sasl.jaas.config"])
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if !strings.HasSuffix(login.Module, "."+module) {
		return nil, fmt.Errorf("sasl.jaas.config: %s does not go with sasl.mechanism=%s", login.Module, mechanism)
	}
	return login.Options, nil
}

// saslOption returns the option of the client library for the properties sasl.*. If isPortable, a token,
// AWS keys and the credentials for Kerberos are taken from the properties, and not from files or the environment.
func saslOption(properties map[string]string, isPortable bool) (kgo.Opt, error) {
	login, err := jaasOptions(properties)
	if err != nil {
		return nil, err
	}
	mechanism := properties["sasl.mechanism"]
	if UsesIAM(properties) {
		var renewer *awskeys.Source
		if !isPortable {
			if properties, renewer, err = findAWSKeys(properties, login); err != nil {
				return nil, err
			}
			properties["sasl.mechanism"] = mechanism
		}
		iam, err := newIAMLogin(properties)
		iam.renewer = renewer
		return kgo.SASL(iam), err
	}
	switch mechanism {
	case sasl.OAuthBearer:
		if token := properties[tokenProperty]; isPortable && token != "" {
			return kgo.SASL(confirmingBearer{oauth.Auth{Token: token, Extensions: tokenExtensions(login)}.AsMechanism()}), nil
		}
		tokens, err := newTokenSource(properties, login)
		if err != nil {
			return nil, err
		}
		return kgo.SASL(confirmingBearer{oauth.Oauth(tokens.auth)}), nil
	case sasl.GSSAPI:
		client, err := kerberosClient(properties, login, isPortable)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		service := cmp.Or(properties["sasl.kerberos.service.name"], login["serviceName"])
		if service == "" {
			return nil, errors.New("sasl.kerberos.service.name is missing: it is the first part of the brokers' principal, and its usual value is kafka")
		}
		return kgo.SASL(kerberos.Auth{Client: client, Service: service}.AsMechanismWithClose()), nil
	}
	user, password := login["username"], login["password"]
	if user == "" || password == "" {
		return nil, errors.New("sasl.jaas.config: username or password is missing (for librdkafka: sasl.username, sasl.password)")
	}
	if mechanism == sasl.Plain {
		return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()), nil
	}
	auth := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(login["tokenauth"], "true")}
	if mechanism == sasl.ScramSHA256 {
		return kgo.SASL(auth.AsSha256Mechanism()), nil
	}
	return kgo.SASL(auth.AsSha512Mechanism()), nil
}
