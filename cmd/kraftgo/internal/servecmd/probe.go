package servecmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

const probeHelp = `Example:

  kraftgo node probe
  systemctl restart kraftgo && kraftgo node probe --restart --wait 10m
  kraftgo node probe --alive --admin 10.0.0.1:9644

The command asks the admin listener of one node, and needs no authentication. The exit code is 0 for yes and 2 for no. It replaces
curl in an image that has only kraftgo in it.`

// ProbeCommand returns 'kraftgo node probe'.
func ProbeCommand() *cli.Command {
	return &cli.Command{
		Name: "probe", Usage: "ask the node on this machine whether clients can use it; exit code 0 if so, 2 if not",
		UsageText: "kraftgo node probe [--alive | --synced | --restart] [--wait TIME] [--admin HOST:PORT]", Description: probeHelp,
		Flags: []cli.Flag{
			connection.VerboseFlag(),
			&cli.BoolFlag{Name: "alive", Usage: "ask only whether its process works"},
			&cli.BoolFlag{Name: "synced", Usage: "ask whether it has caught up since its start, also with the replicas of a broker that it replaces"},
			&cli.BoolFlag{Name: "restart", Usage: "ask whether a node may be stopped now: all brokers are up, and all replicas are in sync"},
			&cli.DurationFlag{Name: "wait", Usage: "ask again until the answer is yes, for at most this `TIME`"},
			adminFlag(),
		},
		Action: exit.EndOnSignal(nodeProbe),
	}
}

func adminFlag() cli.Flag {
	return &cli.StringFlag{Name: "admin", Value: "127.0.0.1:9644", Usage: "the admin listener of the node, `HOST:PORT`", EnvVars: []string{"KRAFTGO_ADMIN_LISTENER"}}
}

func nodeProbe(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	path := "/readyz?scope=node"
	switch {
	case c.Bool("alive") && c.Bool("restart"):
		return errors.New("give either --alive or --restart")
	case c.Bool("synced") && (c.Bool("alive") || c.Bool("restart")):
		return errors.New("give only one of --alive, --synced and --restart")
	case c.Bool("synced"):
		path = "/readyz?scope=synced"
	case c.Bool("alive"):
		path = "/healthz"
	case c.Bool("restart"):
		path = "/readyz"
	}
	if c.Duration("wait") < 0 {
		return fmt.Errorf("--wait %s: want a time above 0", c.Duration("wait"))
	}
	p, err := proberOf(c)
	if err != nil {
		return err
	}
	if err := p.waitForYes(c.Context, path, c.Duration("wait")); err != nil {
		return exit.Refuse("%w", err)
	}
	return nil
}

// proberOf returns the prober for the address in --admin.
func proberOf(c *cli.Context) (prober, error) {
	host, port, err := net.SplitHostPort(c.String("admin"))
	if err != nil {
		return prober{}, fmt.Errorf("--admin: %w; want HOST:PORT, as the node prints it behind admin=", err)
	}
	if !connection.IsPort(port) { // the HTTP client would use port 80 in place of an empty one
		return prober{}, fmt.Errorf("--admin %s: %q is no port; want HOST:PORT, as the node prints it behind admin=", c.String("admin"), port)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() { // it listens on all addresses
		host = "127.0.0.1"
	}
	return newProber(net.JoinHostPort(host, port)), nil
}

// prober asks the admin listener of a node.
type prober struct {
	address string
	client  *http.Client
}

const (
	probeTimeout  = 5 * time.Second
	probeInterval = time.Second
)

func newProber(address string) prober {
	// The node's certificate is not checked, since the cluster's own authority has signed it, and
	// this machine does not have to trust that authority. This is safe for two reasons. The client
	// sends nothing secret. And a program that could give a false answer in the node's place could
	// also stop the node, so a false answer adds no danger.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	return prober{address, &http.Client{Transport: requestlog.Transport(transport), Timeout: probeTimeout}}
}

// waitForYes asks until the node answers yes, or until limit has passed. If the last answer is no,
// it returns that answer as an error. It asks at least once.
func (p prober) waitForYes(ctx context.Context, path string, limit time.Duration) error {
	end := time.Now().Add(limit)
	for {
		err := p.ask(ctx, path)
		if err == nil || time.Until(end) < probeInterval {
			return err
		}
		if !backoff.Sleep(ctx, probeInterval) {
			return err
		}
	}
}

// ask returns nil if the node answers yes. Otherwise the error has the reason.
func (p prober) ask(ctx context.Context, path string) error {
	status, text, err := p.get(ctx, "http://"+p.address+path)
	if err == nil && status == http.StatusBadRequest { // the listener may speak HTTPS
		status, text, err = p.get(ctx, "https://"+p.address+path)
	}
	switch {
	case err != nil:
		return fmt.Errorf("no node answers at %s: %w", p.address, err)
	case status != http.StatusOK:
		return fmt.Errorf("the node at %s answers: %s", p.address, text)
	}
	return nil
}

func (p prober) get(ctx context.Context, url string) (status int, text string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := p.client.Do(request)
	if err != nil {
		return 0, "", errors.Unwrap(err) // without the URL, which the caller's error names
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, 4<<10))
	return response.StatusCode, strings.TrimSpace(string(answer)), err
}
