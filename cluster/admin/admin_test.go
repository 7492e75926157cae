package admin

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Profiles are served to callers with a loopback address. A caller that has the same address as the
// listener is on this machine too, but that counts only after a login.
func TestWhoIsOnThisMachine(t *testing.T) {
	for _, c := range []struct {
		caller, listener                    string
		servedWithLogin, servedWithoutLogin bool
	}{
		{"127.0.0.1:5", "127.0.0.1", true, true},
		{"[::1]:5", "::1", true, true},
		{"10.0.0.1:5", "10.0.0.1", true, false},
		{"10.0.0.2:5", "10.0.0.1", false, false},
		{"", "10.0.0.1", false, false},
	} {
		r := httptest.NewRequest(http.MethodGet, "/debug/pprof/", nil)
		r.RemoteAddr = c.caller
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.listener)}))
		for hasLogin, want := range map[bool]bool{true: c.servedWithLogin, false: c.servedWithoutLogin} {
			w := httptest.NewRecorder()
			(&Server{hasLogin: hasLogin}).localOnly(func(http.ResponseWriter, *http.Request) {})(w, r)
			if got := w.Code == http.StatusOK; got != want {
				t.Errorf("a caller at %q reaches %s, with login: %v; served: %v, want %v", c.caller, c.listener, hasLogin, got, want)
			}
		}
		if r.Header.Set("X-Forwarded-Host", "kafka.example"); (&Server{hasLogin: true}).isLocal(r) {
			t.Errorf("a proxy at %q counts as a caller on this machine", c.caller)
		}
	}
}

func TestOnlyProbesNeedNoCertificate(t *testing.T) {
	serve := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	s := &Server{mux: http.NewServeMux()}
	s.mux.Handle("/", serve)
	s.SetConsole(serve)
	for path, want := range map[string]int{"/healthz": 200, "/readyz?scope=node": 200, "/metrics": 403, "/healthz/../metrics": 403, "/topics": 403} {
		w := httptest.NewRecorder()
		s.guard(Protection{NeedsCertificate: true}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "https://localhost"+path, nil))
		if w.Code != want {
			t.Errorf("%s without a certificate has the status %d, want %d", path, w.Code, want)
		}
	}
}
