package kafkaimage

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// A container is described in lines. NAME=VALUE is a variable, /PATH a mount, /PATH<TEXT a file, and
// setting.name=VALUE one of kraftgo's own variables. A later line replaces an earlier one.
const (
	one   = "KAFKA_NODE_ID=1\n"
	three = one + "KAFKA_PROCESS_ROLES=broker,controller\nKAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093\n" +
		"KAFKA_LISTENERS=IN://:9092,CONTROLLER://:9093\nKAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT\nKAFKA_INTER_BROKER_LISTENER_NAME=IN\nCLUSTER_ID=abc\n"
	logins  = three + "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT\nKAFKA_SASL_ENABLED_MECHANISMS=PLAIN\n"
	jaas    = logins + "KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=/jaas\n"
	tls     = three + "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SSL\n"
	bitnami = "KAFKA_CFG_NODE_ID=0\nKAFKA_CFG_LISTENERS=INTERNAL://:9092\nKAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT\n"
	// bitnamiTLS has the files for both types of stores.
	bitnamiTLS = bitnami + "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SSL\n/opt/bitnami/kafka/config/certs/kafka.keystore.jks<store\n" +
		"/bitnami/kafka/config/certs/kafka.keystore.key<key\n/bitnami/kafka/config/certs/kafka.keystore.pem<chain\n/bitnami/kafka/config/certs/kafka.truststore.pem<ca\n"
	dynamic   = three + "KAFKA_CONTROLLER_QUORUM_VOTERS=\nKAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093,b:9093\n"
	formatted = confluentDataDir + "/" + FormatFile + "<"
	password  = "hunter2"
)

func newContainer(description string) Container {
	c := Container{Hostname: "a", Directory: "/", Own: map[string]string{"data.dir": imageDataDir}, Mounts: []string{"/"}}
	files, variables := map[string]string{}, map[string]string{}
	for _, line := range strings.Split(description, "\n") {
		name, value, _ := strings.Cut(line, "=")
		switch path, text, isFile := strings.Cut(line, "<"); {
		case strings.HasPrefix(line, "/") && isFile:
			files[path] = text
		case strings.HasPrefix(line, "/"):
			c.Mounts = append(c.Mounts, line)
		case config.Lookup(config.Broker, name) != nil:
			c.Own[name] = value
		default:
			variables[name] = value
		}
	}
	for name, value := range variables {
		c.Variables = append(c.Variables, name+"="+value)
	}
	c.ReadFile = func(name string) ([]byte, bool, error) {
		text, exists := files[name]
		if text == "denied" {
			return nil, false, errors.New("permission denied")
		}
		return []byte(text), exists, nil
	}
	return c
}

// field returns a setting of a node, or one of its other fields as text.
func field(n *Node, name string) string {
	if value := reflect.ValueOf(*n).FieldByName(name); value.IsValid() {
		return fmt.Sprint(value)
	}
	return n.Settings[name]
}

func TestVariablesBecomeSettings(t *testing.T) {
	type want map[string]string
	for name, c := range map[string]struct {
		container string
		want      want
	}{
		"a node alone":               {one, want{"listeners": "PLAINTEXT://:9092", "Founders": "1", "gossip.listener": "127.0.0.1:0", "SecretSource": "", "data.dir": confluentDataDir, "IsOnVolume": "false"}},
		"a formatted directory":      {one + formatted + `{"cluster_id":"x","users":[{"Name":"a","Password":"b","Mechanism":"m"}]}`, want{"ClusterID": "x", "Users": "[{a b m}]"}},
		"formatted with a random id": {three + formatted + `{"cluster_id":"x"}`, want{"ClusterID": "abc"}},
		"formatted to begin alone":   {dynamic + formatted + `{"standalone":true}`, want{"Founders": "1", "cluster.seeds": "a:9093,b:9093"}},
		"formatted to join":          {dynamic + formatted + `{"only_joins":true}`, want{"Founders": "0"}},
		"formatted with controllers": {dynamic + formatted + `{"initial_controllers":"1@a:1:x,2@b:1:y,3@c:1:z"}`, want{"Founders": "3"}},
		"an id in quotes":            {one + `CLUSTER_ID="abc"`, want{"ClusterID": "abc"}},
		"the controllers' listener by its name alone": {
			bitnami + "KAFKA_CFG_LISTENERS=INTERNAL://:9092,CONTROLLER://:9093\nKAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			want{"listeners": "INTERNAL://:9092"},
		},
		"the JAAS file that Bitnami's image would write": {
			bitnami + "KAFKA_OPTS=-Djava.security.auth.login.config=" + bitnamiJAASFile + "\nKAFKA_CLIENT_USERS=a\nKAFKA_CLIENT_PASSWORDS=b\n" +
				"KAFKA_CFG_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512\nKAFKA_CLIENT_SASL_MECHANISMS=SCRAM-SHA-512",
			want{"Users": "[{a b SCRAM-SHA-512}]"},
		},
		"names": {
			one + "KAFKA_CFG_LOG_RETENTION_HOURS=3\nKAFKA_LISTENER_NAME_A__B_SCRAM___SHA___256_SASL_JAAS_CONFIG=x\nKAFKA_NUM_PARTITIONS=",
			want{"log.retention.hours": "3", "listener.name.a_b.scram-sha-256.sasl.jaas.config": "x", "num.partitions": "", "Ignored": "[]"},
		},
		"escapes of properties":      {one + `KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:^CN=(\\w+)$/$1/`, want{"ssl.principal.mapping.rules": `RULE:^CN=(\w+)$/$1/`}},
		"own variables win":          {one + "KAFKA_NUM_PARTITIONS=2\nnum.partitions=5", want{"num.partitions": "5"}},
		"listeners from advertised":  {"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:19092", want{"listeners": "PLAINTEXT://:19092", "advertised.listeners": "PLAINTEXT://[::1]:19092"}},
		"a mounted file":             {apacheSettingsFile + "<node.id=4\nKAFKA_NUM_PARTITIONS=2", want{"node.id": "4", "num.partitions": "2"}},
		"variables of Services":      {one + "KAFKA_PORT=tcp://10.0.0.1:9092\nKAFKA_SSL_SERVICE_HOST=10.0.0.1\nKAFKA_SSL_SERVICE_PORT_TLS=9093\nKAFKA_PORT_9092_TCP_PROTO=tcp", want{"Ignored": "[]"}},
		"variables without effect":   {one + "KAFKA_HEAP_OPTS=-Xmx1g\nKAFKA_NUM_IO_THREADS=8\nKAFKA_DATA_DIR=/x\nKAFKA_NO_SUCH=1", want{"Ignored": "[KAFKA_DATA_DIR KAFKA_HEAP_OPTS KAFKA_NO_SUCH KAFKA_NUM_IO_THREADS]", "data.dir": confluentDataDir}},
		"several directories":        {one + "KAFKA_LOG_DIRS=/a/,b\n/a", want{"data.dir": "/a", "log.dirs": "/b", "IsOnVolume": "true", "Warnings": "[]"}},
		"a mount with a like name":   {one + "KAFKA_LOG_DIR=/ab\n/a", want{"data.dir": "/ab", "IsOnVolume": "false"}},
		"Apache's default directory": {one + apacheDataDir, want{"data.dir": apacheDataDir}},
		"Bitnami's directory":        {bitnami, want{"data.dir": bitnamiDataDir}},
		"the volume decides":         {bitnami + "/var/lib/kafka", want{"data.dir": confluentDataDir}},
		"only a directory":           {"KAFKA_CFG_LOG_DIRS=/a", want{"data.dir": "/a", "advertised.listeners": "PLAINTEXT://127.0.0.1:9092"}},
		"only an own directory":      {"data.dir=/a", want{"data.dir": "/a"}},
		"only a volume":              {"/bitnami", want{"data.dir": bitnamiDataDir}},
		"only a setting":             {"KAFKA_NUM_PARTITIONS=3", want{"num.partitions": "3"}},
		"only an id":                 {"CLUSTER_ID=abc", want{"ClusterID": "abc"}},
		"variables of clients":       {logins + "cluster.secret=x\nKAFKA_SECURITY_PROTOCOL=SASL_PLAINTEXT\nKAFKA_SASL_MECHANISM=PLAIN", want{"Ignored": "[KAFKA_SASL_MECHANISM KAFKA_SECURITY_PROTOCOL]"}},
		"three voters": {three, want{
			"Founders": "3", "cluster.seeds": "a:9093,b:9093,c:9093", "gossip.listener": ":9093", "internal.listener": ":9193", "listeners": "IN://:9092", "ClusterID": "abc", "SecretSource": "the id of the cluster",
		}},
		"a port that is taken": {three + "KAFKA_LISTENERS=IN://:9193,CONTROLLER://:9093", want{"internal.listener": ":9293"}},
		"only a broker":        {three + "KAFKA_NODE_ID=4\nKAFKA_PROCESS_ROLES=broker\nKAFKA_LISTENERS=IN://:9094", want{"Founders": "0", "gossip.listener": ":9194", "cluster.seeds": "a:9093,b:9093,c:9093"}},
		"voters on loopback":   {three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093,2@localhost:9095", want{"gossip.listener": "127.0.0.1:9093", "cluster.seeds": "127.0.0.1:9093,127.0.0.1:9095"}},
		"a dynamic quorum":     {three + "KAFKA_CONTROLLER_QUORUM_VOTERS=\nKAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093", want{"Founders": "1", "cluster.seeds": "", "OwnNames": "[a a]"}},
		"a later controller":   {three + "KAFKA_CONTROLLER_QUORUM_VOTERS=\nKAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=b:9093", want{"Founders": "0", "cluster.seeds": "b:9093"}},
		"initial controllers":  {three + "KAFKA_CONTROLLER_QUORUM_VOTERS=\nKAFKA_INITIAL_CONTROLLERS=1@a:9093:x,2@b:9093:y", want{"Founders": "2", "cluster.seeds": "a:9093,b:9093"}},
		"a given secret":       {logins + "cluster.secret=x", want{"SecretSource": "", "gossip.listener": ":9093"}},
		"a sole voter with logins": {
			logins + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093\nKAFKA_SECURITY_INTER_BROKER_PROTOCOL=SASL_PLAINTEXT",
			want{"SecretSource": "", "gossip.listener": "127.0.0.1:9093", "internal.listener": "127.0.0.1:0", "Ignored": "[KAFKA_SECURITY_INTER_BROKER_PROTOCOL]"},
		},
		"a JAAS file": {
			jaas + `/jaas<KafkaServer { a.PlainLoginModule required password="all"; }; in.KafkaServer { a.ScramLoginModule required; a.PlainLoginModule required password="own"; };`,
			want{"listener.name.in.plain.sasl.jaas.config": `a.PlainLoginModule required "password"="own";`, "secretMaterial": "own", "Ignored": "[]"},
		},
		"a login in a variable": {logins + `KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG=a.PlainLoginModule required password="own";`, want{"secretMaterial": "own"}},
		"key stores": {
			tls + "KAFKA_SSL_KEYSTORE_FILENAME=k.jks\nKAFKA_SSL_KEY_CREDENTIALS=p\n/etc/kafka/secrets/p<pass\n/etc/kafka/secrets/k.jks<store",
			want{"ssl.keystore.location": "/etc/kafka/secrets/k.jks", "ssl.key.password": "pass", "secretMaterial": "store"},
		},
		"Bitnami's users": {
			bitnami + "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-512\nKAFKA_CLIENT_USERS=a;b\nKAFKA_CLIENT_PASSWORDS_FILE=/p\n/p<x,y",
			want{"Users": "[{a x SCRAM-SHA-512} {b y SCRAM-SHA-512}]", "listener.name.internal.plain.sasl.jaas.config": `PlainLoginModule required "user_a"="x" "user_b"="y";`},
		},
		"Bitnami's default user":    {bitnami, want{"Users": "[{user bitnami SCRAM-SHA-256} {user bitnami SCRAM-SHA-512}]"}},
		"no default user elsewhere": {logins + "cluster.secret=x\nKAFKA_CFG_NODE_ID=1", want{"Users": "[]", "listener.name.in.plain.sasl.jaas.config": "PlainLoginModule required;"}},
		"no default user beside a JAAS file": {
			bitnami + `/bitnami/kafka/config/kafka_jaas.conf<KafkaServer { a.ScramLoginModule required; };`,
			want{"Users": "[]", "listener.name.internal.plain.sasl.jaas.config": "PlainLoginModule required;"},
		},
		"Bitnami's JKS": {
			bitnamiTLS + "KAFKA_CERTIFICATE_PASSWORD=pass",
			want{"ssl.keystore.location": "/opt/bitnami/kafka/config/certs/kafka.keystore.jks", "ssl.keystore.password": "pass", "ssl.client.auth": "required"},
		},
		"Bitnami's PEM": {
			bitnamiTLS + "KAFKA_TLS_TYPE=PEM\nKAFKA_TLS_INTERNAL_CLIENT_AUTH=none",
			want{"ssl.keystore.key": "key", "ssl.keystore.certificate.chain": "chain", "ssl.truststore.location": "/bitnami/kafka/config/certs/kafka.truststore.pem", "listener.name.internal.ssl.client.auth": "none"},
		},
	} {
		n, err := Translate(newContainer(c.container))
		if err != nil || n == nil {
			t.Errorf("%s: got no node, and the error %v; want a node", name, err)
			continue
		}
		for key, want := range c.want {
			if got := field(n, key); got != want {
				t.Errorf("%s: %s is %q, want %q", name, key, got, want)
			}
		}
	}
}

func TestAStartScriptWinsOverVariables(t *testing.T) {
	c := newContainer(one + "KAFKA_NUM_PARTITIONS=2\nKAFKA_BROKER_RACK=a\n/own<num.partitions=3\n/etc/kafka/server.properties<a=b")
	c.Script = &Script{File: "/own", Overrides: map[string]string{"node.id": "4"}}
	n, err := Translate(c)
	if err != nil {
		t.Fatal(err)
	}
	if got := field(n, "broker.rack") + field(n, "num.partitions") + field(n, "node.id"); got != "a34" {
		t.Errorf("the settings are %v, want rack a, 3 partitions and id 4", n.Settings)
	}
	if dir := field(n, "data.dir"); dir != imageDataDir || !strings.Contains(field(n, "Warnings"), "/etc/kafka/server.properties is not read") {
		t.Errorf("the data is in %s, with the warnings %q; want the given directory, and a warning of the other file", dir, n.Warnings)
	}
	c.Script.File = "/missing"
	if _, err := Translate(c); err == nil {
		t.Error("a missing file gives no error, want one")
	}
}

func TestOtherVariablesDescribeNoNode(t *testing.T) {
	for _, container := range []string{"", "KAFKA_NODE_ID=", "/tmp\n/data\nKAFKA_HEAP_OPTS=-Xmx1g\nKAFKA_PORT=tcp://10.0.0.1:9092\nKAFKA_NUM_IO_THREADS=3", "listeners=:9092"} {
		if n, err := Translate(newContainer(container)); n != nil || err != nil {
			t.Errorf("%q: got %v and the error %v, want neither", container, n, err)
		}
	}
}

// refusals are containers that must not start, with a part of the error.
var refusals = map[string]string{
	one + "KAFKA_SSL_KEYSTORE_PASWORD=" + password:                  "KAFKA_SSL_KEYSTORE_PASWORD may be meant to protect",
	one + "KAFKA_CONFLUENT_AUTHORIZER_ACCESS_RULE_PROVIDERS=x":      "may be meant to protect",
	one + "KAFKA_SECURITY_PROTOCOL=SSL":                             "may be meant to protect",
	one + "KAFKA_PRINCIPAL_BUILDER_CLASS=x.Y":                       "KAFKA_PRINCIPAL_BUILDER_CLASS: Invalid value",
	one + "KAFKA_CLUSTER_SECRET=" + password:                        "begin with KRAFTGO_",
	one + "KAFKA_OPTS=-Djavax.net.ssl.keyStorePassword=" + password: "KAFKA_OPTS has -Djavax.net.ssl.keyStorePassword,",
	one + "KAFKA_NUM_PARTITIONS=many":                               "KAFKA_NUM_PARTITIONS: Invalid value",
	one + "KAFKA_CFG_NODE_ID=2":                                     "two values",
	one + "KAFKA_BROKER_ID_COMMAND=hostname":                        "needs a shell",
	one + "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181":                  "ZooKeeper",
	one + "KAFKA_LISTENERS=localhost:9092":                          "NAME://HOST:PORT",
	one + "KAFKA_LISTENERS=IN://:9092":                              "IN has no protocol",
	one + "KAFKA_PROCESS_ROLES=broker":                              "no controller is named",
	one + "CLUSTER_ID=a b":                                          "cannot be the id",
	one + confluentDataDir + "/meta.properties<version=1":           "kraftgo manual kafka-migration",
	one + "KAFKA_LOG_DIRS=/a,/b\n/b/meta.properties<version=1":      "/b has the data of Apache Kafka",
	one + confluentDataDir + "/meta.properties<denied":              "as the owner",
	three + `KAFKA_PROCESS_ROLES="broker,controller"`:               "without quotes",
	three + "KAFKA_PROCESS_ROLES=controller":                        "lacks the role broker",
	three + "KAFKA_LISTENERS=CONTROLLER://:9093":                    "only listeners for controllers",
	three + "KAFKA_NODE_ID=4":                                       "its id is not in",
	three + "KAFKA_CONTROLLER_QUORUM_VOTERS=a:9093":                 "not the address of a controller",
	three + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,1@b:9093":      "twice",
	jaas: "there is no file /jaas",
	jaas + "/jaas<KafkaServer { com.example.Ldap required password=" + password + "; };":  "not Kafka's",
	jaas + "/jaas<KafkaClient { PlainLoginModule required password=" + password + "; };":  "no section KafkaServer",
	jaas + "/jaas<KafkaServer { PlainLoginModule required password=" + password + " };":   "line 1",
	jaas + "/jaas<KafkaServer { PlainLoginModule required; PlainLoginModule required; };": "more than once",
	tls + "KAFKA_SSL_KEY_CREDENTIALS=p":                                                   "no file /etc/kafka/secrets/p",
	bitnami + "KAFKA_CLIENT_PASSWORDS=x," + password:                                      "one password for each user",
	bitnami + "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SSL":                     "mount kafka.keystore.jks",

	// These may be meant to be stricter than the image's defaults.
	bitnami + "KAFKA_OPTS=-Djava.security.auth.login.config=" + bitnamiJAASFile: "there is no file",
	bitnami + "KAFKA_CLIENT_SASL_MECHANISMS=SCRAM-SHA-512":                      "may be meant to protect",
	one + "KAFKA_CLIENT_SASL_MECHANISMS=PLAIN":                                  "may be meant to protect",

	// The default listener would let everybody in.
	"KAFKA_CONTROLLER_LISTENER_NAMES=SSL\nKAFKA_CLIENT_USERS=a": "is for logins or TLS",
	"KAFKA_CLIENT_PASSWORDS=" + password:                        "KAFKA_CLIENT_PASSWORDS is for logins or TLS",
	"KAFKA_OPTS=-Djava.security.auth.login.config=/jaas":        "KAFKA_OPTS is for logins or TLS",
	apacheSettingsFile + "<ssl.client.auth=required":            "is for logins or TLS",

	// The secret of a cluster with logins or TLS is never from a value that others know.
	logins: "KRAFTGO_CLUSTER_SECRET",
	three + "KAFKA_CONTROLLER_LISTENER_NAMES=SSL\nKAFKA_LISTENERS=IN://:9092,SSL://:9093":                                           "KRAFTGO_CLUSTER_SECRET",
	three + "KAFKA_CONTROLLER_LISTENER_NAMES=SSL\nKAFKA_LISTENERS=IN://:9092\nKAFKA_PROCESS_ROLES=broker":                           "KRAFTGO_CLUSTER_SECRET",
	three + "listener.security.protocol.map=IN:SASL_SSL":                                                                            "KRAFTGO_CLUSTER_SECRET",
	three + "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,CONTROLLER:SSL\nKAFKA_PROCESS_ROLES=broker\nKAFKA_LISTENERS=IN://:1": "KRAFTGO_CLUSTER_SECRET",
	jaas + "/jaas<KafkaServer { PlainLoginModule required user_client=" + password + "; };":                                         "KRAFTGO_CLUSTER_SECRET",
	jaas + "/jaas<KafkaServer { PlainLoginModule required password=abc; };":                                                         "KRAFTGO_CLUSTER_SECRET",
	logins + `KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG=PlainLoginModule required password="${env:P}";`:                         "KRAFTGO_CLUSTER_SECRET",
	bitnami + "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@a:9093,1@b:9093\nKAFKA_INTER_BROKER_PASSWORD=bitnami":                           "KRAFTGO_CLUSTER_SECRET",
}

func TestWhatCannotBeHonoredIsRefused(t *testing.T) {
	for container, want := range refusals {
		if _, err := Translate(newContainer(container)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), password) {
			t.Errorf("%s\ngot the error %v, want one about %q without the password", container, err, want)
		}
	}
}

// Nodes of different releases must derive the same secret.
func TestTheDerivedSecretStays(t *testing.T) {
	n := Node{ClusterID: "abc", SecretSource: "a password", secretMaterial: password}
	if got, err := n.Secret(); err != nil || string(got) != "3a25a7980241b2edcdcbaac5f0118f365db10edac944baecc3f2d7a96e78e408" {
		t.Errorf("got the secret %s and the error %v, want that of earlier releases", got, err)
	}
}

// Any container gives an error or a node with known settings, and always the same. If its listeners
// have logins or TLS, other machines can be its nodes only with a secret that is not public.
func FuzzTranslate(f *testing.F) {
	for container := range refusals {
		f.Add(container)
	}
	f.Add(three)
	f.Add(bitnamiTLS)
	f.Add(jaas + `/jaas<KafkaServer { PlainLoginModule required password="x"; };`)
	f.Fuzz(func(t *testing.T, description string) {
		c := newContainer(description)
		n, err := Translate(c)
		slices.Reverse(c.Variables)
		if again, errAgain := Translate(c); !reflect.DeepEqual(n, again) || fmt.Sprint(err) != fmt.Sprint(errAgain) {
			t.Fatalf("got %v (error %v), and then %v (error %v); want the same", n, err, again, errAgain)
		}
		if n == nil {
			return
		}
		for name := range n.Settings {
			if config.Lookup(config.Broker, name) == nil && !strings.HasPrefix(name, "config.providers") {
				t.Errorf("got the unknown setting %q, want none", name)
			}
		}
		if n.Settings["data.dir"] == "" || n.Settings["listeners"] == "" || n.Founders != 1 && n.Settings["cluster.seeds"] == "" {
			t.Errorf("got %v, want a data directory, listeners, and seeds unless the node is alone", n)
		}
		for _, l := range config.SplitList(n.Settings["listeners"]) {
			name, _, _ := strings.Cut(l, "://")
			protocol := name
			for _, pair := range config.SplitList(strings.ToUpper(n.Settings["listener.security.protocol.map"])) {
				if key, value, _ := strings.Cut(pair, ":"); strings.TrimSpace(key) == name {
					protocol = value
				}
			}
			if (strings.Contains(protocol, "SSL") || strings.Contains(protocol, "SASL")) && n.SecretSource != "" && n.secretMaterial == "" {
				t.Errorf("listener %s is %s, and the secret is from %s; want a private one", name, protocol, n.SecretSource)
			}
		}
	})
}
