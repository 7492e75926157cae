//go:build linux || darwin

package servecmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// logsJSON reports whether a node with these settings logs in JSON. The node then writes nothing
// but its log to standard error.
func logsJSON(settings map[string]string) bool { return settings["log.format"] == "json" }

// logHandler returns the handler of a node's log, which writes text or JSON to w.
func logHandler(w io.Writer, settings map[string]string, level slog.Leveler) slog.Handler {
	o := &slog.HandlerOptions{Level: level}
	if logsJSON(settings) {
		return slog.NewJSONHandler(w, o)
	}
	return slog.NewTextHandler(w, o)
}

// withLogQueue returns the context for the start of nodes that log to standard error. They then report
// the state of its queue, and make none of their own. Gaps are logged in the format of the settings.
func withLogQueue(ctx context.Context, c *cli.Context, settings map[string]string) context.Context {
	stderr, ok := c.App.ErrWriter.(*logqueue.Writer)
	if !ok {
		return ctx
	}
	stderr.ReportGapsTo(logHandler(stderr.Unwrap(), settings, nil))
	return logqueue.NewContext(ctx, stderr.Queue)
}

// startHandler is the handler of a node's log. Until the node has started, it also writes warnings
// to a terminal. An operator who has redirected the log to a file would not see them otherwise.
type startHandler struct {
	slog.Handler
	terminal slog.Handler
	ended    *atomic.Bool // the start has ended, and only Handler is used
}

// newStartLogger returns a logger that writes to the handler of the parameter log. If standard
// output is a terminal and standard error is not, warnings appear on the terminal too, until the
// caller calls end.
func newStartLogger(c *cli.Context, log *slog.Logger) (_ *slog.Logger, end func()) {
	if !terminal.Is(c.App.Writer) || terminal.Is(c.App.ErrWriter) {
		return log, func() {}
	}
	h := newStartHandler(log.Handler(), c.App.Writer)
	return slog.New(h), func() { h.ended.Store(true) }
}

func newStartHandler(log slog.Handler, terminal io.Writer) startHandler {
	return startHandler{Handler: log, ended: &atomic.Bool{}, terminal: slog.NewTextHandler(terminal, &slog.HandlerOptions{
		Level: slog.LevelWarn,
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey {
				return slog.Attr{} // left out: the operator sees the warning as it happens
			}
			return a
		},
	})}
}

// Handle implements [slog.Handler].
func (h startHandler) Handle(ctx context.Context, r slog.Record) error {
	err := h.Handler.Handle(ctx, r)
	if !h.ended.Load() && h.terminal.Enabled(ctx, r.Level) {
		err = errors.Join(err, h.terminal.Handle(ctx, r))
	}
	return err
}

// WithAttrs implements [slog.Handler].
func (h startHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return startHandler{h.Handler.WithAttrs(attrs), h.terminal.WithAttrs(attrs), h.ended}
}

// WithGroup implements [slog.Handler].
func (h startHandler) WithGroup(name string) slog.Handler {
	return startHandler{h.Handler.WithGroup(name), h.terminal.WithGroup(name), h.ended}
}

// textOutput returns the writer for texts that are not part of the log: standard error, or one that
// discards them if the node logs in JSON.
func textOutput(c *cli.Context, settings map[string]string) io.Writer {
	if logsJSON(settings) {
		return io.Discard
	}
	return c.App.ErrWriter
}

// absolutePath returns the absolute path of a directory, or dir itself if the working directory is
// not known.
func absolutePath(dir string) string {
	if full, err := filepath.Abs(dir); err == nil {
		return full
	}
	return dir
}

// logReady logs which version runs, for which node, and its addresses.
func logReady(log *slog.Logger, version string, n *cluster.Node, dir string) {
	a := n.Address()
	log.Info("ready", "version", version, "cluster", a.Cluster, "broker", a.Broker, "directory", absolutePath(dir),
		"client", a.Client, "internal", a.Internal, "gossip", a.Gossip, "admin", a.Admin)
}

// logEnd logs why a node ended, if it logs in JSON. Otherwise the command prints the error, as all
// commands do.
func logEnd(conf cluster.Config, err error) error {
	if err == nil || !logsJSON(conf.Settings) {
		return err
	}
	conf.Log.Error("the node has ended", "error", err)
	return exit.Logged(err)
}
