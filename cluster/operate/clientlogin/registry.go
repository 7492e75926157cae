package clientlogin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// The properties of a portable login that are for a schema registry all have registryPrefix.
const (
	registryPrefix = "schema.registry."
	// registryURL names the registry that the login is for. It is sent to no other.
	registryURL   = registryPrefix + "url"
	registryUser  = registryPrefix + "basic.auth.user.info"
	registryToken = registryPrefix + "bearer.auth.token"
)

// PortableRegistry adds the login for a schema registry to a portable one, and returns the URLs without users and passwords.
func PortableRegistry(portable map[string]string, registryURLs string, properties map[string]string) (plainURLs string, _ error) {
	o, err := RegistryOptions(registryURLs, properties)
	if err == nil {
		_, err = subjects.New(o)
	}
	if err != nil {
		return "", err
	}
	for i, address := range o.URLs {
		u, _ := url.Parse(address) // New has checked it
		if password, _ := u.User.Password(); u.User != nil && o.User == "" {
			o.User, o.Password = u.User.Username(), password
		}
		u.User = nil
		o.URLs[i] = strings.TrimSuffix(u.String(), "/")
	}
	plainURLs, own := strings.Join(o.URLs, ","), map[string]string{}
	if o.TLS != nil {
		if err := encodeTLS(own, registryTLS(properties)); err != nil {
			return "", err
		}
	}
	for name, value := range own {
		portable[registryPrefix+name] = value
	}
	if o.User != "" {
		portable[registryUser] = o.User + ":" + o.Password
	} else if o.Token != "" {
		portable[registryToken] = o.Token
	}
	if len(own) > 0 || o.User+o.Token != "" {
		portable[registryURL] = plainURLs
	}
	return plainURLs, nil
}

// PortableRegistryOptions is [RegistryOptions] for a broker: it reads no file, and uses only what PortableRegistry has added.
func PortableRegistryOptions(registryURLs string, portable map[string]string) (subjects.Options, error) {
	own := map[string]string{}
	for _, name := range slices.Concat(portableTLS, []string{"basic.auth.user.info", "bearer.auth.token"}) {
		if value, ok := portable[registryPrefix+name]; ok {
			own[registryPrefix+name] = value
		}
	}
	if len(own) > 0 && portable[registryURL] != registryURLs {
		return subjects.Options{}, errors.New("the stored login is not sent to another registry: give it again with --from-config")
	}
	return RegistryOptions(registryURLs, own)
}

// withoutRegistry returns a portable login for the brokers alone.
func withoutRegistry(portable map[string]string) map[string]string {
	portable = maps.Clone(portable)
	maps.DeleteFunc(portable, func(name, _ string) bool { return strings.HasPrefix(name, registryPrefix) })
	return portable
}

// RegistryOptions returns the options for the registry at the addresses in registryURLs. The
// properties are those of Confluent's serializers, with or without the prefix "schema.registry." in
// their names.
func RegistryOptions(registryURLs string, properties map[string]string) (o subjects.Options, err error) {
	property := func(name string) string {
		return strings.TrimSpace(cmp.Or(properties["schema.registry."+name], properties[name]))
	}
	for _, address := range strings.Split(registryURLs, ",") {
		if address = strings.TrimSpace(address); address != "" {
			o.URLs = append(o.URLs, address)
		}
	}
	switch source := strings.ToUpper(property("basic.auth.credentials.source")); source {
	case "", "URL", "USER_INFO":
		if info := property("basic.auth.user.info"); info != "" && source != "URL" {
			o.User, o.Password, _ = strings.Cut(info, ":")
		}
	case "SASL_INHERIT":
		login, err := sasl.ParseJAAS(properties["sasl.jaas.config"])
		if err != nil {
			return o, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		o.User, o.Password = login.Options["username"], login.Options["password"]
	default:
		return o, fmt.Errorf("basic.auth.credentials.source=%s is not supported: want URL, USER_INFO or SASL_INHERIT", source)
	}
	switch source := strings.ToUpper(property("bearer.auth.credentials.source")); source {
	case "", "STATIC_TOKEN":
		o.Token = property("bearer.auth.token")
	default:
		return o, fmt.Errorf("bearer.auth.credentials.source=%s is not supported: want STATIC_TOKEN, with the token in bearer.auth.token", source)
	}
	if strings.Contains(registryURLs, "https://") {
		o.TLS, _, err = tlskeys.ClientConfig(registryTLS(properties))
	}
	return o, err
}

// registryTLS returns the properties ssl.* for the registry. These are the ones that are given as
// schema.registry.ssl.*. If there are none, it returns the properties for the brokers. It does not
// mix the two. Otherwise, the type in ssl.truststore.type for the brokers could be applied to the
// trust store for the registry, which may be of another type.
func registryTLS(properties map[string]string) map[string]string {
	own := map[string]string{}
	for name, value := range properties {
		if name, ok := strings.CutPrefix(name, "schema.registry."); ok && strings.HasPrefix(name, "ssl.") {
			own[name] = value
		}
	}
	if len(own) > 0 {
		return own
	}
	return properties
}
