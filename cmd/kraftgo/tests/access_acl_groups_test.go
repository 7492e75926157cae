package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestACLCanNamesTheGroup(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, claim := range []string{"groups", ""} {
		sh.StartNodeWithACLs(t, map[string]string{config.GroupsClaim: claim, "super.users": "User:ANONYMOUS;Group:admins"})
		q := &commandtest.Queue{T: t, Shell: sh}
		q.Must("acl grant Group:staff read topic orders")
		q.Must("acl grant Group:guests all topic ord* --deny")
		const can = "acl can alice read topic orders"
		q.Want(can, 1, "none of them allows")
		if claim == "" {
			q.Want(can+" --member-of staff", 1, "groups do not count, since the brokers have no "+config.GroupsClaim)
			continue
		}
		q.Want(can+" --member-of staff", 0, "yes: by the ACL 'Group:staff may read topic orders'")
		q.Want(can+" --member-of staff --member-of Group:guests", 1, "no: by the ACL 'Group:guests ")
		q.Want(can+" --member-of admins", 0, "yes: Group:admins is a super user")
		q.Want(can+" --member-of Group:", 1, "the name of a group is empty")
		q.Must("acl grant service read topic orders")
		for command, want := range map[string]string{
			"acl can service read topic orders":              "without the claim for groups is refused, by the ACL 'Group:guests ",
			"acl grant Groups:temps all topic orders --deny": "a group is written as Group:NAME",
		} {
			if _, notes, _ := sh.Run("", strings.Fields(command)...); !strings.Contains(notes, want) {
				t.Errorf("%s has the notes %q, want %q", command, notes, want)
			}
		}
	}
}

func TestDeadLettersNeedTheRightsOfTheirAuthorsGroups(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	_, login := sh.StartNodeWithACLs(t, map[string]string{
		config.GroupsClaim: "groups", "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	claims := jwt.MapClaims{"sub": "u", "groups": []string{"staff", "guests"}, "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	properties := commandtest.WriteFile(t, fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config=a.OAuthBearerLoginModule required;\n"+
		"sasl.oauthbearer.token.endpoint.url=file://%s\n", commandtest.WriteFile(t, token)))
	q := sh.NewQueue(t)
	q.Must("acl grant Group:staff alter-configs group GROUP")
	q.Must("acl grant Group:staff read,write topic *")
	q.Must("topic create LETTERS --partitions 1 --config errors.deadletterqueue.group.enable=true")
	q.Fill("first second")
	q.Must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS errors.deadletterqueue.copy.record.enable=true -b " + login + " --command-config " + properties)
	for i, isCopied := range []bool{true, false} {
		if !isCopied {
			q.Must("acl grant u read topic TOPIC")
			q.Must("acl grant Group:guests read topic TOPIC --deny")
		}
		client, records := q.Take(1)
		records[0].Ack(kgo.AckReject)
		if err := client.FlushAcks(t.Context()); err != nil {
			t.Fatal(err)
		}
		client.Close()
		var list []queues.DeadLetter
		wait.Until(t, "the letter is written", func() bool {
			list = commandtest.Parse[[]queues.DeadLetter](t, q.Must("group dead-letters GROUP --format json"))
			return len(list) == i+1
		})
		if list[i].IsCopied != isCopied {
			t.Errorf("got the letter %+v, want one with content: %t", list[i], isCopied)
		}
	}
}
