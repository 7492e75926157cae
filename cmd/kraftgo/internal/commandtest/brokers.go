package commandtest

import (
	"maps"
	"path/filepath"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// StartBroker starts a node, and makes commands connect to it.
func (sh *Shell) StartBroker(t *testing.T, settings map[string]string) *kraftgotest.Node {
	t.Helper()
	node := kraftgotest.Start(t, settings)
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	return node
}

// StartThreeBrokers returns the nodes by broker id. Commands connect to broker 1.
func (sh *Shell) StartThreeBrokers(t *testing.T, settings map[string]string) map[int32]*kraftgotest.Node {
	t.Helper()
	one := sh.StartBroker(t, settings)
	nodes := map[int32]*kraftgotest.Node{one.Broker(): one}
	for range 2 {
		node := one.Join(nil)
		nodes[node.Broker()] = node
	}
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	sh.WaitForAgreement(t)
	return nodes
}

// StartWithACLs starts a node that enforces ACLs. Commands reach it as a super user, unless they
// are given the address that it returns, where users log in.
func (sh *Shell) StartWithACLs(t *testing.T) (login string) {
	t.Helper()
	_, login = sh.StartNodeWithACLs(t)
	return login
}

// StartNodeWithACLs is StartWithACLs with more settings. It also returns the node.
func (sh *Shell) StartNodeWithACLs(t *testing.T, more ...map[string]string) (node *kraftgotest.Node, login string) {
	t.Helper()
	plain, login := port.Reserve(t), port.Reserve(t)
	node = kraftgotest.Start(t, map[string]string{"cluster.voters": "1", "cluster.acls": "enforced", "super.users": "User:ANONYMOUS"}, func(c *cluster.Config) {
		c.Settings["listeners"] = "PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + login
		c.Settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
		c.Settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-256,SCRAM-SHA-512"
		for _, settings := range more {
			maps.Copy(c.Settings, settings)
		}
	})
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", plain)
	return node, login
}

// StartSecureBroker starts a secure cluster. Commands log in as its administrator.
func (sh *Shell) StartSecureBroker(t *testing.T) {
	var data string
	kraftgotest.Start(t, map[string]string{"listeners": "SASL_SSL://127.0.0.1:0"}, func(c *cluster.Config) { c.Secure, data = true, c.Data })
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", filepath.Join(data, "admin.properties"))
}

// WaitForQuorum waits until the function wanted returns true for the quorum that 'cluster quorum'
// shows. Some callers ignore the quorum, and wait for something else. The second parameter
// describes the wanted state for the failure message.
func (sh *Shell) WaitForQuorum(t *testing.T, what string, wanted func(operate.Quorum) bool) {
	t.Helper()
	var last string
	defer func() {
		if t.Failed() {
			t.Logf("the quorum is %s", last)
		}
	}()
	wait.Until(t, "the cluster has "+what, func() bool {
		out, stderr, code := sh.Run("", "cluster", "quorum", "--format", "json")
		last = out + stderr
		return code == 0 && wanted(Parse[operate.Quorum](t, out))
	})
}

// CountVoters returns how many replicas of the quorum are not observers.
func CountVoters(q operate.Quorum) (n int) {
	for _, r := range q.Replicas {
		if r.Role != "observer" {
			n++
		}
	}
	return n
}
