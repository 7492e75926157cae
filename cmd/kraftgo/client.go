package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/security/clientlogin"
)

const (
	// reachTimeout is how long a command waits until any broker answers.
	reachTimeout = 8 * time.Second
	// requestTimeout is how long all requests of an administrative command may take together.
	requestTimeout = operate.RequestTimeout
)

// connectionFlags returns a command's own flags, followed by the flags of every command that
// connects to a cluster.
func connectionFlags(own ...cli.Flag) []cli.Flag {
	return append(own,
		&cli.StringFlag{
			Name: "bootstrap-server", Aliases: []string{"b"}, EnvVars: []string{"KRAFTGO_BOOTSTRAP_SERVER"}, Value: "127.0.0.1:9092",
			Usage: "any broker, `HOST:PORT`; several with commas",
		},
		&cli.StringFlag{
			Name: "command-config", EnvVars: []string{"KRAFTGO_COMMAND_CONFIG"},
			Usage: "read Kafka's client properties (security.protocol, sasl.*, ssl.*, acks, group.id and others) from `FILE`",
		},
		&cli.StringFlag{
			Name: "profile", EnvVars: []string{"KRAFTGO_PROFILE"},
			Usage: "take the addresses and properties of the profile `NAME` ('kraftgo profile set')",
		})
}

// repeated is the value of a flag that may be given several times. The library's own type for such
// flags splits a value at its commas, which are common in settings (cleanup.policy=compact,delete).
type repeated struct{ values []string }

// Set implements cli.Generic.
func (r *repeated) Set(v string) error {
	r.values = append(r.values, v)
	return nil
}

// String implements cli.Generic.
func (r *repeated) String() string { return strings.Join(r.values, " ") }

func repeatedFlag(name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage + "; may be repeated", Value: &repeated{}}
}

func repeatedValues(c *cli.Context, name string) []string { return c.Generic(name).(*repeated).values }

// pair is one KEY=VALUE of the command line.
type pair struct{ key, value string }

// readPairs returns the values of a flag that takes KEY=VALUE.
func readPairs(c *cli.Context, name string) ([]pair, error) {
	var out []pair
	for _, given := range repeatedValues(c, name) {
		key, value, ok := strings.Cut(given, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--%s %s: want KEY=VALUE", name, given)
		}
		out = append(out, pair{key, value})
	}
	return out, nil
}

// readNames returns the arguments of a command, which are names. The parameter what is the word for
// such a name in errors, for example topic. The parameters least and most are limits for the number
// of names: outside of them, readNames returns an error. If most is less than least, there is no
// upper limit.
func readNames(c *cli.Context, what string, least, most int) ([]string, error) {
	list := c.Args().Slice()
	switch {
	case len(list) < least:
		return nil, fmt.Errorf("which %s? Usage: %s", what, c.Command.UsageText)
	case most >= least && len(list) > most:
		return nil, fmt.Errorf("%q is left over. Usage: %s", list[most], c.Command.UsageText)
	}
	for _, name := range list {
		if name == "" {
			return nil, fmt.Errorf("the name of a %s is empty", what)
		}
	}
	return list, nil
}

// metadataMinAge is the time after which the client may ask for metadata again. The default of
// franz-go is five seconds. After a leader has died, the first metadata response may still name the
// old leader. The command would then wait five seconds before it sent the next metadata request.
const metadataMinAge = 250 * time.Millisecond

// settings has the addresses to which a client connects, and the client's options. They come from
// flags, the environment and the --command-config file.
type settings struct {
	servers []string
	options []kgo.Opt
	// properties are those of the --command-config file.
	properties map[string]string
	profile    string // the profile that the servers come from, for errors; "" if there is none
}

func clientSettings(c *cli.Context) (settings, error) {
	s, err := newSettings(c, c.String("bootstrap-server"), c.IsSet("bootstrap-server"), c.String("command-config"))
	s.profile, _ = c.App.Metadata[addressOrigin].(string)
	return s, err
}

// newSettings returns the settings of a client. The parameter list is the value of
// --bootstrap-server, and the parameter isListSet is true if the user has set this flag. If the
// user has not set it, the list of servers in the --command-config file is used instead, if there
// is one. The parameter name is the name of the --command-config file, or "".
func newSettings(c *cli.Context, list string, isListSet bool, name string) (settings, error) {
	properties, err := readProperties(c, name)
	if err != nil {
		return settings{}, err
	}
	noteUser(c, properties)
	options, err := propertyOptions(properties, c.App.ErrWriter)
	if err != nil {
		return settings{}, fmt.Errorf("--command-config %s: %w", name, err)
	}
	if inFile := properties["bootstrap.servers"]; inFile != "" && !isListSet {
		list = inFile
	}
	servers, err := serverList(list)
	if err != nil {
		return settings{}, err
	}
	options = append([]kgo.Opt{
		kgo.SeedBrokers(servers...), kgo.ClientID("kraftgo"), kgo.SoftwareNameAndVersion("kraftgo", "client"),
		kgo.DialTimeout(5 * time.Second), kgo.DisableClientMetrics(), kgo.MetadataMinAge(metadataMinAge),
	}, options...)
	return settings{servers: servers, options: options, properties: properties}, nil
}

// listenerPrefix matches the beginning of an address such as SASL_SSL://kafka-1:9092.
var listenerPrefix = regexp.MustCompile(`^[\w.-]+://`)

// serverList splits the value of --bootstrap-server into addresses. An address without a port gets
// port 9092. As in Kafka's clients, the name of a listener before an address has no effect.
func serverList(list string) ([]string, error) { return serverListOf("--bootstrap-server", list) }

// serverListOf is serverList for the value of another flag, which its errors name.
func serverListOf(flag, list string) ([]string, error) {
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
		if err == nil && !isPort(port) {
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

// isPort reports whether text is the number of a port to which a client can connect.
func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// hostPort returns an address in the form that --bootstrap-server takes.
func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// session is a connected client for the requests of one administrative command.
type session struct {
	settings
	ctx     context.Context
	client  *kgo.Client
	admin   *kadm.Client
	cluster *operate.Client
	cancel  func()
	notice  *time.Timer // set by withSession: prints a notice that there is no answer yet
}

// noticeDelay is how long a command waits for an answer before it prints that it waits.
const noticeDelay = 2 * time.Second

func connect(c *cli.Context) (*session, error) { return connectWithin(c.Context, c, reachTimeout) }

// connectWithin opens a session. It returns an error if no broker has answered within timeout. The
// contexts of the session end with parent.
func connectWithin(parent context.Context, c *cli.Context, timeout time.Duration) (*session, error) {
	s, err := clientSettings(c)
	if err != nil {
		return nil, err
	}
	return connectTo(parent, s, timeout)
}

// connectTo opens a session with the given settings. Otherwise it is like connectWithin.
func connectTo(parent context.Context, s settings, timeout time.Duration) (*session, error) {
	client, err := kgo.NewClient(append(s.options[:len(s.options):len(s.options)], kgo.RetryTimeout(timeout))...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		if noToken := (clientlogin.TokenError{}); errors.As(err, &noToken) {
			client.Close()
			return nil, refuse("could not log in: %w", noToken)
		}
		refusal := findLoginRefusal(parent, client)
		client.Close()
		where := strings.Join(s.servers, ", ")
		if s.profile != "" {
			where += " (" + s.profile + ")"
		}
		if refusal != nil {
			return nil, refuse("the login is refused at %s: %w", where, refusal)
		}
		if errors.Is(err, context.DeadlineExceeded) {
			return nil, refuse("no broker answered at %s within %s", where, timeout)
		}
		if closed := (*kgo.ErrFirstReadEOF)(nil); errors.As(err, &closed) {
			return nil, refuse("no broker answers at %s: %w Give a client's settings for TLS and login with --command-config FILE; 'kraftgo init --secure' wrote admin.properties for that", where, err)
		}
		return nil, refuse("no broker answers at %s: %w", where, err)
	}
	out := &session{settings: s, client: client, admin: kadm.NewClient(client), cluster: operate.NewClient(client)}
	out.ctx, out.cancel = context.WithTimeout(parent, requestTimeout)
	return out, nil
}

// findLoginRefusal is called for a client that could not connect. It sends a request to each of the
// client's brokers, and returns the error of the first one that refuses the login, or nil. The
// error from the attempt to connect is not enough to find a refusal, since it may be about another
// broker, which is down.
func findLoginRefusal(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	for _, b := range client.SeedBrokers() {
		if _, err := b.Request(ctx, kmsg.NewPtrApiVersionsRequest()); errors.Is(err, kerr.SaslAuthenticationFailed) {
			return err
		}
	}
	return nil
}

// refusalTimeout bounds findLoginRefusal.
const refusalTimeout = 3 * time.Second

// renew replaces the context of the session, so that the requests that follow may take
// requestTimeout together.
func (s *session) renew(parent context.Context) {
	s.stopNotice() // there is progress to see
	s.cancel()
	s.ctx, s.cancel = context.WithTimeout(parent, requestTimeout)
}

// stopNotice stops the timer that would print that there is no answer yet.
func (s *session) stopNotice() {
	if s.notice != nil {
		s.notice.Stop()
	}
}

func (s *session) close() {
	s.cancel()
	s.client.Close()
}

// withSession connects to the cluster, calls do, and closes the session. After noticeDelay it
// prints that it waits for an answer, unless do has returned or called stopNotice by then.
func withSession(c *cli.Context, do func(*session) error) error {
	notice := time.AfterFunc(noticeDelay, func() {
		fmt.Fprintln(c.App.ErrWriter, "kraftgo: no answer yet; still waiting. If the cluster has no controller now, it answers as soon as it has elected one.")
	})
	defer notice.Stop()
	s, err := connect(c)
	if err != nil {
		return err
	}
	s.notice = notice
	defer s.close()
	return do(s)
}

// electionPatience is how long a command waits for a controller after it has found out that there
// is none. The voters may just be starting.
const electionPatience = 3 * time.Second

// withChange is withSession for commands that change the metadata of the cluster. Without a
// controller, they end with an error that names the voters that are away. With withSession alone,
// they would wait until their requests time out.
func withChange(c *cli.Context, do func(*session) error) error {
	noteDefaultProfile(c)
	return withSession(c, func(s *session) error {
		ctx, cancel := context.WithCancelCause(s.ctx)
		defer cancel(nil)
		s.ctx = ctx
		options := s.options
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
			_, reason = s.cluster.Quorum(ctx)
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
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			return nil
		}
	}
}

// refuse makes an error, and does nothing else. It is for errors whose reason lies in the cluster,
// or in the connection to the cluster. If a command returns such an error, the program ends with
// exit code 2. The parameters are those of fmt.Errorf.
func refuse(format string, args ...any) error { return brokerError{fmt.Errorf(format, args...)} }
