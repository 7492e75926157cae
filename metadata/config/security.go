package config

// These settings say which tokens of an issuer are a login.
const (
	IDTokens       = "sasl.oauthbearer.id.token.enable"
	RequiredClaims = "sasl.oauthbearer.required.claims"
)

// securityKeys are the settings for the authentication of clients and the encryption of their
// connections. Names, types, defaults and ranges are Kafka's. Each listener can have a value of its
// own.
//
// A node reads these settings only when it starts. They cannot be changed while the node runs,
// since some of them are passwords. A setting that is changed while a node runs is stored in the
// metadata, which all brokers store unencrypted.
var securityKeys = []Key{
	{Name: "connection.failed.authentication.delay.ms", Scope: Broker, Type: Int, Default: "100", Min: 0, Max: maxInt, Origin: Kafka, Doc: "How long the broker waits before it refuses an invalid credential, in milliseconds, so that guessing takes time."},
	{Name: "connections.max.reauth.ms", Scope: Broker, Type: Long, Default: "0", Origin: Kafka, Doc: "How long a client can use a connection after it was authenticated by SASL, in milliseconds. Then it must authenticate again on the same connection. 0: until its credential expires."},
	{Name: "sasl.enabled.mechanisms", Scope: Broker, Type: List, Default: "GSSAPI", Origin: Kafka, Doc: "The SASL mechanisms that clients may use: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI."},
	{Name: "sasl.jaas.config", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The configuration of a SASL mechanism, in the form of Java's JAAS: users and passwords for PLAIN, keytab and principal for GSSAPI."},
	{Name: "sasl.kerberos.principal.to.local.rules", Scope: Broker, Type: List, Default: "DEFAULT", Origin: Kafka, Doc: "How the Kerberos name of a client becomes the name of its principal."},
	{Name: "sasl.kerberos.service.name", Scope: Broker, Type: String, NullDefault: true, Origin: Kafka, Doc: "The first part of the broker's Kerberos name, such as kafka."},
	{Name: "sasl.oauthbearer.allow.unverified.audience", Scope: Broker, Type: Boolean, Default: "false", Origin: Kafka, Doc: "Whether tokens are accepted without a check of their audience."},
	{Name: "sasl.oauthbearer.allow.unverified.issuer", Scope: Broker, Type: Boolean, Default: "false", Origin: Kafka, Doc: "Whether tokens are accepted without a check of their issuer."},
	{Name: "sasl.oauthbearer.clock.skew.seconds", Scope: Broker, Type: Int, Default: "30", Origin: Kafka, Doc: "The allowed clock skew between the broker and the issuer, in seconds."},
	{Name: "sasl.oauthbearer.expected.audience", Scope: Broker, Type: List, Origin: Kafka, Doc: "The valid audiences: a token must name at least one of them."},
	{Name: "sasl.oauthbearer.expected.issuer", Scope: Broker, Type: String, NullDefault: true, Origin: Kafka, Doc: "The issuer that a token must name."},
	{Name: GroupsClaim, Scope: Broker, Type: String, Origin: Kraftgo, Doc: "The name of the claim in which a token lists the groups of its user, for ACLs of Group:NAME; empty: clients have no groups. If it is set, OAuth connections end when their token expires, and cannot create delegation tokens."},
	{Name: GroupsDelimiter, Scope: Broker, Type: String, Origin: Kraftgo, Doc: "The delimiter at which the groups claim is split if the claim is a string, or the word 'space'; empty: the string is one name."},
	{Name: UnknownGroupsDeny, Scope: Broker, Type: Boolean, Default: "false",
		Level: 5, Origin: Kraftgo, Doc: "Whether the DENY ACLs of every group apply to a token without the groups claim. New clusters are created with true."},
	{Name: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Scope: Broker, Type: Long, Default: "3600000", Origin: Kafka, Doc: "How often the public keys of the issuer are fetched, in milliseconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Scope: Broker, Type: Long, Default: "10000", Origin: Kafka, Doc: "The maximum backoff between attempts to fetch the issuer's public keys, in milliseconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Scope: Broker, Type: Long, Default: "100", Origin: Kafka, Doc: "The initial backoff between attempts to fetch the issuer's public keys, in milliseconds."},
	{Name: "sasl.oauthbearer.jwks.endpoint.url", Scope: Broker, Type: String, NullDefault: true, Origin: Kafka, Doc: "The URL of the issuer's public keys, which are a JWKS. The scheme of the URL is file or https."},
	{Name: IDTokens, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "Whether users authenticate with ID tokens, for a provider whose access tokens are not JWTs for the cluster. This requires an expected issuer and audience, and enforced ACLs."},
	{Name: RequiredClaims, Scope: Broker, Type: List, Origin: Kraftgo, Doc: "The claims that every token must have, each as NAME=VALUE, such as hd=example.com. A name that is repeated may have any of its values."},
	{Name: "sasl.oauthbearer.scope.claim.name", Scope: Broker, Type: String, Default: "scope", Origin: Kafka, Doc: "The name of the claim in which a token states its scope."},
	{Name: "sasl.oauthbearer.sub.claim.name", Scope: Broker, Type: String, Default: "sub", Origin: Kafka, Doc: "The name of the claim in which a token states the name of the principal."},
	{Name: "sasl.server.callback.handler.class", Scope: Broker, Type: Class, NullDefault: true, Origin: Kafka, Doc: "The only valid value is OAuthBearerUnsecuredValidatorCallbackHandler. With it, tokens without a signature are accepted, for tests."},
	{Name: "ssl.cipher.suites", Scope: Broker, Type: List, Origin: Kafka, Doc: "The cipher suites of TLS 1.2, by Java's or OpenSSL's names; empty: all that are safe."},
	{Name: "ssl.client.auth", Scope: Broker, Type: String, Default: "none", OneOf: []string{"required", "requested", "none"}, Origin: Kafka, Doc: "Whether the broker requires a certificate from clients (required), requests one (requested), or does neither (none)."},
	{Name: "ssl.enabled.protocols", Scope: Broker, Type: List, Default: "TLSv1.2,TLSv1.3", Origin: Kafka, Doc: "The versions of TLS that clients may use."},
	{Name: "ssl.key.password", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The password of the private key, if it differs from that of the keystore."},
	{Name: "ssl.keystore.certificate.chain", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The broker's certificate and those that signed it, as PEM."},
	{Name: "ssl.keystore.key", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The broker's private key, as PEM."},
	{Name: "ssl.keystore.location", Scope: Broker, Type: String, NullDefault: true, Origin: Kafka, Doc: "The file with the broker's key and certificate, or a directory with tls.key and tls.crt. It is read again when it changes."},
	{Name: "ssl.keystore.password", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The password of the keystore."},
	{Name: "ssl.keystore.type", Scope: Broker, Type: String, Default: "JKS", Origin: Kafka, Doc: "The format of the keystore: PEM, PKCS12 or JKS."},
	{Name: "ssl.principal.mapping.rules", Scope: Broker, Type: String, Default: "DEFAULT", Origin: Kafka, Doc: "How the name in a client's certificate becomes the name of its principal."},
	{Name: "ssl.truststore.certificates", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The certificates of the certificate authorities (CAs) that sign client certificates, as PEM."},
	{Name: "ssl.truststore.location", Scope: Broker, Type: String, NullDefault: true, Origin: Kafka, Doc: "The file with the certificates of the certificate authorities (CAs) that sign client certificates. It is read again when it changes."},
	{Name: "ssl.truststore.password", Scope: Broker, Type: Password, NullDefault: true, Origin: Kafka, Doc: "The password of the truststore."},
	{Name: "ssl.truststore.type", Scope: Broker, Type: String, Default: "JKS", Origin: Kafka, Doc: "The format of the truststore: PEM, PKCS12 or JKS."},
}

// GroupsClaim is the setting that gives groups to clients that log in with an OAuth token.
const GroupsClaim = "sasl.oauthbearer.groups.claim.name"

// The settings that say how the [GroupsClaim] is read, and what its absence means.
const (
	GroupsDelimiter   = "sasl.oauthbearer.groups.claim.delimiter"
	UnknownGroupsDeny = "sasl.oauthbearer.groups.unknown.deny"
)

// AvoidableDeny is the name of a value that brokers return in DescribeConfigs if it is requested by name.
// It is true if a group has a DENY which does not hold there for a token without the [GroupsClaim].
const AvoidableDeny = "kraftgo.groups.deny.avoidable"
