package protocol

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// groupSettings are those of a node that takes tokens without a signature, and their groups from a claim.
func groupSettings(t *testing.T, claim string) map[string]string {
	return map[string]string{
		"listeners": "SASL_PLAINTEXT://" + port.Reserve(t), "sasl.enabled.mechanisms": "OAUTHBEARER", "connection.failed.authentication.delay.ms": "1",
		"sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler", config.GroupsClaim: claim,
		"cluster.acls": "enforced", "super.users": "User:admin", "delegation.token.secret.key": string(tokenKey),
	}
}

func tokenOf(t *testing.T, user string, groups ...string) string {
	claims := jwt.MapClaims{"sub": user, "groups": groups, "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func clientWithToken(t *testing.T, n *kraftgotest.Node, token string) *kgo.Client {
	return nodetest.Client(t, n, kgo.SASL(oauth.Auth{Token: token}.AsMechanism()), kgo.RequestRetries(0))
}

// grantToGroups lets the user carol and the group staff do everything with topics, and denies it to the group guests.
func grantToGroups(t *testing.T, nodes ...*kraftgotest.Node) {
	var acls []access.ACL
	for _, principal := range []string{"User:carol", "Group:staff", "Group:guests"} {
		acls = append(acls, access.ACL{Principal: principal, Host: access.AnyHost, Operation: auth.OpAll, Type: auth.Topic, Name: "*", Deny: principal == "Group:guests"})
	}
	if err := access.AddACLs(nodetest.Context(t), operate.NewClient(clientWithToken(t, nodes[0], tokenOf(t, "admin"))), acls...); err != nil {
		t.Fatal(err)
	}
	nodes[0].AwaitMetadata()
}

// createTopicAt sends the request to the client's own node, and not to the controller.
func createTopicAt(t *testing.T, c *kgo.Client, name string) error {
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}
	response, err := request.RequestWith(nodetest.Context(t), c.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func createTokenAt(t *testing.T, c *kgo.Client) error {
	response, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(nodetest.Context(t), c.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

func registerSchemaAt(t *testing.T, n *kraftgotest.Node, token string) (status int) {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, n.Registry()+"/subjects/orders-value/versions", strings.NewReader(`{"schema":"\"string\""}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// One of the two nodes forwards to the controller, and one to the leader of the registry.
func TestGroupsCountAtEveryNode(t *testing.T) {
	t.Parallel()
	audit, settings := filepath.Join(t.TempDir(), "audit.log"), groupSettings(t, "groups")
	settings["audit.log.file"], settings["audit.log.events"] = audit, "denials,topics,schemas"
	first := kraftgotest.Start(t, settings)
	nodes := []*kraftgotest.Node{first, first.Join(groupSettings(t, "groups"))}
	grantToGroups(t, nodes...)
	for i, n := range nodes {
		for _, c := range []struct {
			user      string
			groups    []string
			isAllowed bool
		}{{"alice", []string{"staff", "other"}, true}, {"bob", nil, false}, {"carol", []string{"guests", "staff"}, false}} {
			token, wantErr, wantStatus := tokenOf(t, c.user, c.groups...), error(kerr.TopicAuthorizationFailed), http.StatusForbidden
			if c.isAllowed {
				wantErr, wantStatus = nil, http.StatusOK
			}
			client := clientWithToken(t, n, token)
			if err := createTopicAt(t, client, fmt.Sprint(c.user, i)); !errors.Is(err, wantErr) {
				t.Errorf("%s creates a topic at node %d: got %v, want %v", c.user, i, err, wantErr)
			}
			if status := registerSchemaAt(t, n, token); status != wantStatus {
				t.Errorf("%s registers a schema at node %d: got status %d, want %d", c.user, i, status, wantStatus)
			}
			if err := createTokenAt(t, client); !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
				t.Errorf("%s creates a delegation token at node %d: got %v, want DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", c.user, i, err)
			}
		}
	}
	text, err := os.ReadFile(audit)
	for _, want := range []string{
		`msg="topic created" by=User:alice host=127.0.0.1 groups=other,staff topic=alice1`,
		`request=CreateTopics rule="DENY ALL to Group:guests from * on TOPIC:*" groups=guests,staff`,
		`request=SchemaRegistry rule="DENY ALL to Group:guests from * on TOPIC:*" groups=guests,staff`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the audit log has no %s (%v):\n%s", want, err, text)
		}
	}
}

func TestATokenWithoutTheClaimShedsNoDeny(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, groupSettings(t, "groups"))
	nodes := []*kraftgotest.Node{first, first.Join(groupSettings(t, "groups"))}
	grantToGroups(t, nodes...)
	unknown, none := tokenOf(t, "carol"), tokenOf(t, "carol", []string{}...)
	for i, n := range nodes {
		if err := createTopicAt(t, clientWithToken(t, n, unknown), "hidden"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("a token without the claim creates a topic at node %d: got %v, want TOPIC_AUTHORIZATION_FAILED", i, err)
		}
		if status := registerSchemaAt(t, n, unknown); status != http.StatusForbidden {
			t.Errorf("a token without the claim registers a schema at node %d: got status %d, want 403", i, status)
		}
		if err := createTopicAt(t, clientWithToken(t, n, none), fmt.Sprint("none", i)); err != nil {
			t.Errorf("a token with an empty list creates a topic at node %d: %v", i, err)
		}
	}

	admin := clientWithToken(t, first, tokenOf(t, "admin"))
	warns := func() bool {
		h, err := health.Get(nodetest.Context(t), operate.NewClient(admin))
		return err == nil && slices.ContainsFunc(h.Notes, func(p operate.Problem) bool { return p.Kind == operate.DenyAvoidable })
	}
	if warns() {
		t.Error("the health warns of a DENY that cannot be avoided")
	}
	settings := groupSettings(t, "groups")
	settings[config.UnknownGroupsDeny] = "false"
	lenient := first.Join(settings)
	wait.Until(t, "the health warns of the setting", warns)
	first.AwaitMetadata()
	if err := createTopicAt(t, clientWithToken(t, lenient, unknown), "service"); err != nil {
		t.Errorf("without the setting, a token without the claim creates a topic: %v", err)
	}
}

// Whoever logs in with such a token would have the rights of the group.
func TestAGroupOwnsNoDelegationToken(t *testing.T) {
	t.Parallel()
	settings := tokenSettings(t)
	settings[config.GroupsClaim] = "groups"
	admin := nodetest.Client(t, kraftgotest.Start(t, settings), kgo.SASL(plain.Auth{User: "alice", Pass: "a"}.AsMechanism()))
	for owner, want := range map[string]error{"User": nil, "Group": kerr.InvalidPrincipalType} {
		request := kmsg.NewPtrCreateDelegationTokenRequest()
		request.OwnerPrincipalType, request.OwnerPrincipalName = &owner, new("staff")
		response, err := request.RequestWith(nodetest.Context(t), admin.SeedBrokers()[0])
		if err != nil {
			t.Fatal(err)
		}
		if err := kerr.ErrorForCode(response.ErrorCode); !errors.Is(err, want) {
			t.Errorf("a token for %s:staff: got %v, want %v", owner, err, want)
		}
	}
}

func TestHealthNamesANodeWithoutGroups(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, groupSettings(t, "groups"))
	first.Join(groupSettings(t, ""))
	operator := operate.NewClient(clientWithToken(t, first, tokenOf(t, "admin")))
	wait.Until(t, "health warns of the second node", func() bool {
		h, err := health.Get(nodetest.Context(t), operator)
		return err == nil && slices.ContainsFunc(h.Notes, func(p operate.Problem) bool {
			return p.Kind == operate.ProtectionDiffers && strings.HasSuffix(p.Text, config.GroupsClaim) && strings.Contains(p.Why, "no value on 2")
		})
	})
}

func TestWithoutTheSettingTokensHaveNoGroups(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, groupSettings(t, ""))
	grantToGroups(t, n)
	if err := createTopicAt(t, clientWithToken(t, n, tokenOf(t, "alice", "staff")), "a"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a member of an allowed group creates a topic: got %v, want TOPIC_AUTHORIZATION_FAILED", err)
	}
	carol := clientWithToken(t, n, tokenOf(t, "carol", "guests"))
	if err := errors.Join(createTopicAt(t, carol, "c"), createTokenAt(t, carol)); err != nil {
		t.Errorf("an allowed user in a denied group creates a topic and a delegation token: got %v, want no error", err)
	}
}

func TestGroupsCannotBeForOneListener(t *testing.T) {
	t.Parallel()
	settings := nodetest.LoopbackSettings()
	maps.Copy(settings, groupSettings(t, "groups"))
	settings["listener.name.sasl_plaintext."+config.GroupsClaim] = "roles"
	nodetest.WantStartError(t, cluster.Config{Data: t.TempDir(), Found: true, Settings: settings}, "groups cannot be for one listener alone")
}
