package props

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// supportedProperties are the client properties of Kafka that have an effect on all commands.
var supportedProperties = append([]string{"bootstrap.servers", "client.id", "client.rack"}, clientlogin.Properties...)

// harmlessProperties are properties of Kafka's producers, consumers and admin clients about timing,
// buffers and the program itself. Many files have them. They are never refused. Those on which the
// result of a command depends are in application.go.
var harmlessProperties = append(strings.Fields(`
	allow.auto.create.topics auto.commit.interval.ms auto.include.jmx.reporter batch.size bootstrap.controllers
	bootstrap.resolve.timeout.ms buffer.memory buffer.memory.allocation.strategy check.crcs client.dns.lookup
	compression.gzip.level compression.lz4.level compression.zstd.level connections.max.idle.ms default.api.timeout.ms
	delivery.timeout.ms enable.auto.commit enable.idempotence enable.metrics.push exclude.internal.topics fetch.max.bytes
	fetch.max.wait.ms fetch.min.bytes group.id group.instance.id group.protocol group.remote.assignor heartbeat.interval.ms
	interceptor.classes internal.throw.on.fetch.stable.offset.unsupported key.deserializer key.serializer linger.ms
	max.block.ms max.in.flight.requests.per.connection max.partition.fetch.bytes max.poll.interval.ms max.poll.records
	max.request.size metadata.cluster.check.enable metadata.max.age.ms metadata.max.idle.ms
	metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy metric.reporters metrics.num.samples
	metrics.recording.level metrics.sample.window.ms partition.assignment.strategy
	partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms partitioner.class
	partitioner.ignore.keys partitioner.rack.aware receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms
	request.timeout.ms retries retry.backoff.max.ms retry.backoff.ms security.providers send.buffer.bytes
	session.timeout.ms share.acknowledgement.mode share.acquire.mode socket.connection.setup.timeout.max.ms
	socket.connection.setup.timeout.ms transaction.timeout.ms transaction.two.phase.commit.enable
	transactional.id value.deserializer value.serializer
	sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin sasl.kerberos.ticket.renew.jitter
	sasl.kerberos.ticket.renew.window.factor sasl.login.connect.timeout.ms sasl.login.read.timeout.ms
	sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds sasl.login.refresh.window.factor
	sasl.login.refresh.window.jitter sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms sasl.oauthbearer.method`),
	clientlogin.HarmlessTLSProperties...)

// flagProperties has, for each command, properties and the flags that mean the same. If the user
// has not set such a flag, the command uses the value of the property.
var flagProperties = map[string]map[string]string{
	"produce": {"acks": "acks", "compression.type": "compression"},
	"consume": {"auto.offset.reset": "from", "isolation.level": "isolation"},
}

// ReadSettingsFile returns the settings in a file. It reads the file only once in a run of the
// program, and keeps the settings: the file may be a pipe, and a command needs them more than once.
func ReadSettingsFile(c *cli.Context, name string) (map[string]string, error) {
	return readPreparedFile(c, name, func(text []byte) []byte { return text })
}

// readPreparedFile is ReadSettingsFile with a function that changes the text before it is parsed.
func readPreparedFile(c *cli.Context, name string, prepare func([]byte) []byte) (map[string]string, error) {
	if known, ok := c.App.Metadata[name].(map[string]string); ok {
		return maps.Clone(known), nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, config.MaxPropertiesBytes+1))
	if err != nil {
		return nil, err
	}
	out, err := config.ReadProperties(bytes.NewReader(prepare(text)), name)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(textfile.Decode(text)) {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: %s is not UTF-8, and is read as Latin-1, as Kafka does it; save it as UTF-8 if that is wrong\n", name)
	}
	for _, key := range slices.Sorted(maps.Keys(out)) {
		if v := strings.TrimSpace(out[key]); len(v) >= 2 && (v[0] == '"' || v[0] == '\'') && v[len(v)-1] == v[0] {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: in %s, the quotes around the value of %s are a part of it, as in Kafka; remove them if that is wrong\n", name, key)
			break
		}
	}
	if c.App.Metadata == nil {
		c.App.Metadata = map[string]any{}
	}
	c.App.Metadata[name] = maps.Clone(out)
	return out, nil
}

// Read returns the properties in the file of --command-config, as commands use them. If
// name is empty, it returns none.
func Read(c *cli.Context, name string) (map[string]string, error) {
	return ReadOf(c, "--command-config", name)
}

// ReadOf is Read for the file of another flag, which its errors name.
func ReadOf(c *cli.Context, flag, name string) (map[string]string, error) {
	if name == "" {
		return nil, nil
	}
	written, err := ReadClientFile(c, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	properties, err := Resolve(c, written)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", flag, name, err)
	}
	return properties, nil
}

// ReadClientFile returns client properties as they are written, with their references to secrets.
func ReadClientFile(c *cli.Context, name string) (map[string]string, error) {
	properties, err := readPreparedFile(c, name, escapeLibrdkafkaLines)
	if err != nil {
		return nil, err
	}
	return properties, clientProperties(properties).rename(librdkafkaAliases)
}

// Resolve turns the result of ReadClientFile into that of Read.
func Resolve(c *cli.Context, written map[string]string) (map[string]string, error) {
	properties, err := resolveProviders(c, written)
	if err != nil {
		return nil, err
	}
	for key, value := range properties {
		// Kafka trims the values of all properties but passwords.
		if !strings.Contains(key, "password") {
			properties[key] = strings.TrimSpace(value)
		}
	}
	return properties, clientProperties(properties).translateLibrdkafka()
}

// ResolveServers returns bootstrap.servers of the result of ReadClientFile. It does not need the
// secrets to which other properties refer.
func ResolveServers(c *cli.Context, written map[string]string) (string, error) {
	needed := maps.Clone(written)
	maps.DeleteFunc(needed, func(key, _ string) bool { return key != "bootstrap.servers" && !isProviderSetting(key) })
	resolved, err := resolveProviders(c, needed)
	return resolved["bootstrap.servers"], err
}

// SetFlags sets the flags of flagProperties that the user has not set, if the file of
// --command-config has values for them.
func SetFlags(c *cli.Context) error {
	name := c.String("command-config")
	properties, err := Read(c, name)
	if err != nil {
		return err
	}
	if c.Command.Name == "consume" {
		if err := setGroupFlags(c, properties); err != nil {
			return err
		}
	}
	for property, flag := range flagProperties[c.Command.Name] {
		value := properties[property]
		switch {
		case value == "" || c.IsSet(flag):
			continue
		case c.IsSet("share"):
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: %s in %s has no effect with --share\n", property, name)
			continue
		case property == "auto.offset.reset" && (c.IsSet("partition") || !c.IsSet("group") && properties["group.id"] == ""):
			continue // the property is only for a file or a run with a group
		case property == "auto.offset.reset" && value != "earliest" && value != "latest":
			return fmt.Errorf("--command-config %s: auto.offset.reset=%s is not supported; give --from", name, value)
		}
		if err := c.Set(flag, value); err != nil {
			return fmt.Errorf("--command-config %s: %s=%s: %w", name, property, value, err)
		}
	}
	noteIgnoredProperties(c, properties)
	return nil
}

// checkProperty returns an error for a property that kraftgo does not support and must not ignore.
// Like Kafka's clients it accepts unknown names, since other programs may use them. But an unknown
// name is an error if it is probably a misspelling of a supported one.
func checkProperty(key string) error {
	if slices.Contains(supportedProperties, key) || slices.Contains(harmlessProperties, key) {
		return nil
	}
	for _, flags := range flagProperties {
		if flags[key] != "" {
			return nil
		}
	}
	for _, prefix := range []string{"ssl.", "sasl.", "security."} {
		if strings.HasPrefix(key, prefix) {
			return fmt.Errorf("%s is not a property that kraftgo supports", key)
		}
	}
	if meant := config.NearestOf(supportedProperties, key, 2); meant != "" {
		return fmt.Errorf("%s is not a property; did you mean %s?", key, meant)
	}
	return nil
}

// Check returns the first error of checkProperty.
func Check(properties map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if err := checkProperty(key); err != nil {
			return err
		}
	}
	return nil
}

// ClientOptions returns the options of the client library for Kafka's client properties. Warnings
// about keys and certificates are written to the second parameter.
func ClientOptions(properties map[string]string, warnings io.Writer) ([]kgo.Opt, error) {
	if err := Check(properties); err != nil {
		return nil, err
	}
	var out []kgo.Opt
	if id := properties["client.id"]; id != "" {
		out = append(out, kgo.ClientID(id))
	}
	if rack := properties["client.rack"]; rack != "" {
		out = append(out, kgo.Rack(rack))
	}
	login, notes, err := clientlogin.Options(properties)
	for _, note := range notes {
		fmt.Fprintln(warnings, "kraftgo:", note)
	}
	if err != nil {
		return nil, err
	}
	return append(out, login...), nil
}
