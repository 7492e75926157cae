//go:build linux || darwin

package servecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// runUnlessIdle is 'kraftgo run'. While the file of --idle-file exists, it leaves the data directory
// alone, so that an operator can repair it from within the node's container.
func runUnlessIdle(c *cli.Context) error {
	if name := c.String("idle-file"); name != "" && mayExist(name) {
		if isStopped, err := stayIdle(c, name); err != nil || isStopped {
			return err
		}
	}
	return runNode(c, choosing)
}

// mayExist is true in doubt, since a node must not start in the middle of a repair.
func mayExist(name string) bool {
	_, err := os.Stat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// stayIdle answers probes until a file is gone, or until a signal comes, which isStopped reports.
func stayIdle(c *cli.Context, name string) (isStopped bool, err error) {
	settings, err := settingsOf(c)
	if err != nil {
		return false, err
	}
	address := cmp.Or(settings["admin.listener"], listenersOnAllAddresses["admin.listener"])
	listener, err := listenForProbes(address, c.Bool("secure") || settings["admin.security.protocol"] == "SASL_SSL")
	if err != nil {
		return false, fmt.Errorf("--idle-file: listen for probes: %w", err)
	}
	defer listener.Close()                                                 // the node needs the port, also if Serve has not begun
	log := slog.New(logHandler(c.App.ErrWriter, settings, slog.LevelInfo)) // scripts wait for its line, whatever log.level is
	server := &http.Server{Handler: http.HandlerFunc(answerIdle), ReadTimeout: probeTimeout, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
	defer server.Close()
	go server.Serve(listener)

	ctx, endSignalHandling := handleStopSignals(log)
	log.Warn("the node is held idle for a repair, and starts when this file is gone", "file", name)
	awaitRemoval(ctx, name)
	return endSignalHandling(), nil
}

func awaitRemoval(ctx context.Context, name string) {
	for ctx.Err() == nil && mayExist(name) {
		backoff.Sleep(ctx, probeInterval)
	}
}

// answerIdle says that the node is alive, so that nothing ends a long repair, and that it is not ready.
func answerIdle(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/healthz" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintln(w, "the node is held idle for a repair")
}

// listenForProbes makes up a certificate if it needs one. Probes check none, and the node's own is
// in the directory that may be damaged.
func listenForProbes(address string, usesTLS bool) (net.Listener, error) {
	if !usesTLS {
		return net.Listen("tcp", address)
	}
	const lifetime = 365 * 24 * time.Hour
	authority, err := tlskeys.NewAuthority(lifetime)
	if err != nil {
		return nil, err
	}
	issued, err := authority.IssueNode("idle", []string{"localhost"}, lifetime)
	if err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(issued.PEM(), issued.PEM())
	if err != nil {
		return nil, err
	}
	return tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{certificate}})
}
