package kafkaimage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// This file has the variables with which the images find the keys for TLS.

// secretsDir is where Apache's and Confluent's image look for key stores and their passwords.
const secretsDir = "/etc/kafka/secrets/"

// translateKeys sets the ssl settings, if a listener has TLS.
func (t *translation) translateKeys() error {
	if !slices.ContainsFunc(t.listeners, listener.hasTLS) {
		return nil
	}
	for _, store := range []string{"key", "keystore", "truststore"} {
		prefix := "KAFKA_SSL_" + strings.ToUpper(store)
		if name := t.takeVariable(prefix + "_FILENAME"); name != "" {
			t.node.Settings["ssl."+store+".location"] = secretsDir + name
		}
		if name := t.takeVariable(prefix + "_CREDENTIALS"); name != "" {
			password, err := t.readNamedFile(prefix+"_CREDENTIALS", secretsDir+name)
			if err != nil {
				return err
			}
			t.node.Settings["ssl."+store+".password"] = strings.TrimRight(string(password), "\r\n")
		}
	}
	if t.isBitnami {
		return t.translateBitnamiKeys()
	}
	return nil
}

// translateBitnamiKeys finds the files that Bitnami's image expects in its folder certs.
func (t *translation) translateBitnamiKeys() error {
	kind := cmp.Or(t.takeVariable("KAFKA_TLS_TYPE"), "JKS")
	if kind != "JKS" && kind != "PEM" {
		return fmt.Errorf("KAFKA_TLS_TYPE=%q: want JKS or PEM", kind)
	}
	t.setDefault("ssl.client.auth", cmp.Or(t.takeVariable("KAFKA_TLS_CLIENT_AUTH"), "required"))
	for _, l := range t.listeners {
		if value := t.takeVariable("KAFKA_TLS_" + l.name + "_CLIENT_AUTH"); t.listenerSetting(l, "ssl.client.auth") == "" {
			t.setDefault("listener.name."+strings.ToLower(l.name)+".ssl.client.auth", value)
		}
	}
	password := t.takeVariable("KAFKA_CERTIFICATE_PASSWORD")
	t.setDefault("ssl.key.password", password)
	t.setDefault("ssl.truststore.location", t.takeVariable("KAFKA_TLS_TRUSTSTORE_FILE"))
	files := [][2]string{{"kafka.truststore.pem", "ssl.truststore.location"}, {"kafka.keystore.key", "ssl.keystore.key"}, {"kafka.keystore.pem", "ssl.keystore.certificate.chain"}}
	if kind == "JKS" {
		files = [][2]string{{"kafka.truststore.jks", "ssl.truststore.location"}, {"kafka.keystore.jks", "ssl.keystore.location"}}
		t.setDefault("ssl.keystore.password", password)
		t.setDefault("ssl.truststore.password", password)
	}
	for _, f := range files {
		path, content, err := t.findBitnamiFile("certs/" + f[0])
		if err != nil {
			return err
		}
		if strings.HasSuffix(f[1], ".location") {
			t.setDefault(f[1], path)
		} else {
			t.setDefault(f[1], string(content))
		}
	}
	for _, l := range t.listeners {
		if l.hasTLS() && !l.isController && t.valueFor(l, "ssl.keystore.location")+t.valueFor(l, "ssl.keystore.key") == "" {
			return fmt.Errorf("listener %s has TLS, and no key; mount %s in /opt/bitnami/kafka/config/certs", l.name, files[1][0])
		}
	}
	return nil
}
