package kubernetes

import (
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newTestAPI returns an API whose server has the given objects by path. It answers other paths with
// the status and the text of missing.
func newTestAPI(t *testing.T, objects map[string]string, status int, missing string) *API {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, ok := objects[r.URL.Path]
		if !ok || r.Header.Get("Authorization") != "Bearer the-token" {
			w.WriteHeader(status)
			text = missing
		}
		io.WriteString(w, text) //nolint:errcheck // the client reports it
	}))
	t.Cleanup(server.Close)
	host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	dir, certificate := t.TempDir(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"token": "the-token\n", "namespace": "shop", "ca.crt": string(certificate)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	api, err := NewAPI(dir, os.Getenv)
	if err != nil {
		t.Fatal(err)
	}
	api.pause = 0
	return api
}

const notFound = `{"kind": "Status", "reason": "NotFound"}`

// Only a clear answer of Kubernetes lets an upgrade go on without a drain.
func TestWhetherPodsGo(t *testing.T) {
	const set, pod = "/apis/apps/v1/namespaces/shop/statefulsets/events", "/api/v1/namespaces/shop/pods/events-3"
	for name, c := range map[string]struct {
		objects   map[string]string
		status    int
		missing   string
		want      bool
		wantError string
	}{
		"fewer":                  {map[string]string{set: `{"spec": {"replicas": 4}}`}, 404, notFound, true, ""},
		"as many":                {map[string]string{set: `{"spec": {"replicas": 3}}`}, 404, notFound, false, ""},
		"not installed":          {nil, 404, notFound, false, ""},
		"pods without their set": {map[string]string{pod: `{"kind": "Pod"}`}, 404, notFound, true, ""},
		"no right":               {nil, 403, `{"kind": "Status", "message": "cannot get statefulsets"}`, false, "cannot get statefulsets"},
		"the 404 of a proxy":     {nil, 404, "<html>", false, "not JSON"},
		"an empty 404":           {nil, 404, "{}", false, "404"},
	} {
		got, err := newTestAPI(t, c.objects, c.status, c.missing).IsLarger(t.Context(), Set{"events", 3})
		if got != c.want || (err == nil) != (c.wantError == "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%s: got %v and the error %v, want %v and %q", name, got, err, c.want, c.wantError)
		}
	}
}

func TestMachineLabel(t *testing.T) {
	api := newTestAPI(t, map[string]string{"/api/v1/nodes/m1": `{"metadata": {"labels": {"zone": "a"}}}`}, 404, notFound)
	for label, want := range map[string]string{"zone": "a", "rack": ""} {
		if got, err := api.MachineLabel(t.Context(), "m1", label); got != want || err != nil {
			t.Errorf("the label %s is %q (error %v), want %q", label, got, err, want)
		}
	}
	if _, err := api.MachineLabel(t.Context(), "m2", "zone"); err == nil {
		t.Error("got no error for an unknown machine, want one")
	}
}
