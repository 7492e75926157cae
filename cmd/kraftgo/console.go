package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
)

func consoleCommand() *cli.Command {
	return &cli.Command{
		Name: "console", Usage: "serve the web console for any cluster, to a browser on this machine", UsageText: "kraftgo console [flags]",
		Description: example("  kraftgo console -b kafka-1:9092\n  kraftgo console --profile prod --read-only") +
			"\n\nThe command prints a link that works once, and then a new one for another browser. The console has the rights of the\ncommand's login. Ctrl-C ends it.",
		Flags: connectionFlags(
			&cli.IntFlag{Name: "port", Usage: "listen on this `PORT` of 127.0.0.1", DefaultText: "any free one"},
			&cli.BoolFlag{Name: "read-only", Usage: "change nothing in the cluster"},
			&cli.BoolFlag{Name: "no-export", Usage: "offer no records as files"},
			&cli.StringFlag{Name: "registry", Usage: "show the schema registry at `URL`, and decode records with it", DefaultText: "schema.registry.url of --command-config, or else the cluster's own"}),
		Action: endOnSignal(runConsole),
	}
}

func runConsole(c *cli.Context) error {
	if _, err := readNames(c, "", 0, 0); err != nil {
		return err
	}
	if port := c.Int("port"); port < 0 || port > 65535 {
		return fmt.Errorf("--port %d: want 1 to 65535, or 0 for any free one", port)
	}
	o, err := consoleOptions(c)
	if err != nil {
		return err
	}
	socket, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Int("port"))))
	if err != nil {
		return fmt.Errorf("%w; choose another --port, or leave it out", err)
	}
	o.OnToken = func(token string) { fmt.Fprintf(c.App.Writer, "http://%s/?token=%s\n", socket.Addr(), token) }
	handler, err := console.New(o)
	if err != nil {
		return errors.Join(fmt.Errorf("schema registry: %w", err), socket.Close())
	}
	defer handler.Close()
	fmt.Fprintln(c.App.ErrWriter, "Open the link in a browser. It works once, and a new one is printed then. Ctrl-C ends the console.")
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(socket) }()
	select {
	case err := <-ended:
		return err
	case <-c.Context.Done():
		return server.Close()
	}
}

// consoleOptions returns an error if the cluster cannot be reached with the command's settings.
func consoleOptions(c *cli.Context) (o console.Options, err error) {
	s, err := connect(c)
	if err != nil {
		return o, err
	}
	s.close()
	properties, err := readProperties(c, c.String("command-config"))
	if err != nil {
		return o, err
	}
	flags := "-b " + escape.Word(strings.Join(s.servers, ","))
	if name := c.String("profile"); name != "" {
		flags = "--profile " + escape.Word(name)
	} else if name := c.String("command-config"); name != "" {
		flags += " --command-config " + escape.Word(name)
	}
	o = console.Options{
		Entrances:  []console.Entrance{{Connect: func(string) []kgo.Opt { return s.options }, CommandFlags: flags}},
		IsReadOnly: c.Bool("read-only"), ForbidsExport: c.Bool("no-export"),
		Log: slog.New(slog.NewTextHandler(c.App.ErrWriter, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	if login, err := sasl.ParseJAAS(properties["sasl.jaas.config"]); err == nil {
		o.TokenUser, o.IsDelegated = login.Options["username"], strings.EqualFold(login.Options["tokenauth"], "true")
	}
	if urls := cmp.Or(c.String("registry"), properties["schema.registry.url"]); urls != "" {
		registry, err := registryOptions(urls, properties)
		if err != nil {
			return o, fmt.Errorf("schema registry: %w", err)
		}
		o.Registry = &registry
	}
	return o, nil
}
