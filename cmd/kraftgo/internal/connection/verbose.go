package connection

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// VerboseFlag returns --verbose. [Flags] has it; commands that only send HTTP requests add it themselves.
func VerboseFlag() cli.Flag {
	return &cli.BoolFlag{Name: "verbose", Aliases: []string{"v"}, Usage: "show connections and requests on standard error, without their contents"}
}

// UseVerbose makes --verbose put a log into the context of the commands that have the flag.
func UseVerbose(list []*cli.Command) {
	for _, command := range list {
		UseVerbose(command.Subcommands)
		if cmdline.FindFlag(command.Flags, "verbose") == nil {
			continue
		}
		action := command.Action
		command.Action = func(c *cli.Context) error {
			if c.Bool("verbose") {
				c.Context = requestlog.NewContext(c.Context, func(line string) {
					output.PrintNote(c, "%s %s", time.Now().Format("15:04:05.000"), line)
				})
			}
			return action(c)
		}
	}
}

// verboseOptions returns the options with which a client writes to the log of ctx, if it has one.
func verboseOptions(ctx context.Context, servers []string, properties map[string]string) []kgo.Opt {
	log := requestlog.Of(ctx)
	if log == nil {
		return nil
	}
	target := strings.Join(servers, ",") + " with " + cmp.Or(properties["security.protocol"], "PLAINTEXT")
	// A client requests OAuth tokens with its own context. It must outlive a signal, to leave its group.
	return []kgo.Opt{kgo.WithHooks(verboseHooks{log, target}), kgo.WithContext(context.WithoutCancel(ctx))}
}

// verboseHooks logs what a client does. Unlike the library's logger, hooks get no contents of requests.
type verboseHooks struct {
	log    requestlog.Log
	target string
}

// OnNewClient implements [kgo.HookNewClient].
func (h verboseHooks) OnNewClient(*kgo.Client) { h.log("new client for " + h.target) }

// OnBrokerConnect implements [kgo.HookBrokerConnect]. It is called after the authentication.
func (h verboseHooks) OnBrokerConnect(b kgo.BrokerMetadata, took time.Duration, conn net.Conn, err error) {
	if err != nil {
		h.log.Printf("%s: could not connect: %s", brokerLabel(b), failureReason(err))
		return
	}
	encryption := ""
	if secure, ok := conn.(*tls.Conn); ok {
		encryption = " with " + tls.VersionName(secure.ConnectionState().Version)
	}
	h.log.Printf("%s: connected from %s%s after %s", brokerLabel(b), conn.LocalAddr(), encryption, took.Round(time.Microsecond))
}

// OnBrokerDisconnect implements [kgo.HookBrokerDisconnect].
func (h verboseHooks) OnBrokerDisconnect(b kgo.BrokerMetadata, conn net.Conn) {
	h.log.Printf("%s: closed the connection from %s", brokerLabel(b), conn.LocalAddr())
}

// OnBrokerWrite implements [kgo.HookBrokerWrite].
func (h verboseHooks) OnBrokerWrite(b kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, err error) {
	if err != nil {
		h.log.Printf("%s: could not send %s: %s", brokerLabel(b), kmsg.NameForKey(key), failureReason(err))
		return
	}
	h.log.Printf("%s: sent %s", brokerLabel(b), messageLabel(key, size))
}

// OnBrokerRead implements [kgo.HookBrokerRead].
func (h verboseHooks) OnBrokerRead(b kgo.BrokerMetadata, key int16, size int, waited, took time.Duration, err error) {
	if err != nil {
		h.log.Printf("%s: no response to %s: %s", brokerLabel(b), kmsg.NameForKey(key), failureReason(err))
		return
	}
	h.log.Printf("%s: response to %s after %s", brokerLabel(b), messageLabel(key, size), (waited + took).Round(time.Microsecond))
}

// OnBrokerThrottle implements [kgo.HookBrokerThrottle].
func (h verboseHooks) OnBrokerThrottle(b kgo.BrokerMetadata, pause time.Duration, _ bool) {
	h.log.Printf("%s: throttled for %s", brokerLabel(b), pause)
}

func brokerLabel(b kgo.BrokerMetadata) string {
	if b.NodeID < 0 {
		return "bootstrap server " + HostPort(b.Host, b.Port)
	}
	return fmt.Sprintf("broker %d at %s", b.NodeID, HostPort(b.Host, b.Port))
}

// messageLabel has a size only for messages with records. That of others can reveal the length of a password.
func messageLabel(key int16, size int) string {
	if k := kmsg.Key(key); k == kmsg.Produce || k == kmsg.Fetch || k == kmsg.ShareFetch {
		return fmt.Sprintf("%s (%d bytes)", k.Name(), size)
	}
	return kmsg.NameForKey(key)
}

// failureReason is [requestlog.Reason] that also knows the errors of the client library.
func failureReason(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Message
	}
	if errors.Is(err, kgo.ErrClientClosed) {
		return "canceled"
	}
	return requestlog.Reason(err)
}
