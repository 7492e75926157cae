package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/host/ports"
	workers "github.com/kraftgo/kraftgo/cluster/operate/connect"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// ConsoleCommand returns 'kraftgo console'.
func ConsoleCommand() *cli.Command {
	return &cli.Command{
		Name: "console", Usage: "serve the web console for any cluster, to a browser on this machine", UsageText: "kraftgo console [PROFILE[:COLOR]...] [flags]",
		Description: cmdline.Example("  kraftgo console -b kafka-1:9092\n  kraftgo console --profile prod --read-only\n  kraftgo console prod:red test:green") +
			"\n\nThe command prints a link that works once, and then a new one for another browser. The console has the permissions of\nthe command's user. With several profiles, its pages switch between their clusters. Ctrl-C ends it.",
		Flags: connection.Flags(
			&cli.IntFlag{Name: "port", Usage: "listen on this `PORT` of 127.0.0.1", DefaultText: "any free one"},
			&cli.BoolFlag{Name: "read-only", Usage: "change nothing in the cluster"},
			&cli.BoolFlag{Name: "no-export", Usage: "disable the export and download of records"},
			&cli.StringFlag{Name: "name", Usage: "show this `NAME` of the cluster on every page", DefaultText: "the profile's"},
			&cli.StringFlag{Name: "color", Usage: "mark every page with this `COLOR`: " + strings.Join(config.ConsoleColors, ", ")},
			&cli.StringFlag{Name: "connect", Usage: "show the connectors of Kafka Connect at `URL`"},
			&cli.StringFlag{Name: "registry", Usage: "show the schema registry at `URL`, and decode records with it", DefaultText: "schema.registry.url of --command-config, or else the cluster's own"}),
		Action: exit.EndOnSignal(runConsole),
	}
}

func runConsole(c *cli.Context) error {
	if port := c.Int("port"); port < 0 || port > 65535 {
		return fmt.Errorf("--port %d: want 1 to 65535, or 0 for any free one", port)
	}
	all, err := optionsOfConsoles(c)
	if err != nil {
		return err
	}
	var siblings []console.Sibling
	var sockets []net.Listener
	for i, o := range all {
		port := 0
		if i == 0 {
			port = c.Int("port")
		}
		socket, err := ports.Listen(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return fmt.Errorf("%w; choose another --port, or leave it out", err)
		}
		defer socket.Close()
		url := "http://" + socket.Addr().String()
		// The pages lead to the other clusters.
		if o.OnToken = func(string) {}; i == 0 {
			o.OnToken = func(token string) { fmt.Fprintf(c.App.Writer, "%s/?token=%s\n", url, token) }
		}
		handler, err := console.New(o)
		if err != nil {
			return fmt.Errorf("schema registry: %w", err)
		}
		defer handler.Close()
		siblings, sockets = append(siblings, console.Sibling{Name: o.Name, URL: url, Console: handler}), append(sockets, socket)
	}
	fmt.Fprintln(c.App.ErrWriter, "Open the link in a browser. It works once, and a new one is printed then. Ctrl-C ends the console.")
	ended := make(chan error, len(siblings))
	for i, s := range siblings {
		s.Console.SetSiblings(siblings)
		server := &http.Server{Handler: s.Console, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
		server.BaseContext = func(net.Listener) context.Context { return c.Context } // for --verbose
		defer server.Close()
		go func() { ended <- server.Serve(sockets[i]) }()
	}
	select {
	case err := <-ended:
		return err
	case <-c.Context.Done():
		return nil
	}
}

// optionsOfConsoles returns the options for each profile among the arguments, or else for the cluster of the flags.
func optionsOfConsoles(c *cli.Context) (all []console.Options, _ error) {
	if !c.Args().Present() {
		o, err := consoleOptions(c, c.String("color"))
		return []console.Options{o}, err
	}
	words, _ := c.App.Metadata[connection.CommandWords].([]string)
	given := cmdline.FlagsInWords(words, c.Command.Flags)
	for _, flag := range []string{"bootstrap-server", "command-config", "profile", "name", "color", "connect", "registry"} {
		if given[flag] {
			return nil, fmt.Errorf("--%s is for one cluster, and does not go with profiles as arguments", flag)
		}
	}
	for _, word := range c.Args().Slice() {
		name, color, _ := strings.Cut(word, ":")
		if name == "" || slices.ContainsFunc(all, func(o console.Options) bool { return o.Name == name }) {
			return nil, fmt.Errorf("%q: want each profile once, as PROFILE or PROFILE:COLOR", word)
		}
		if err := cmp.Or(c.Set("profile", name), connection.ChooseProfile(c, func(flag string) bool { return flag == "profile" })); err != nil {
			return nil, err
		}
		o, err := consoleOptions(c, color)
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}

// consoleOptions returns an error if the cluster cannot be reached with the command's settings.
func consoleOptions(c *cli.Context, color string) (o console.Options, err error) {
	if color != "" && !slices.Contains(config.ConsoleColors, color) {
		return o, fmt.Errorf("the color %q: want one of %s", color, strings.Join(config.ConsoleColors, ", "))
	}
	s, err := connection.Open(c)
	if err != nil {
		return o, err
	}
	s.Close()
	properties, err := props.Read(c, c.String("command-config"))
	if err != nil {
		return o, err
	}
	flags := "-b " + escape.Word(strings.Join(s.Servers, ","))
	if name := c.String("profile"); name != "" {
		flags = "--profile " + escape.Word(name)
	} else if name := c.String("command-config"); name != "" {
		flags += " --command-config " + escape.Word(name)
	}
	o = console.Options{
		Entrances:  []console.Endpoint{{Connect: func(string) []kgo.Opt { return s.Options }, CommandFlags: flags}},
		IsReadOnly: c.Bool("read-only"), ForbidsExport: c.Bool("no-export"), Name: cmp.Or(c.String("name"), c.String("profile")), Color: color,
		Log:          slog.New(slog.NewTextHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: slog.LevelWarn})),
		ConnectAudit: slog.New(slog.NewTextHandler(c.App.ErrWriter, nil)),
	}
	if c.IsSet("connect") {
		if o.Connect, err = workers.New(config.SplitList(c.String("connect"))); err != nil {
			return o, fmt.Errorf("--connect: %w", err)
		}
	}
	if login, err := sasl.ParseJAAS(properties["sasl.jaas.config"]); err == nil {
		o.TokenUser, o.IsDelegated = login.Options["username"], strings.EqualFold(login.Options["tokenauth"], "true")
	}
	if urls := cmp.Or(c.String("registry"), properties["schema.registry.url"]); urls != "" {
		registry, err := registries.DecoderOptions(urls, properties)
		if err != nil {
			return o, fmt.Errorf("schema registry: %w", err)
		}
		o.Registry = &registry
	}
	return o, nil
}
