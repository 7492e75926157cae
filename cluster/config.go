package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/node"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Config describes the node to run.
type Config struct {
	Data  string // the data directory
	Found bool   // to found a cluster: make a new one, with this node as its first
	Join  bool   // join the cluster of the seeds, with a new directory
	// Temporary is true if the cluster ends with this process. The id of such a cluster begins with
	// "dev-", so that nodes of other processes can recognize it.
	Temporary bool
	// Secure founds a cluster that serves only clients that log in over TLS, and denies what no ACL
	// allows. The file admin.properties in the data directory has the first login.
	Secure bool
	// RequireSecure lets the node serve only in a cluster that was founded as a secure one, whether
	// it founds that cluster, joins it, or starts again.
	RequireSecure bool
	// AdminPassword is the password that the administrator gets when a secure cluster is founded; "":
	// a random one. If it is given, every start writes admin.properties with it.
	AdminPassword string
	// Authority is [datadir.Token.Authority], for a node that joins a secure cluster. With RequireSecure, it
	// is also the authority of a new cluster, and replaces that of a node that starts again.
	Authority []byte
	// ClusterID is the id that a new cluster gets, and that the cluster of any other node must have;
	// "": a random one, and any.
	ClusterID string
	Users     []User // with which a new cluster begins
	// OwnNames are host names of this node. They choose among the machine's addresses if nothing else does.
	OwnNames []string
	// OpensRegistry makes a new node serve the schema registry on all addresses, unless a setting gives it
	// one. It has no effect in a cluster that was created before release 0.7.
	OpensRegistry bool
	// Unattended says that no operator starts the node, so it cannot be given further settings. [Config.Settle] sets it.
	Unattended bool
	// Readmit lets a broker that was removed from the cluster come back, with the replicas in its
	// directory.
	Readmit bool
	// Rejoin is as Readmit, but only if no replica is assigned to that broker. It also ends the
	// broker's cordon.
	Rejoin bool
	// ReplaceIfCopied is as Replace, but only if other brokers have all records of that directory.
	ReplaceIfCopied bool
	// Replace lets this directory take the place of another directory with the same broker id. The
	// node of the other directory must be down.
	Replace  bool
	Seeds    []string          // gossip addresses of other nodes, as host:port
	Secret   []byte            // the secret that all nodes of the cluster share; nil: none
	Expect   string            // the id that the cluster of the seeds must have; "": any
	Settings map[string]string // broker settings by name, checked by [CheckSettings]
	// Flags says from where the settings are, such as "--config server.properties", and must have no
	// secret. A later start that fails for lack of a setting has this text in its error.
	Flags string
	Build buildinfo.Build // the build that is shown to operators; zero: [buildinfo.Current]
	// Log gets the node's lines through a bounded queue, so its handler may block. Start and Stop wait
	// a second at most for the lines in the queue. nil: discard.
	Log *slog.Logger
	// LogLevel is the level of Log's handler, which operators can change; nil: they cannot change
	// it.
	LogLevel *slog.LevelVar
}

// User is a user with a password for a mechanism, which is SCRAM-SHA-256 or SCRAM-SHA-512.
type User = node.User

// UnknownSettingError is the error for a setting that does not exist. Nearest is the setting that
// was probably meant; "": none.
type UnknownSettingError = node.UnknownSettingError

// CheckSettings checks the names and the values of broker settings, and returns all errors at once.
// The notes are texts for the operator. They name the settings that have no effect in kraftgo, with
// the reason.
func CheckSettings(settings map[string]string) (notes []string, err error) {
	return node.CheckSettings(settings)
}

// foreignVariables matches environment variables that begin with KRAFTGO_, but are not meant as
// settings. If a service is called kraftgo or kraftgo-something, Kubernetes gives such variables to
// every container. Docker does so for a link with such a name. The name alone does not show whether
// a variable is one of these, so the expression also matches the value. For example, Kubernetes
// sets KRAFTGO_INTERNAL_PORT to a URL for a service called kraftgo-internal. But
// KRAFTGO_INTERNAL_PORT=9093 is a misspelt setting, and must not be ignored.
//
//	KRAFTGO_SERVICE_HOST=10.0.0.11    KRAFTGO_SERVICE_PORT[_NAME]=9092
//	KRAFTGO_PORT[_9092_TCP]=tcp://10.0.0.11:9092
//	KRAFTGO_PORT_9092_TCP_PROTO=tcp   KRAFTGO_PORT_9092_TCP_PORT=9092
//	KRAFTGO_PORT_9092_TCP_ADDR=10.0.0.11
//	KRAFTGO_NAME=/web/kraftgo         KRAFTGO_ENV_ANYTHING=any           (Docker)
var foreignVariables = regexp.MustCompile(`^KRAFTGO_([A-Z0-9_]+_)?(` +
	`SERVICE_HOST=[0-9a-fA-F.:]+|SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]+|` +
	`PORT(_[0-9]+_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://.*|PORT_[0-9]+_(TCP|UDP|SCTP)_(PROTO|PORT|ADDR)=.*|` +
	`NAME=/.*|ENV_[A-Za-z0-9_]+=(?s:.*))$`)

// Environment returns the settings that are given as KRAFTGO_ variables:
// KRAFTGO_LOG_RETENTION_HOURS is log.retention.hours. A variable with an empty value is
// ignored, since scripts and container files leave a variable empty to set nothing.
//
// If a variable begins with KRAFTGO_ and names no setting, Environment returns an error, since it
// may be a misspelt setting. It ignores the variables in the parameter reserved, and those of
// Kubernetes and Docker.
func Environment(environ []string, reserved ...string) (map[string]string, error) {
	out := map[string]string{}
	var errs []error
	for _, e := range environ {
		name, value, _ := strings.Cut(e, "=")
		rest, ok := strings.CutPrefix(name, "KRAFTGO_")
		if !ok || value == "" || slices.Contains(reserved, name) {
			continue
		}
		key := strings.ToLower(strings.ReplaceAll(rest, "_", "."))
		if config.Lookup(config.Broker, key) == nil && !strings.HasPrefix(key, "config.providers.") {
			if foreignVariables.MatchString(e) {
				continue
			}
			// KRAFTGO_PORT is more likely a wish for a listener than Kafka's former setting.
			if key == "port" || config.IgnoredNameReason(key) == "" {
				errs = append(errs, fmt.Errorf("environment variable %s: %w", name, &UnknownSettingError{Name: key, Nearest: config.Nearest(config.Broker, key)}))
				continue
			}
		}
		out[key] = value
	}
	return out, errors.Join(errs...)
}
