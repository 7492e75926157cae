package laststart

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// clusterOf returns a new cluster whose brokers were started as [startOf] describes. They are separated by "|". A setting
// that begins with "~" is one that the broker keeps from an earlier start.
func clusterOf(brokers string) *metadata.Image {
	m := metadata.NewState().Image().With(control.CreateCluster("c", 1)...).With(control.FoundedDefaults()...)
	for i, text := range strings.Split(brokers, "|") {
		l, endpoints := startOf(strings.ReplaceAll(text, "~", ""))
		for word := range strings.FieldsSeq(text) {
			if kept, ok := strings.CutPrefix(word, "~"); ok {
				name, _, _ := strings.Cut(kept, "=")
				l.kept = append(l.kept, name)
			}
		}
		id := wire.BrokerID(i + 1)
		m = m.With(&metadata.RegisterBroker{Broker: id, Directory: wire.UUID{byte(id)}})
		m = m.With(control.NoteStartSettings(m, id, m.Broker(id).Epoch, control.StartSettings{Safeguards: l.Safeguards(endpoints)})...)
	}
	return m
}

func TestANewNodeNeedsTheSafeguardsOfAllBrokers(t *testing.T) {
	const (
		login  = "SASL_SSL:SASL_SSL sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256"
		acls   = "cluster.acls=enforced super.users=User:admin"
		bucket = "cluster.bucket.url=s3://b/p"
		joins  = ""
	)
	for name, c := range map[string]struct{ brokers, node, flags string }{
		"an open cluster":            {"|", "", joins},
		"a bare address":             {login + "|" + login, "", "--client SASL_SSL://HOST:PORT --set sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256"},
		"plain text on purpose":      {login + " connections.max.reauth.ms=5", "PLAINTEXT:PLAINTEXT", joins},
		"the same listener":          {login, login, joins},
		"a listener with a name":     {"IN:SSL ssl.client.auth=required", "", "--client IN://HOST:PORT --set listener.security.protocol.map=IN:SSL --set ssl.client.auth=required"},
		"no client certificates":     {"SSL:SSL ssl.client.auth=required", "SSL:SSL", "--set listener.name.ssl.ssl.client.auth=required"},
		"any audience":               {login + " sasl.oauthbearer.expected.audience=us", login, "--set sasl.oauthbearer.expected.audience=us"},
		"a default of the cluster":   {login + " sasl.oauthbearer.groups.unknown.deny=true", login, joins},
		"an open listener beside it": {"PLAINTEXT:PLAINTEXT " + login, "", joins},
		"the admin listener":         {"admin.security.protocol=SASL_SSL", "", "--set admin.security.protocol=SASL_SSL"},

		"no ACLs":                {acls, "", "--set cluster.acls=enforced --set super.users=User:admin"},
		"ACLs by either setting": {acls + "|authorizer.class.name=x", "super.users=User:b", "--set cluster.acls=enforced"},
		"Kafka's setting":        {acls, "authorizer.class.name=x", joins},
		"no ACLs on purpose":     {acls, "cluster.acls=off", joins},
		"ACLs that are stored":   {"cluster.acls=stored super.users=User:admin", "", joins},

		"no audit file":        {"audit.log.file=/a|audit.log.file=/b", "", "--set audit.log.file=/a"},
		"fewer audited events": {"audit.log.events=topics,denials", "", "--set audit.log.events=topics,denials"},
		"more audited events":  {"audit.log.events=denials", "", joins},
		"the console":          {"console.read.only=true console.export.enable=false", "console.export.enable=true", "--set console.read.only=true"},
		"a policy":             {"cluster.topic.policy.max.partitions=9 cluster.topic.policy.min.replication.factor=0", "", "--set cluster.topic.policy.max.partitions=9"},
		"retention":            {"log.retention.hours=9000", "", joins},

		"no bucket":            {bucket + "|" + bucket, "", "--bucket s3://b/p --bucket-key-file FILE"},
		"no bucket on purpose": {bucket, "cluster.bucket.url=none", joins},
		"a backup that ended":  {"cluster.bucket.url=none", "", joins},

		"being secured":              {login + " " + acls + "|", "", joins},
		"a backup that is beginning": {"|" + bucket, "", joins},
		"each has another":           {acls + "|" + bucket, "", joins},
	} {
		l, endpoints := startOf(c.node)
		flags := joins
		if weak, ok := errors.AsType[*WeakNodeError](l.CheckNewNode(clusterOf(c.brokers), endpoints, false)); ok {
			flags = strings.Join(weak.flags, " ")
		}
		if flags != c.flags {
			t.Errorf("%s: the node needs the flags %q, want %q", name, flags, c.flags)
		}
	}
}

func TestASettingOfAllBrokersReplacesThatOfAStart(t *testing.T) {
	const name = "cluster.topic.policy.max.partitions"
	m := clusterOf(name + "=9").With(&metadata.ConfigRecord{Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: name, Value: new("20")})
	l, endpoints := startOf("")
	if err := l.CheckNewNode(m, endpoints, false); err != nil {
		t.Errorf("got %v, want the node to join", err)
	}
}

func TestANewNodeInheritsOnlyRestrictionsThatBrokersKeep(t *testing.T) {
	m := clusterOf("~console.read.only=true ~audit.log.file=/a console.export.enable=false")
	l, endpoints := startOf("console.export.enable=false")
	weak, ok := errors.AsType[*WeakNodeError](l.CheckNewNode(m, endpoints, true))
	if !ok || fmt.Sprint(weak.Inheritable) != "map[console.read.only:true]" {
		t.Fatalf("got %+v, want the node to inherit only console.read.only", weak)
	}
	l.Inherit(weak.Inheritable, slog.New(slog.DiscardHandler))
	if err := l.CheckNewNode(m, endpoints, true); err != nil {
		t.Errorf("a replacement gets %v, want it to join without the path that the broker keeps", err)
	}
	if err := l.CheckNewNode(m, endpoints, false); !strings.HasSuffix(fmt.Sprint(err), ": --set audit.log.file=/a") {
		t.Errorf("another node gets %v, want it to need the path", err)
	}
	if kept := l.Safeguards(endpoints).Kept; fmt.Sprint(kept) != "[console.read.only]" {
		t.Errorf("the node reports %q as kept, want the inherited setting, so that the next node inherits it too", kept)
	}
}

func TestSafeguardsHaveNoSecret(t *testing.T) {
	l, endpoints := startOf("A:SASL_SSL ssl.keystore.password=secret listener.name.a.plain.sasl.jaas.config=secret cluster.bucket.key.file=secret console.oidc.client.secret=secret")
	if text, err := json.Marshal(l.Safeguards(endpoints)); err != nil || strings.Contains(string(text), "secret") {
		t.Errorf("the report is %s (%v), want no secret in it", text, err)
	}
}
