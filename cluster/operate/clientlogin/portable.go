package clientlogin

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// These portable properties have the contents of files for which Kafka has no such property. Brokers store
// portable properties, so these names and the forms of their values must stay.
const (
	tokenProperty          = "kraftgo.oauthbearer.token"
	kerberosConfigProperty = "kraftgo.kerberos.config" // the text of krb5.conf
	keytabProperty         = "kraftgo.kerberos.keytab" // in base64
	ticketProperty         = "kraftgo.kerberos.ticket" // a portableTicket
)

// connectTimeout bounds a TCP connection's setup, and then its TLS handshake.
const connectTimeout = 10 * time.Second

var (
	// tlsChoices are the settings for TLS that Portable copies as they are.
	tlsChoices  = []string{"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites"}
	portableTLS = append([]string{"ssl.truststore.certificates", "ssl.keystore.key", "ssl.keystore.certificate.chain"}, tlsChoices...)
	// issuerProperties say how a token is fetched.
	issuerProperties = []string{
		endpointProperty, "sasl.oauthbearer.scope", "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret",
	}
	// portableProperties are all that PortableOptions accepts.
	portableProperties = slices.Concat(portableTLS, issuerProperties, []string{
		"client.id", "security.protocol", "sasl.mechanism", "sasl.jaas.config", "sasl.kerberos.service.name",
		tokenProperty, kerberosConfigProperty, keytabProperty, ticketProperty, loginHandlerProperty, awsKeyID, awsSecretKey, awsSessionToken, awsRegion,
	})
	// providerReference matches a reference to one of Kafka's config providers under its usual name. Other
	// text in ${...} may be a part of a password.
	providerReference = regexp.MustCompile(`\$\{(env|file|dir|directory):[^}]*\}`)
)

// Portable returns the properties that TLS and the login need, and client.id, with the contents of files in
// place of their names. The notes are warnings for the user. References to config providers must have been
// resolved. Without an error, the result is not nil, and [PortableOptions] accepts it.
func Portable(properties map[string]string) (portable map[string]string, notes []string, err error) {
	if _, notes, err = Options(properties); err != nil { // its errors name the user's files
		return nil, nil, err
	}
	portable = map[string]string{}
	copyProperties(portable, properties, "client.id", "security.protocol")
	usesTLS, usesSASL, _ := readProtocol(properties) // Options has checked it
	if usesTLS {
		if err := encodeTLS(portable, properties); err != nil {
			return nil, nil, err
		}
	}
	if usesSASL {
		more, err := encodeLogin(portable, properties)
		if err != nil {
			return nil, nil, err
		}
		notes = append(notes, more...)
	}
	if _, err := PortableOptions(portable, nil); err != nil {
		return nil, nil, err
	}
	return portable, notes, nil
}

// copyProperties copies those of the named properties that are set, also if they are empty.
func copyProperties(to, from map[string]string, names ...string) {
	for _, name := range names {
		if value, ok := from[name]; ok {
			to[name] = value
		}
	}
}

// encodeTLS adds the settings for TLS to portable, with the stores in PEM and the keys decrypted.
func encodeTLS(portable map[string]string, settings tlskeys.Settings) error {
	config, _, err := tlskeys.ClientConfig(settings)
	if err != nil {
		return err
	}
	trusted, err := tlskeys.TrustedPEM(settings)
	if err != nil {
		return err
	}
	copyProperties(portable, settings, tlsChoices...)
	if trusted != nil {
		portable["ssl.truststore.certificates"] = string(trusted)
	}
	var keys, chains []byte
	for _, pair := range config.Certificates {
		key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		if err != nil {
			return err
		}
		keys = append(keys, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
		for _, certificate := range pair.Certificate {
			chains = append(chains, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
		}
	}
	if keys != nil {
		portable["ssl.keystore.key"], portable["ssl.keystore.certificate.chain"] = string(keys), string(chains)
	}
	return nil
}

// encodeLogin adds the properties for SASL to portable.
func encodeLogin(portable, properties map[string]string) (notes []string, err error) {
	login, err := jaasOptions(properties)
	if err != nil {
		return nil, err
	}
	mechanism := properties["sasl.mechanism"]
	if UsesIAM(properties) {
		return encodeIAMLogin(portable, properties, login)
	}
	kept := maps.Clone(login)
	maps.DeleteFunc(kept, func(name, _ string) bool {
		return !isPortableOption(mechanism, name) || strings.HasPrefix(name, "ssl.")
	})
	switch mechanism {
	case sasl.GSSAPI:
		copyProperties(portable, properties, "sasl.kerberos.service.name")
		notes, err = encodeKerberosLogin(portable, login)
	case sasl.OAuthBearer:
		if endpoint, _ := url.Parse(properties[endpointProperty]); endpoint.Scheme == "file" { // Options has checked the URL
			delete(kept, "clientSecret")
			notes, err = encodeToken(portable, properties, endpoint.Path)
		} else {
			err = encodeIssuer(portable, kept, properties, login, endpoint.Scheme == "https")
		}
	}
	portable["sasl.mechanism"], portable["sasl.jaas.config"] = mechanism, JAASConfig("kraftgo", mechanism, kept)
	return notes, err
}

// encodeIAMLogin adds the IAM login to portable, with the keys that the command finds.
func encodeIAMLogin(portable, properties, login map[string]string) (notes []string, err error) {
	keys, _, err := findAWSKeys(properties, login)
	maps.Copy(portable, keys)
	mechanism := properties["sasl.mechanism"]
	portable["sasl.mechanism"], portable["sasl.jaas.config"] = mechanism, JAASConfig("kraftgo", mechanism, nil)
	if mechanism == sasl.OAuthBearer {
		portable[loginHandlerProperty] = iamBearerHandler
	}
	if keys[awsSessionToken] != "" {
		notes = append(notes, "the AWS keys are temporary and are read only now, so the login ends when they expire; the keys of an IAM user do not expire")
	}
	return notes, err
}

// encodeIssuer adds how tokens are fetched to portable, and to kept, the options of its login module.
func encodeIssuer(portable, kept, properties, login map[string]string, usesTLS bool) error {
	copyProperties(portable, properties, issuerProperties...)
	own, err := issuerSettings(login)
	switch {
	case err != nil || !usesTLS:
		return err
	case len(own) == 0:
		return encodeTLS(portable, properties)
	}
	// Without any option for TLS, the issuer would get the settings for the brokers.
	kept["ssl.endpoint.identification.algorithm"] = "https"
	return encodeTLS(kept, own)
}

// encodeToken adds the token in a file to portable.
func encodeToken(portable, properties map[string]string, file string) (notes []string, err error) {
	token, err := readTokenFile(context.Background(), file, properties)
	if err == nil && token == "" {
		err = errors.New(file + " is empty")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", endpointProperty, err)
	}
	portable[tokenProperty] = token
	when, claims := "", jwt.MapClaims{}
	if _, _, err := jwt.NewParser().ParseUnverified(token, claims); err == nil {
		if expires, _ := claims.GetExpirationTime(); expires != nil {
			when = " on " + formatExpiry(expires.Time)
		}
	}
	return []string{fmt.Sprintf("the token in %s is read only now, so the login ends when it expires%s; with the issuer's URL in %s, tokens are renewed", file, when, endpointProperty)}, nil
}

func formatExpiry(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }

// isPortableOption reports whether portable properties may have this option of a mechanism's login module.
func isPortableOption(mechanism, name string) bool {
	switch mechanism {
	case iamMechanism:
		return false
	case sasl.GSSAPI:
		return name == "principal" || name == "serviceName"
	case sasl.OAuthBearer:
		return name == "clientId" || name == "clientSecret" || name == "scope" || strings.HasPrefix(name, "extension_") || slices.Contains(portableTLS, name)
	}
	return name == "username" || name == "password" || name == "tokenauth"
}

// Dial opens a connection, as [net.Dialer.DialContext] does.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// PortableOptions returns the options of one client for the result of [Portable]. The properties may come
// from the network: it refuses all that name a file or a config provider, and its errors have no secret in
// them. Connections to brokers are opened with dial, or by TCP if that is nil. Those to an issuer of tokens
// and to Kerberos are not.
func PortableOptions(portable map[string]string, dial Dial) ([]kgo.Opt, error) {
	portable = withoutRegistry(portable)
	usesTLS, usesSASL, err := readProtocol(portable)
	if err == nil {
		err = checkPortable(portable)
	}
	if err != nil {
		return nil, err
	}
	if dial == nil {
		dial = (&net.Dialer{Timeout: connectTimeout}).DialContext
	}
	if usesTLS {
		config, _, err := tlskeys.ClientConfig(portable)
		if err != nil {
			return nil, err
		}
		dial = withTLS(dial, config, 2*connectTimeout)
	}
	options := []kgo.Opt{kgo.Dialer(dial)}
	if id := portable["client.id"]; id != "" {
		options = append(options, kgo.ClientID(id))
	}
	if usesSASL {
		option, err := saslOption(portable, true)
		if err != nil {
			return nil, err
		}
		options = append(options, option)
	}
	return options, nil
}

// checkPortable returns an error for properties that Portable does not produce.
func checkPortable(portable map[string]string) error {
	const remedy = "a login that is sent to brokers has only what TLS and SASL need, with the contents of files and config providers in place of their names"
	for _, name := range slices.Sorted(maps.Keys(portable)) {
		if !slices.Contains(portableProperties, name) {
			return fmt.Errorf("the property %.80q is refused: %s", name, remedy)
		}
		if match := providerReference.FindStringSubmatch(portable[name]); match != nil {
			return fmt.Errorf("%s has ${%s:...}, which brokers do not resolve; set config.providers=%[2]s in the file that the command reads", name, match[1])
		}
	}
	if text, ok := portable[endpointProperty]; ok {
		if endpoint, err := url.Parse(text); err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" {
			return fmt.Errorf("%s is not an http or https URL: %s", endpointProperty, remedy)
		}
	}
	if portable["sasl.jaas.config"] == "" {
		return nil
	}
	login, err := jaasOptions(portable)
	for _, name := range slices.Sorted(maps.Keys(login)) {
		if !isPortableOption(portable["sasl.mechanism"], name) {
			return fmt.Errorf("sasl.jaas.config: the option %.80q is refused: %s", name, remedy)
		}
	}
	return err
}

// HasSecret reports whether portable properties have a password, a private key, a token, a keytab or a ticket.
func HasSecret(portable map[string]string) bool {
	login, err := sasl.ParseJAAS(portable["sasl.jaas.config"])
	if err != nil && portable["sasl.jaas.config"] != "" {
		return true // it may have one
	}
	// A key that is put among certificates is ignored, but it is a secret all the same.
	hasKey := func(value string) bool { return strings.Contains(value, "PRIVATE KEY") }
	if endpoint, err := url.Parse(portable[endpointProperty]); err != nil || endpoint.User != nil {
		return true
	}
	return login.Options["password"] != "" || login.Options["clientSecret"] != "" || slices.ContainsFunc(slices.Collect(maps.Values(portable)), hasKey) ||
		slices.ContainsFunc([]string{"sasl.oauthbearer.client.credentials.client.secret", tokenProperty, keytabProperty, ticketProperty, awsSecretKey, awsSessionToken, registryUser, registryToken}, func(name string) bool { return portable[name] != "" })
}
