package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestACLCanNamesTheGroup(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	for _, claim := range []string{"groups", ""} {
		sh.startNodeWithACLs(t, map[string]string{config.GroupsClaim: claim, "super.users": "User:ANONYMOUS;Group:admins"})
		q := &queue{T: t, shell: sh}
		q.must("acl grant Group:staff read topic orders")
		q.must("acl grant Group:guests all topic ord* --deny")
		const can = "acl can alice read topic orders"
		q.want(can, 1, "none of them allows")
		if claim == "" {
			q.want(can+" --member-of staff", 1, "groups do not count, since the brokers have no "+config.GroupsClaim)
			continue
		}
		q.want(can+" --member-of staff", 0, "yes: by the ACL 'Group:staff may read topic orders'")
		q.want(can+" --member-of staff --member-of Group:guests", 1, "no: by the ACL 'Group:guests ")
		q.want(can+" --member-of admins", 0, "yes: Group:admins is a super user")
		q.want(can+" --member-of Group:", 1, "the name of a group is empty")
	}
}

func TestDeadLettersNeedTheRightsOfTheirAuthorsGroups(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	_, login := sh.startNodeWithACLs(t, map[string]string{
		config.GroupsClaim: "groups", "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	claims := jwt.MapClaims{"sub": "u", "groups": []string{"staff", "guests"}, "exp": time.Now().Add(time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	properties := writeFile(t, fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config=a.OAuthBearerLoginModule required;\n"+
		"sasl.oauthbearer.token.endpoint.url=file://%s\n", writeFile(t, token)))
	q := sh.newQueue(t)
	q.must("acl grant Group:staff alter-configs group GROUP")
	q.must("acl grant Group:staff read,write topic *")
	q.must("topic create LETTERS --partitions 1 --config errors.deadletterqueue.group.enable=true")
	q.fill("first second")
	q.must("config set group GROUP errors.deadletterqueue.topic.name=LETTERS errors.deadletterqueue.copy.record.enable=true -b " + login + " --command-config " + properties)
	for i, isCopied := range []bool{true, false} {
		if !isCopied {
			q.must("acl grant u read topic TOPIC")
			q.must("acl grant Group:guests read topic TOPIC --deny")
		}
		client, records := q.take(1)
		records[0].Ack(kgo.AckReject)
		if err := client.FlushAcks(t.Context()); err != nil {
			t.Fatal(err)
		}
		client.Close()
		var list []operate.DeadLetter
		wait.Until(t, "the letter is written", func() bool {
			list = parse[[]operate.DeadLetter](t, q.must("group dead-letters GROUP --format json"))
			return len(list) == i+1
		})
		if list[i].IsCopied != isCopied {
			t.Errorf("got the letter %+v, want one with content: %t", list[i], isCopied)
		}
	}
}
