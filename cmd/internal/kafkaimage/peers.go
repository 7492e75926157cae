package kafkaimage

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file finds the other nodes. Only the addresses of Kafka's controllers are known to all
// nodes, so nodes gossip there.

// voter is one of Kafka's controllers.
type voter struct {
	id   string // "": not known
	host string
	port int
}

func (v voter) isLocal() bool {
	return slices.Contains([]string{"", "localhost", "0.0.0.0", "::1"}, v.host) || strings.HasPrefix(v.host, "127.")
}

var clusterIDForm = regexp.MustCompile(`^[A-Za-z0-9_=-]{1,64}$`)

// CheckClusterID returns an error if the value of a variable or flag cannot be the id of a cluster.
func CheckClusterID(name, id string) error {
	if !clusterIDForm.MatchString(id) || strings.HasPrefix(id, "dev-") {
		return fmt.Errorf("%s=%q cannot be the id of a cluster; want 22 letters, digits, - and _ that do not begin with dev-", name, id)
	}
	return nil
}

// readClusterID finds the id of the cluster.
func (t *translation) readClusterID() error {
	for _, name := range []string{"CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"} {
		id := strings.Trim(strings.TrimSpace(t.takeVariable(name)), `"'`) // in a list, Compose keeps the quotes
		if err := CheckClusterID(name, id); id != "" && err != nil {
			return err
		}
		t.node.ClusterID = cmp.Or(id, t.node.ClusterID)
	}
	return nil
}

// readVoters returns the controllers: the static ones, or else the first ones of a dynamic quorum.
func (t *translation) readVoters() (voters []voter, origin string, err error) {
	static, servers := t.take("controller.quorum.voters"), t.take("controller.quorum.bootstrap.servers")
	initial := t.takeVariable("KAFKA_INITIAL_CONTROLLERS")
	text, origin := static, t.origin("controller.quorum.voters")
	if text == "" {
		text, origin = initial, "KAFKA_INITIAL_CONTROLLERS"
	}
	if text == "" {
		text, origin = t.format.InitialControllers, "--initial-controllers"
	}
	hasIDs := text != ""
	if !hasIDs {
		text, origin = servers, t.origin("controller.quorum.bootstrap.servers")
	}
	for _, entry := range config.SplitList(text) {
		v, address, ok := voter{}, entry, true
		if hasIDs {
			v.id, address, ok = strings.Cut(entry, "@")
		} else if _, rest, hasName := strings.Cut(entry, "://"); hasName {
			address = rest
		}
		if static == "" && hasIDs { // ID@HOST:PORT:DIRECTORY
			address = address[:max(0, strings.LastIndexByte(address, ':'))]
		}
		var isAddress bool
		if v.host, v.port, isAddress = splitAddress(address); !ok || !isAddress || v.port == 0 || hasIDs && v.id == "" {
			return nil, "", fmt.Errorf("%s: %q is not the address of a controller; want the form that Kafka takes there, such as 1@kafka-1:9093 for a voter", origin, entry)
		}
		if slices.ContainsFunc(voters, func(o voter) bool { return o.host == v.host && o.port == v.port || hasIDs && o.id == v.id }) {
			return nil, "", fmt.Errorf("%s has the id or the address of %q twice; give each controller its own", origin, entry)
		}
		voters = append(voters, v)
	}
	return voters, origin, nil
}

// findOwnVoter returns the index of this node in voters, or -1.
func (t *translation) findOwnVoter(voters []voter) int {
	id := strings.TrimSpace(cmp.Or(t.node.Settings["node.id"], t.node.Settings["broker.id"]))
	advertised, _ := t.parseListeners("advertised.listeners") // a later step reports the error
	return slices.IndexFunc(voters, func(v voter) bool {
		if v.id != "" {
			return v.id == id
		}
		if v.isLocal() {
			return slices.ContainsFunc(t.listeners, func(l listener) bool { return l.isController && l.port == v.port })
		}
		short, _, _ := strings.Cut(v.host, ".")
		return short == t.Hostname || v.host == t.Hostname || slices.ContainsFunc(slices.Concat(t.listeners, advertised), func(l listener) bool { return l.host == v.host })
	})
}

// findPeers sets the seeds, the listeners for other nodes, the number of founders and the secret.
func (t *translation) findPeers() error {
	if t.node.Settings["zookeeper.connect"] != "" {
		return fmt.Errorf("%s is for brokers with ZooKeeper, and kraftgo finds its nodes by the voters of KRaft. Remove it, and with several brokers give each KAFKA_NODE_ID and KAFKA_CONTROLLER_QUORUM_VOTERS=1@HOST:9093,2@HOST:9093,3@HOST:9093", t.origin("zookeeper.connect"))
	}
	roles := config.SplitList(t.take("process.roles"))
	if i := slices.IndexFunc(roles, func(role string) bool { return role != "broker" && role != "controller" }); i >= 0 {
		return fmt.Errorf("%s has the role %q; write broker or broker,controller, in a list of Compose without quotes", t.origin("process.roles"), roles[i])
	}
	if len(roles) > 0 && !slices.Contains(roles, "broker") {
		return fmt.Errorf("%s lacks the role broker, and every kraftgo node is a broker. Remove the containers that are only controllers. "+
			"Give one or three of the brokers KAFKA_PROCESS_ROLES=broker,controller and CONTROLLER://:9093 in KAFKA_LISTENERS, "+
			"and name these in KAFKA_CONTROLLER_QUORUM_VOTERS=1@HOST:9093,2@HOST:9093,3@HOST:9093 of all", t.origin("process.roles"))
	}
	voters, origin, err := t.readVoters()
	if err != nil {
		return err
	}
	own, isController := t.findOwnVoter(voters), slices.Contains(roles, "controller")
	switch {
	case len(voters) == 0 && len(roles) > 0 && !isController:
		return fmt.Errorf("%s has only the role broker, and no controller is named; give KAFKA_CONTROLLER_QUORUM_VOTERS", t.origin("process.roles"))
	case len(voters) == 0 && t.format.OnlyJoins:
		return errors.New("the node was formatted with --no-initial-controllers, and no controller is named; give KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS")
	case len(voters) == 0:
		t.node.Founders = 1
		t.listenForPeers("127.0.0.1", 0)
		return nil
	case own < 0 && isController && voters[0].id != "":
		return fmt.Errorf("this node is a controller, and its id is not in %s; correct KAFKA_NODE_ID or the voters", origin)
	case voters[0].id == "" && t.format.OnlyJoins:
	case voters[0].id == "" && t.format.IsStandalone:
		t.node.Founders = 1
	case own >= 0 && (isController || len(roles) == 0), isController && len(voters) > 1:
		t.node.Founders = len(voters)
	}
	if len(voters) >= 5 {
		t.setDefault("cluster.voters", "5")
	}
	isAlone := t.node.Founders == 1 && len(voters) == 1
	host := ""
	if !slices.ContainsFunc(voters, func(v voter) bool { return !v.isLocal() }) {
		host = "127.0.0.1"
	}
	if err := t.chooseSecret(host == ""); err != nil {
		if !isAlone {
			return err
		}
		host = "127.0.0.1"
	}
	t.listenForPeers(host, t.gossipPort(voters, own))
	if isAlone {
		t.node.OwnNames = []string{voters[0].host, t.Hostname}
	} else {
		var seeds []string
		for _, v := range voters {
			seeds = append(seeds, joinAddress(cmp.Or(host, v.host), v.port))
		}
		t.setDefault("cluster.seeds", strings.Join(seeds, ","))
	}
	return nil
}

// gossipPort returns the port at which Kafka's controller would listen in this container, or 0.
func (t *translation) gossipPort(voters []voter, own int) int {
	if i := slices.IndexFunc(t.listeners, func(l listener) bool { return l.isController }); i >= 0 {
		return t.listeners[i].port
	}
	if own >= 0 && t.node.Founders > 0 {
		return voters[own].port
	}
	return 0
}

// listenForPeers sets the listeners for other nodes. On loopback, a port that no other node has to
// know is any free one.
func (t *translation) listenForPeers(host string, gossipPort int) {
	internalPort := 0
	if host == "" {
		gossipPort = cmp.Or(gossipPort, t.nextUnusedPort(8994))
		internalPort = t.nextUnusedPort(gossipPort)
	}
	t.setDefault("gossip.listener", joinAddress(host, gossipPort))
	t.setDefault("internal.listener", joinAddress(host, internalPort))
}

// nextUnusedPort returns a port after the given one that no listener has. The steps are large, since
// nodes in the network of one machine often have neighboring ports.
func (t *translation) nextUnusedPort(port int) int {
	const step, lowest, highest, adminPort = 100, 1024, 65535, 9644
	for {
		if port += step; port > highest {
			port = lowest + (port+1)%step
		}
		if port != adminPort && !slices.ContainsFunc(t.listeners, func(l listener) bool { return l.port == port }) {
			return port
		}
	}
}
