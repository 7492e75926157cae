// Package clientlogin turns Kafka's client properties for TLS and SASL into options of the client library.
//
// A command calls [Options], which reads the files that the properties name. A broker that logs in to
// another cluster gets its properties over the network, and must not let them choose files of its own. So
// the command calls [Portable], which puts the contents of the files into the properties, and the broker
// calls [PortableOptions], which reads no file that a property could name.
package clientlogin

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// Properties are the client properties of Kafka that this package supports.
var Properties = []string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"sasl.oauthbearer.token.endpoint.url", "sasl.oauthbearer.scope", "sasl.oauthbearer.client.credentials.client.id",
	"sasl.oauthbearer.client.credentials.client.secret", "sasl.kerberos.service.name", loginHandlerProperty,
	clientHandlerProperty, awsKeyID, awsSecretKey, awsSessionToken, awsRegion, awsInstanceRole,
	"ssl.truststore.location", "ssl.truststore.type", "ssl.truststore.password", "ssl.truststore.certificates",
	"ssl.keystore.location", "ssl.keystore.type", "ssl.keystore.password", "ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.key.password", "ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites",
}

// HarmlessTLSProperties choose among Java's implementations of TLS. They are accepted, and have no effect.
var HarmlessTLSProperties = []string{"ssl.protocol", "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm"}

const endpointProperty = "sasl.oauthbearer.token.endpoint.url"

// Options returns the options for TLS and the login, and warnings for the user. It may return warnings
// together with an error. Properties that are not among [Properties] are ignored.
func Options(properties map[string]string) (options []kgo.Opt, notes []string, err error) {
	usesTLS, usesSASL, err := readProtocol(properties)
	if err != nil {
		return nil, nil, err
	}
	if class := properties[clientHandlerProperty]; class != "" && !isAmazonClass(class) {
		return nil, nil, fmt.Errorf("%s is not a property that kraftgo supports, except with the classes of Amazon MSK's IAM login", clientHandlerProperty)
	}
	if usesTLS {
		var config *tls.Config
		if config, notes, err = tlskeys.ClientConfig(properties); err != nil {
			return nil, nil, err
		}
		if strings.EqualFold(properties["enable.ssl.certificate.verification"], "false") {
			notes = append(notes, "enable.ssl.certificate.verification=false is ignored; name the brokers' CA in ssl.ca.location")
		}
		options = append(options, kgo.Dialer(withTLS(new(net.Dialer).DialContext, config, commandDialTimeout)))
	}
	if usesSASL {
		option, err := saslOption(properties, false)
		if err != nil {
			return nil, notes, err
		}
		options = append(options, option)
	}
	return options, notes, nil
}

// readProtocol returns what security.protocol asks for.
func readProtocol(properties map[string]string) (usesTLS, usesSASL bool, err error) {
	protocol := cmp.Or(strings.ToUpper(properties["security.protocol"]), "PLAINTEXT")
	if !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
		return false, false, fmt.Errorf("security.protocol=%s: want PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
	}
	return strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL"), nil
}
