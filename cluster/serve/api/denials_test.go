package api

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A client that is denied the same operation again and again does not fill the log, and neither
// does a client that is denied many resources: there are at most maxDenialsPerUser lines in a
// period. In the next period, the number of denials without a line is logged.
func TestDenialsDoNotFillTheLog(t *testing.T) {
	var log bytes.Buffer
	d := denialLog{log: slog.New(slog.NewTextHandler(&log, nil))}
	// deniedWrite returns the denial of a Produce request of bob.
	deniedWrite := func(topic string) denial {
		return denial{auth.User("bob"), "10.0.0.1", auth.Write, auth.Resource{Type: auth.Topic, Name: topic}, message.KeyProduce}
	}
	acl := &metadata.ACL{ResourceType: int8(auth.Topic), ResourceName: "ord", PatternType: metadata.PatternPrefixed, Principal: "User:*", Host: "*", Operation: int8(auth.OpAll), Permission: auth.PermissionDeny}
	const repeated, others = 1000, 1000
	for range repeated {
		d.report(deniedWrite("orders"), auth.Decision{Reason: auth.ByACL, ACL: acl})
	}
	want := `msg=denied principal=User:bob host=10.0.0.1 operation=WRITE resource=TOPIC:orders request=Produce rule="DENY ALL to User:* from * on prefixed TOPIC:ord"`
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, want) {
		t.Errorf("logged %q, want one line with %q", got, want)
	}
	for i := range others {
		d.report(deniedWrite(fmt.Sprint(i)), auth.Decision{Reason: auth.ByNoACL})
	}
	if n := strings.Count(log.String(), "\n"); n != maxDenialsPerUser {
		t.Errorf("%d log lines in one period, want %d", n, maxDenialsPerUser)
	}
	const wantUnlogged = repeated + others - maxDenialsPerUser
	log.Reset()
	d.periodStart = time.Now().Add(-denialPeriod)
	d.report(deniedWrite("orders"), auth.Decision{})
	if got, want := log.String(), fmt.Sprintf("count=%d principal=User:bob", wantUnlogged); !strings.Contains(got, want) || !strings.Contains(got, "msg=denied") {
		t.Errorf("the next period begins with %q, want %q and the denial", got, want)
	}
}

// However many denials others have had, the first one of a user, of an anonymous host, or of
// another kind of request is logged.
func TestDenialsDoNotCrowdOutOthers(t *testing.T) {
	var d denialLog
	now := time.Now()
	isLogged := func(p auth.Principal, host string, key wire.APIKey, topic int) bool {
		_, mustLog := d.count(denial{p, host, auth.Describe, auth.Resource{Type: auth.Topic, Name: fmt.Sprint(topic)}, key}, now)
		return mustLog
	}
	flood := func(p auth.Principal) {
		for topic := range 2 * maxDenialsPerUser {
			isLogged(p, "10.0.0.1", message.KeyMetadata, topic)
		}
	}
	flood(auth.User("noisy"))
	flood(auth.Anonymous)
	if !isLogged(auth.User("noisy"), "10.0.0.1", message.KeyProduce, 0) || !isLogged(auth.Anonymous, "10.0.0.2", message.KeyMetadata, 0) {
		t.Error("another request or another anonymous host has no line, want one each")
	}
	for i := range 2 * maxDenialsPerPeriod / maxDenialsPerUser {
		flood(auth.User(fmt.Sprint(i)))
	}
	if !isLogged(auth.User("mallory"), "10.0.0.1", message.KeyMetadata, 0) {
		t.Error("the first denial of a user has no line, want one")
	}
	if limit := maxDenialsPerPeriod + len(d.users); d.lines > limit {
		t.Errorf("%d lines in a period, want at most %d", d.lines, limit)
	}
}
