package console_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate/connect"
)

const hostileConnector = "sink" + hostile

// connectWorker stands for Kafka Connect with one connector, whose task has failed. Package e2e has a test with a real one.
type connectWorker struct {
	url        string // with its login
	lastChange atomic.Value
}

func startConnectWorker(t *testing.T) *connectWorker {
	worker, mux := &connectWorker{}, http.NewServeMux()
	type object = map[string]any
	mux.HandleFunc("GET /connectors", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(object{hostileConnector: object{ // fails only if the client has gone
			"info": object{"config": object{"connector.class": "org.example.JdbcSink", "connection.password": "hunter22", "topics": "kept-private"}},
			"status": object{"type": "sink", "connector": object{"state": "RUNNING", "worker_id": "w:8083"}, "tasks": []object{{
				"id": 0, "state": "FAILED", "worker_id": "w:8083", "trace": "SQLException: hunter22 is wrong for jdbc:pg://joe:swordfish@db/x?password=opensesame\n\tat " + hostile,
			}}},
		}})
	})
	for _, pattern := range []string{"PUT /connectors/{name}/{verb}", "POST /connectors/{name}/{verb}"} {
		mux.HandleFunc(pattern, func(_ http.ResponseWriter, r *http.Request) {
			worker.lastChange.Store(strings.TrimSpace(r.Method + " " + r.PathValue("name") + " " + r.PathValue("verb") + " " + r.URL.RawQuery))
		})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "letmein" {
			w.WriteHeader(http.StatusUnauthorized)
		} else {
			mux.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	worker.url = strings.Replace(server.URL, "//", "//operator:letmein@", 1)
	return worker
}

func (w *world) connectActions() (out []action) {
	for _, x := range [][2]string{{"pause", "PUT NAME pause"}, {"resume", "PUT NAME resume"}, {"restart", "POST NAME restart includeTasks=true&onlyFailed=true"}} {
		out = append(out, action{kind: x[0] + "-connector", page: withQuery("/connector", "name", hostileConnector), needs: "kraftgo", hasNoCommand: true, isDone: func() bool {
			return w.worker.lastChange.Load() == strings.Replace(x[1], "NAME", hostileConnector, 1)
		}})
	}
	return out
}

func TestActionsOnConnectorsAreInTheAuditLog(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	w := startWorld(t, 1, true, map[string]string{"audit.log.file": audit})
	w.addUser("viewer", "describe cluster")
	admin, viewer := w.logIn("admin", w.password), w.logIn("viewer", userPassword)
	for _, a := range w.connectActions() {
		link := withQuery("/change/"+a.kind, "connector", hostileConnector)
		admin.do("/apply", applyForm(admin.review(link, a), ""))
		viewer.do(link, nil)
		text, err := os.ReadFile(audit)
		w.check(err)
		for user, outcome := range map[string]string{"admin": "done", "viewer": "denied"} {
			want := fmt.Sprintf("by=User:%s host=127.0.0.1 connector=%q action=%s outcome=%s", user, hostileConnector, strings.TrimSuffix(a.kind, "-connector"), outcome)
			if strings.Count(string(text), want) != 1 {
				t.Errorf("want one line with %s in the audit log:\n%s", want, text)
			}
		}
	}
}

func TestUsersAreOfferedAndShownWhatTheirRightsAllow(t *testing.T) {
	t.Parallel()
	w := startWorld(t, 1, true, map[string]string{"offsets.topic.replication.factor": "1", "console.cluster.name": "prod" + hostile, "console.cluster.color": "red"})
	w.createTopic("orders", 1, 1)
	w.commit("billing", "orders", 0)
	w.addUser("viewer", "describe,describe-configs cluster", "read,delete topic orders", "read group billing")
	admin, viewer := w.logIn("admin", w.password), w.logIn("viewer", userPassword)
	connector := withQuery("/connector", "name", hostileConnector)
	for page, want := range map[string]string{
		"/topics/orders": "trim delete-topic", "/topics/orders/records": "", "/group?name=billing": "reset kick", "/brokers": "", "/broker?id=1": "", "/topics": "", connector: "",
	} {
		const kinds = `href="/change/([a-z-]+)`
		w.eventually(page+" offers "+want, func() error {
			if got := strings.Join(viewer.do(page, nil).find(kinds), " "); got != want || len(admin.do(page, nil).find(kinds)) == 0 {
				return errors.New("it offers " + got)
			}
			return nil
		})
	}
	r := admin.wantText(admin.do(connector, nil), http.StatusOK, "SQLException", "at "+hostile, "prod"+hostile)
	for _, secret := range []string{"hunter22", "swordfish", "opensesame", "letmein", "kept-private"} {
		if strings.Contains(r.body, secret) {
			t.Errorf("the page has %s: %s", secret, r.text())
		}
	}
	if r := viewer.want(connector, "failed", "users who may alter the cluster"); strings.Contains(r.body, "SQLException") || !strings.Contains(r.body, `"cluster red"`) {
		t.Errorf("the page has the trace, or lacks the color: %s", r.body)
	}
	admin.wantText(admin.do("/change/pause-connector?connector=..", nil), http.StatusUnprocessableEntity, "no connector of this name")
	admin.wantText(w.newUser(w.url).do("/login", nil), http.StatusOK, "prod"+hostile)

	down := "http://operator:letmein@" + port.Reserve(t)
	for urls, want := range map[string]string{down: "no answer from Kafka Connect", down + "," + w.worker.url: "1 of 1 failed", strings.Replace(w.worker.url, "letmein", "letmein2", 1): "refuses the login"} {
		client, err := connect.New(strings.Split(urls, ","))
		w.check(err)
		t.Cleanup(client.Close)
		url, tokens := w.serveOwn(console.Options{Connect: client})
		u := w.newUser(url)
		u.do("/?token="+<-tokens, nil)
		if r := u.want("/connect", want); strings.Contains(r.body, "operator") || strings.Contains(r.body, "letmein") {
			t.Errorf("the page has the login: %s", r.text())
		}
	}
}
