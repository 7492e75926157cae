package connection

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	// ReachTimeout is how long a command waits until any broker answers.
	ReachTimeout = 8 * time.Second
	// RequestTimeout is how long all requests of an administrative command may take together; but see WithReading.
	RequestTimeout = operate.RequestTimeout
)

// Session is a connected client for the requests of one administrative command.
type Session struct {
	Settings
	Ctx     context.Context
	Client  *kgo.Client
	Admin   *kadm.Client
	Cluster *operate.Client
	cancel  func()
	notice  *time.Timer // set by WithSession: prints a notice that there is no answer yet

	responses *responseHook
}

// noticeDelay is how long a command waits for an answer before it prints that it waits.
const noticeDelay = 2 * time.Second

// Open opens a session with the cluster that the command's flags name.
func Open(c *cli.Context) (*Session, error) { return OpenWithin(c.Context, c, ReachTimeout) }

// OpenWithin opens a session. It returns an error if no broker has answered within timeout. The
// contexts of the session end with parent.
func OpenWithin(parent context.Context, c *cli.Context, timeout time.Duration) (*Session, error) {
	s, err := ClientSettings(c)
	if err != nil {
		return nil, err
	}
	return OpenWith(parent, s, timeout)
}

// OpenWith opens a session with the given settings. Otherwise it is like OpenWithin.
func OpenWith(parent context.Context, s Settings, timeout time.Duration) (*Session, error) {
	responses := &responseHook{}
	client, err := kgo.NewClient(append(slices.Clip(s.Options), kgo.RetryTimeout(timeout), kgo.WithHooks(responses))...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		if noToken := (clientlogin.TokenError{}); errors.As(err, &noToken) {
			client.Close()
			return nil, exit.Refuse("could not log in: %w", noToken)
		}
		refusal := findLoginRefusal(parent, client)
		client.Close()
		where := strings.Join(s.Servers, ", ")
		if s.profile != "" {
			where += " (" + s.profile + ")"
		}
		if refusal != nil {
			return nil, exit.Refuse("the login is refused at %s: %w", where, refusal)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			return nil, exit.Refuse("no broker answered at %s within %s", where, timeout)
		}
		if closed := (*kgo.ErrFirstReadEOF)(nil); errors.As(err, &closed) {
			return nil, exit.Refuse("no broker answers at %s: %w Give a client's settings for TLS and login with --command-config FILE; 'kraftgo init --secure' wrote admin.properties for that. A broker at its limit of connections closes them too, and logs that", where, err)
		}
		return nil, exit.Refuse("no broker answers at %s: %w", where, err)
	}
	// The login works. So if a connection of a further client ends at its first request, that broker has died.
	s.Options = slices.Clip(append(slices.Clip(s.Options), kgo.AlwaysRetryEOF()))
	out := &Session{Settings: s, Client: client, Admin: kadm.NewClient(client), Cluster: operate.NewClient(client), responses: responses}
	out.Ctx, out.cancel = context.WithTimeout(parent, RequestTimeout)
	return out, nil
}

// findLoginRefusal is called for a client that could not connect. It sends a request to each of the
// client's brokers, and returns the error of the first one that refuses the login, or nil. The
// error from the attempt to connect is not enough to find a refusal, since it may be about another
// broker, which is down.
func findLoginRefusal(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, RefusalTimeout)
	defer cancel()
	for _, b := range client.SeedBrokers() {
		if _, err := b.Request(ctx, kmsg.NewPtrApiVersionsRequest()); errors.Is(err, kerr.SaslAuthenticationFailed) {
			return err
		}
	}
	return nil
}

// RefusalTimeout bounds findLoginRefusal.
const RefusalTimeout = 3 * time.Second

// Renew replaces the context of the session, so that the requests that follow may take
// RequestTimeout together.
func (s *Session) Renew(parent context.Context) {
	s.StopNotice() // there is progress to see
	s.cancel()
	s.Ctx, s.cancel = context.WithTimeout(parent, RequestTimeout)
}

// StopNotice stops the timer that would print that there is no answer yet.
func (s *Session) StopNotice() {
	if s.notice != nil {
		s.notice.Stop()
	}
}

// Close ends the requests of the session, and closes its connections.
func (s *Session) Close() {
	s.cancel()
	s.Client.Close()
}

// WithSession connects to the cluster, calls do, and closes the session. After noticeDelay it
// prints that it waits for an answer, unless do has returned or called StopNotice by then.
func WithSession(c *cli.Context, do func(*Session) error) error {
	notice := time.AfterFunc(noticeDelay, func() {
		fmt.Fprintln(c.App.ErrWriter, "kraftgo: no answer yet; still waiting. If the cluster has no controller now, it answers as soon as it has elected one.")
	})
	defer notice.Stop()
	s, err := Open(c)
	if err != nil {
		return err
	}
	s.notice = notice
	defer s.Close()
	return do(s)
}

// electionPatience is how long a command waits for a controller after it has found out that there
// is none. The voters may just be starting.
const electionPatience = 3 * time.Second

// WithChange is WithSession for commands that change the metadata of the cluster. Without a
// controller, they end with an error that names the voters that are away. With WithSession alone,
// they would wait until their requests time out.
func WithChange(c *cli.Context, do func(*Session) error) error {
	NoteDefaultProfile(c)
	return WithSession(c, func(s *Session) error {
		ctx, cancel := context.WithCancelCause(s.Ctx)
		defer cancel(nil)
		s.Ctx = ctx
		options := s.Options
		go func() {
			select {
			case <-time.After(noticeDelay):
				if err := confirmNoController(ctx, options); err != nil {
					cancel(err)
				}
			case <-ctx.Done():
			}
		}()
		err := do(s)
		reason := context.Cause(ctx)
		if errors.Is(err, kerr.NotController) { // the client library has given up before confirmNoController was certain
			_, reason = s.Cluster.Quorum(ctx)
		}
		if err != nil && errors.Is(reason, operate.ErrNoController) {
			return reason
		}
		return err
	})
}

// confirmNoController waits until it is certain that the cluster has no controller, and returns an
// [operate.ErrNoController]. It returns nil if there is a controller, or if ctx ends. It opens
// connections of its own, since a broker answers the requests of a connection in order. On the
// command's connection, confirmNoController would get no response before the command gets the one
// for which it waits.
func confirmNoController(ctx context.Context, options []kgo.Opt) error {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil // cannot happen: the command has created its own client with these options
	}
	defer client.Close()
	cluster, begin := operate.NewClient(client), time.Now()
	for {
		_, err := cluster.Quorum(ctx)
		if ctx.Err() != nil || !errors.Is(err, operate.ErrNoController) {
			return nil
		}
		if time.Since(begin) > electionPatience {
			return err
		}
		if !backoff.Sleep(ctx, 500*time.Millisecond) {
			return nil
		}
	}
}

// Ask prints a question, and reports whether the user answers with the given word.
func (s *Session) Ask(c *cli.Context, in *bufio.Reader, question, word string) bool {
	fmt.Fprint(c.App.ErrWriter, question)
	s.StopNotice() // the command waits for the user now, and not for a broker
	line, err := in.ReadString('\n')
	if strings.TrimSpace(line) == word {
		return true
	}
	if err != nil {
		fmt.Fprintln(c.App.ErrWriter)
	}
	return false
}
