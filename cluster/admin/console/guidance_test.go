package console_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestAReadOnlyUserIsOfferedNoChange(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1"})
	w.addUser("viewer", "describe,describe-configs cluster", "read,describe-configs topic *")
	w.addUser("team", "describe cluster", "create,write topic team-*")
	viewer, team, admin := w.logIn("viewer", userPassword), w.logIn("team", userPassword), w.logIn("admin", w.password)
	for path, offer := range map[string]string{"/": "Measure disks", "/topics": "Create topic", "/schemas": "Register a schema"} {
		admin.see(path, offer)
		if path != "/" {
			team.see(path, offer)
		}
		// A link stays while the brokers have not answered.
		viewer.eventually(path+" lacks "+offer, func() error {
			if r := viewer.see(path); strings.Contains(r.text(), offer) {
				return errors.New(r.text())
			}
			return nil
		})
	}
}

func TestAChangeOfOnesOwnPasswordIsConfirmed(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	w.addUser("ann", "alter cluster")
	u := w.logIn("ann", userPassword)
	const password = "another long password"
	done := u.confirm(u.plan("set-password?user=ann", "password", password, "again", password), "ann", http.StatusOK, "The password was changed")
	u.base = ""
	u.lack(u.click(done, "Log in", "Use your Kafka login"), "Your session has ended")
	w.awaitMetadata()
	w.logIn("ann", password)
}

func TestTheEditorSaysWhyARecordIsInHex(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("t", 1, 1)
	id := w.register("t-value", subjects.Schema{Text: orderSchema(cityField)}).ID
	w.produce(&kgo.Record{Topic: "t", Value: framed(id, "\x08Oslo")}, &kgo.Record{Topic: "t", Value: framed(77, "\x08Oslo")})
	_, err := w.registry().DeleteSubject(w.ctx, "t-value", false)
	w.check(err)
	u.see("/change/produce?topic=t&partition=0&offset=0", "as after the deletion of its subject")
	u.see("/change/produce?topic=t&partition=0&offset=1", "a schema with which it cannot be decoded")
}

func TestPlainHTTPLeadsToHTTPS(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, nil)
	u := w.newUser(strings.Replace(w.url, "https://", "http://", 1))
	u.wantText(u.do("/readyz", nil), http.StatusBadRequest, "use "+w.url+"/readyz")
	u.headers = map[string]string{"Accept": "text/html,*/*"}
	u.see("/topics", "Use your Kafka login")
}
