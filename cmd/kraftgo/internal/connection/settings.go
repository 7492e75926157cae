package connection

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
)

// Flags returns a command's own flags, followed by the flags of every command that
// connects to a cluster.
func Flags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.StringFlag{
			Name: "bootstrap-server", Aliases: []string{"b"}, EnvVars: []string{"KRAFTGO_BOOTSTRAP_SERVER"}, Value: "127.0.0.1:9092",
			Usage: "any broker, `HOST:PORT`, or a comma-separated list",
		},
		&cli.StringFlag{
			Name: "command-config", EnvVars: []string{"KRAFTGO_COMMAND_CONFIG"},
			Usage: "read Kafka's client properties (security.protocol, sasl.*, ssl.*, acks and others) from `FILE`",
		},
		&cli.StringFlag{
			Name: "profile", EnvVars: []string{"KRAFTGO_PROFILE"},
			Usage: "use the addresses and properties of the profile `NAME` ('kraftgo profile set')",
		},
		VerboseFlag())
}

// metadataMinAge is the time after which the client may ask for metadata again. The default of
// franz-go is five seconds. After a leader has died, the first metadata response may still name the
// old leader. The command would then wait five seconds before it sent the next metadata request.
const metadataMinAge = 250 * time.Millisecond

// Settings has the addresses to which a client connects, and the client's options. They come from
// flags, the environment and the --command-config file.
type Settings struct {
	Servers []string
	Options []kgo.Opt
	// Properties are those of the --command-config file.
	Properties map[string]string
	profile    string // the profile that the servers come from, for errors; "" if there is none
}

// ClientSettings returns the settings for the cluster that the command's flags name.
func ClientSettings(c *cli.Context) (Settings, error) {
	s, err := NewSettings(c, c.String("bootstrap-server"), c.IsSet("bootstrap-server"), c.String("command-config"))
	s.profile, _ = c.App.Metadata[addressOrigin].(string)
	return s, err
}

// NewSettings returns the settings of a client. The parameter list is the value of
// --bootstrap-server, and the parameter isListSet is true if the user has set this flag. If the
// user has not set it, the list of servers in the --command-config file is used instead, if there
// is one. The parameter name is the name of the --command-config file, or "".
func NewSettings(c *cli.Context, list string, isListSet bool, name string) (Settings, error) {
	properties, err := props.Read(c, name)
	if err != nil {
		return Settings{}, err
	}
	return SettingsOf(c, list, isListSet, name, properties)
}

// SettingsOf is NewSettings for a caller that has read the properties of the file.
func SettingsOf(c *cli.Context, list string, isListSet bool, name string, properties map[string]string) (Settings, error) {
	return settingsOf(c, flagNames{"--bootstrap-server", "--command-config"}, list, isListSet, name, properties)
}

// TargetSettings returns the settings for the cluster of --to-server and --to-command-config.
func TargetSettings(c *cli.Context) (Settings, error) {
	flags, name := flagNames{"--to-server", "--to-command-config"}, c.String("to-command-config")
	properties, err := props.ReadOf(c, flags.file, name)
	if err != nil {
		return Settings{}, err
	}
	return settingsOf(c, flags, c.String("to-server"), true, name, properties)
}

// flagNames are the flags that the errors about a cluster's settings name.
type flagNames struct{ servers, file string }

func settingsOf(c *cli.Context, flags flagNames, list string, isListSet bool, name string, properties map[string]string) (Settings, error) {
	noteUser(c, properties)
	options, err := props.ClientOptions(properties, c.App.ErrWriter)
	if err != nil {
		return Settings{}, fmt.Errorf("%s %s: %w", flags.file, name, err)
	}
	if inFile := properties["bootstrap.servers"]; inFile != "" && !isListSet {
		list = inFile
	}
	servers, err := ServerListOf(flags.servers, list)
	if err != nil {
		return Settings{}, err
	}
	options = append([]kgo.Opt{
		kgo.SeedBrokers(servers...), kgo.ClientID("kraftgo"), kgo.SoftwareNameAndVersion("kraftgo", "client"),
		kgo.DialTimeout(5 * time.Second), kgo.DisableClientMetrics(), kgo.MetadataMinAge(metadataMinAge),
	}, options...)
	options = append(options, verboseOptions(c.Context, servers, properties)...)
	return Settings{Servers: servers, Options: options, Properties: properties}, nil
}

// listenerPrefix matches the beginning of an address such as SASL_SSL://kafka-1:9092.
var listenerPrefix = regexp.MustCompile(`^[\w.-]+://`)

// ServerList splits the value of --bootstrap-server into addresses. An address without a port gets
// port 9092. As in Kafka's clients, the name of a listener before an address has no effect.
func ServerList(list string) ([]string, error) { return ServerListOf("--bootstrap-server", list) }

// ServerListOf is ServerList for the value of another flag, which its errors name.
func ServerListOf(flag, list string) ([]string, error) {
	var out []string
	for _, address := range strings.Split(list, ",") {
		address = strings.TrimSpace(address)
		if address == "" {
			continue
		}
		if prefix := listenerPrefix.FindString(address); prefix != address && prefix != "http://" && prefix != "https://" {
			address = address[len(prefix):]
		}
		if strings.Contains(address, "/") {
			return nil, fmt.Errorf("%s %s: want HOST:PORT", flag, address)
		}
		_, port, err := net.SplitHostPort(address)
		if err == nil && !IsPort(port) {
			return nil, fmt.Errorf("%s %s: %q is no port; want HOST:PORT, as in 127.0.0.1:9092", flag, address, port)
		}
		if err != nil {
			full := net.JoinHostPort(strings.Trim(address, "[]"), "9092")
			if strings.Contains(address, ":") && net.ParseIP(strings.Trim(address, "[]")) == nil {
				return nil, fmt.Errorf("%s %s: want HOST:PORT", flag, address)
			}
			address = full
		}
		out = append(out, address)
	}
	if len(out) == 0 {
		return nil, errors.New(flag + " is empty: want HOST:PORT")
	}
	return out, nil
}

// IsPort reports whether text is the number of a port to which a client can connect.
func IsPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// HostPort returns an address in the form that --bootstrap-server takes.
func HostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
