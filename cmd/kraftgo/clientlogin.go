package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	krb5client "github.com/jcmturner/gokrb5/v8/client"
	krb5config "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

// loginModules has, for each mechanism, the name of Kafka's login module without its package.
var loginModules = map[string]string{
	sasl.Plain: "PlainLoginModule", sasl.ScramSHA256: "ScramLoginModule", sasl.ScramSHA512: "ScramLoginModule",
	sasl.OAuthBearer: "OAuthBearerLoginModule", sasl.GSSAPI: "Krb5LoginModule",
}

// saslOption returns the option of the client library for the properties sasl.*.
func saslOption(properties map[string]string) (kgo.Opt, error) {
	all := strings.Join(sasl.Mechanisms, ", ")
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
	switch mechanism {
	case sasl.OAuthBearer:
		tokens, err := newTokenSource(properties, login.Options)
		if err != nil {
			return nil, err
		}
		return kgo.SASL(confirmingBearer{oauth.Oauth(tokens.auth)}), nil
	case sasl.GSSAPI:
		client, err := kerberosClient(login.Options)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		service := cmp.Or(properties["sasl.kerberos.service.name"], login.Options["serviceName"])
		if service == "" {
			return nil, errors.New("sasl.kerberos.service.name is missing: it is the first part of the brokers' principal, and its usual value is kafka")
		}
		return kgo.SASL(kerberos.Auth{Client: client, Service: service}.AsMechanismWithClose()), nil
	}
	user, password := login.Options["username"], login.Options["password"]
	if user == "" || password == "" {
		return nil, errors.New("sasl.jaas.config: username or password is missing (for librdkafka: sasl.username, sasl.password)")
	}
	if mechanism == sasl.Plain {
		return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()), nil
	}
	auth := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(login.Options["tokenauth"], "true")}
	if mechanism == sasl.ScramSHA256 {
		return kgo.SASL(auth.AsSha256Mechanism()), nil
	}
	return kgo.SASL(auth.AsSha512Mechanism()), nil
}

// kerberosClient returns a client with the keytab or the ticket cache that the options of Java's
// Krb5LoginModule name.
func kerberosClient(login map[string]string) (*krb5client.Client, error) {
	name := cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")
	config, err := krb5config.Load(name)
	if err != nil {
		return nil, fmt.Errorf("%s, the settings of Kerberos: %w", name, err)
	}
	is := func(option string) bool { return strings.EqualFold(login[option], "true") }
	if is("useTicketCache") && !is("useKeyTab") {
		name := cmp.Or(login["ticketCache"], strings.TrimPrefix(os.Getenv("KRB5CCNAME"), "FILE:"), fmt.Sprintf("/tmp/krb5cc_%d", os.Getuid()))
		cache, err := credentials.LoadCCache(name)
		if err != nil {
			return nil, fmt.Errorf("ticket cache %s: %w; 'kinit' makes one", name, err)
		}
		return krb5client.NewFromCCache(cache, config, krb5client.DisablePAFXFAST(true))
	}
	keys, err := keytab.Load(login["keyTab"])
	if err != nil {
		return nil, fmt.Errorf("keyTab %s: %w", login["keyTab"], err)
	}
	user, realm, _ := strings.Cut(login["principal"], "@")
	if user == "" {
		return nil, errors.New("principal is missing")
	}
	return krb5client.NewWithKeytab(user, cmp.Or(realm, config.LibDefaults.DefaultRealm), keys, config, krb5client.DisablePAFXFAST(true)), nil
}
