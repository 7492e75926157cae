package console_test

import (
	"cmp"
	"fmt"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/queues"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// leastUser has only the rights that the console names for the present page or change.
const leastUser = "least"

// grantOnly replaces the rights of leastUser by those for a route or a kind of change.
func (w *world) grantOnly(name string, names map[string][]string) {
	w.Helper()
	old, err := access.ACLs(w.ctx, w.cluster, access.ACLFilter{Principal: "User:" + leastUser})
	if w.check(err); len(old) > 0 {
		_, err = access.RemoveACLs(w.ctx, w.cluster, old...)
		w.check(err)
	}
	w.awaitRights(0)
	lists, isComplete := syntax.GrantNames{User: leastUser, Names: names}.Arguments(console.Grants(name)...)
	if !isComplete {
		w.Fatalf("the test lacks a name for the grants of %s: %q", name, lists)
	}
	distinct := map[access.ACL]bool{}
	for _, words := range lists {
		acls, err := syntax.ACLWords{Words: words}.ACLs()
		w.check(err)
		w.check(access.AddACLs(w.ctx, w.cluster, acls...))
		for _, a := range acls {
			distinct[a] = true
		}
	}
	w.awaitRights(len(distinct))
}

// awaitRights waits until each broker has a number of ACLs for leastUser.
func (w *world) awaitRights(want int) {
	w.Helper()
	for i := range w.nodes {
		w.eventually("the brokers have the ACLs", func() error {
			request := &kmsg.DescribeACLsRequest{
				ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: new("User:" + leastUser),
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}
			response, err := request.RequestWith(w.ctx, w.kafka.Broker(i+1))
			if err != nil {
				return err
			}
			got := 0
			for _, r := range response.Resources {
				got += len(r.ACLs)
			}
			if got != want {
				return fmt.Errorf("broker %d has %d, want %d", i+1, got, want)
			}
			return nil
		})
	}
}

// grantFor gives leastUser the rights for an action, whose URL is link.
func (w *world) grantFor(a action, link string) {
	w.Helper()
	u, err := url.Parse(link)
	w.check(err)
	q := u.Query()
	w.grantOnly(a.kind, map[string][]string{
		"TOPIC": {cmp.Or(q.Get("topic"), a.form.Get("topic"), a.form.Get("name"), a.form.Get("subject"), "rescued")}, "GROUP": {q.Get("group")}, "ID": {q.Get("id")},
		"TARGET": {cmp.Or(a.form.Get("target"), q.Get("target"))}, "LETTERS": {"dlq.jobs"}, "ORIGIN": {"jobs"}, "SENT": {queues.SentLettersGroup(q.Get("group"))},
	})
}

func TestHealthIsNotGoodForAUserWhoCannotSeeIt(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.createTopic("orders", 1, 1)
	w.addUser("app", "read topic orders")
	app := w.logIn("app", userPassword)
	app.lack(app.want("/", "The health of the cluster is unknown"), "No problems found")
	app.want("/topics/orders", "in sync", "describe-configs topic orders")
	w.grant("app", "describe cluster")
	app.lack(app.want("/", "The notices say what is unknown"), "No problems found")
}
