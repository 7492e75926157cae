package config

// The settings of the schema registry's listener.
const (
	RegistryListener  = "registry.listener"
	RegistryProtocol  = "registry.security.protocol"
	RegistryPasswords = "registry.password.login.enable"
)

// RegistryNeedsAlter is the setting with which a change of a subject needs the right Alter.
const RegistryNeedsAlter = "registry.require.alter"

// NoRegistry as the value of [RegistryListener] opens no listener.
const NoRegistry = "none"

// The values of schema.validation.key and schema.validation.value.
const (
	ValidationOff         = "off"
	ValidationID          = "id"
	ValidationFull        = "full"
	ValidationCountID     = "count-id"
	ValidationCountFull   = "count-full"
	ValidationStrict      = "strict"
	ValidationCountStrict = "count-strict"
)

// StrategyPackage is the Java package of the strategies that name the subject of a record.
const StrategyPackage = "io.confluent.kafka.serializers.subject."

var (
	validations = []string{ValidationOff, ValidationID, ValidationFull, ValidationStrict, ValidationCountID, ValidationCountFull, ValidationCountStrict}
	strategies  = []string{
		StrategyPackage + "TopicNameStrategy", StrategyPackage + "RecordNameStrategy", StrategyPackage + "TopicRecordNameStrategy",
		"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy",
	}
)

var registryKeys = []Key{
	{Name: RegistryListener, Scope: Broker, Type: String, Default: "127.0.0.1:9681", Origin: Kraftgo, Doc: "The HTTP endpoint of the schema registry, as host:port, or none. In a cluster created before release 0.4, the default is none. Flag --registry."},
	{Name: RegistryProtocol, Scope: Broker, Type: String, NullDefault: true, OneOf: []string{"PLAINTEXT", "SASL_SSL"}, Origin: Kraftgo, Doc: "SASL_SSL: the schema registry serves HTTPS, with the certificate of the client listeners, and every caller must authenticate. The default is the value of admin.security.protocol."},
	{Name: RegistryPasswords, Scope: Broker, Type: Boolean, Default: "false", Origin: Kraftgo, Doc: "true: a password alone authenticates a user to the schema registry, even if no client listener would accept that password, or only with a client certificate."},
	{Name: RegistryNeedsAlter, Scope: Broker, Type: Boolean, Default: "false", Dynamic: ClusterWide, Level: 5, Origin: Kraftgo, Doc: "true: to add a version to a subject, or to delete one, a user needs the Alter permission on the subject's topic. Otherwise any producer can register a schema that defeats the topic's validation, or removes an encryption rule."},
}
