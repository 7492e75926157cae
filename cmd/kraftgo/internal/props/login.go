package props

import (
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// JavaLogin returns the login for Kafka's Java clients, and the trust store in own.
func JavaLogin(own map[string]string, hasTLS bool, user, password string) string {
	text := config.FormatProperty("sasl.jaas.config", ScramLogin(user, password))
	if !hasTLS {
		return text
	}
	if own["ssl.truststore.certificates"] != "" {
		own["ssl.truststore.type"] = "PEM" // Java needs the type, which a file of librdkafka does not have
	}
	for _, key := range []string{"ssl.truststore.location", "ssl.truststore.type", "ssl.truststore.certificates", "ssl.endpoint.identification.algorithm"} {
		if value, ok := own[key]; ok {
			text += config.FormatProperty(key, value)
		}
	}
	return text
}

// ScramLogin returns the value of sasl.jaas.config with which a user logs in.
func ScramLogin(user, password string) string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	return `org.apache.kafka.common.security.scram.ScramLoginModule required username="` + quote(user) + `" password="` + quote(password) + `";`
}
