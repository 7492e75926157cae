package features

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func (s *mirrorSite) registry() *subjects.Client { return subjects.Through(s.client).Client() }

func (s *mirrorSite) register(subject, name string, references ...subjects.Reference) subjects.Version {
	s.Helper()
	fields := ""
	for _, r := range references {
		fields = fmt.Sprintf(`{"name":"x","type":%q}`, r.Name)
	}
	v, err := s.registry().Register(s.ctx, subject, subjects.Schema{
		Text: fmt.Sprintf(`{"type":"record","name":"R%d","doc":%q,"fields":[%s]}`, len(references), name, fields), References: references, RuleSet: []byte(`{"domainRules":[{"name":"r"}]}`),
	}, false)
	s.check(err)
	return v
}

// schemas returns all that the registry has as text.
func (s *mirrorSite) schemas() string {
	var all, configs any
	s.check(s.registry().Do(s.ctx, http.MethodGet, "/schemas?deleted=true", nil, &all))
	s.check(s.registry().Do(s.ctx, http.MethodGet, "/kraftgo/subjects", nil, &configs))
	global, err := s.registry().Config(s.ctx, "")
	s.check(err)
	return fmt.Sprint(all, configs, global.Level())
}

// foreignRegistry returns the URL of a registry that has only Confluent's paths. If intercept returns true, it has answered.
func (s *mirrorSite) foreignRegistry(intercept func(http.ResponseWriter, *http.Request) bool) string {
	target, _ := url.Parse(s.nodes[0].Registry())
	transport := &http.Transport{}
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: transport}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/kraftgo/settings":
			http.NotFound(w, r)
		case r.Method != http.MethodGet || strings.HasPrefix(r.URL.Path, "/kraftgo"):
			s.Errorf("the source gets %s %s", r.Method, r.URL)
		case intercept == nil || !intercept(w, r):
			proxy.ServeHTTP(w, r)
		}
	}))
	s.Cleanup(func() { server.Close(); transport.CloseIdleConnections() })
	return server.URL
}

func TestSchemasAreCarriedWithTheirIDs(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 1, "schema.validation.value=id")
	source.register("z/lib", "library")
	source.register("a-value", "user", subjects.Reference{Name: "R0", Subject: "z/lib", Version: 1})
	source.register("orders-value", "first")
	source.register("orders-value", "second")
	source.check(source.registry().DeleteVersion(source.ctx, "orders-value", 1, false))
	source.check(source.registry().SetLevel(source.ctx, "orders-value", "FULL"))
	source.check(source.registry().SetLevel(source.ctx, "", "NONE"))
	source.check(source.registry().SetMode(source.ctx, "z/lib", "READONLY", false))
	source.check(source.registry().SetMode(source.ctx, "a-value", "READONLY", false))
	if plan := target.mirror(source, mirrors.Options{Registry: source.foreignRegistry(nil)}); plan.Schemas == nil || plan.Schemas.Versions != 4 {
		t.Errorf("the plan has the schemas %+v, want 4 versions", plan.Schemas)
	}
	target.awaitText(source.schemas(), target.schemas)
	_, err := target.registry().Register(target.ctx, "own", subjects.Schema{Text: `"int"`}, false)
	target.wantError(err, `the mirror "old" copies a registry`)
	target.register("orders-value", "second") // a producer finds the schemas that exist

	// The cut-over does not wait for the next pass.
	last := source.register("orders-value", "third")
	source.check(source.registry().SetLevel(source.ctx, "orders-value", ""))
	source.check(source.registry().SetMode(source.ctx, "a-value", "", false))
	_, err = source.registry().Register(source.ctx, "maps", subjects.Schema{Type: "PROTOBUF", Text: "message A { map<int32, bool> m = 1; message N {} }"}, false)
	source.check(err)
	if target.cutOver(); target.schemas() != source.schemas() {
		t.Errorf("after the cut-over the registry has\n%s\nand the source\n%s", target.schemas(), source.schemas())
	}
	if own := target.register("orders-value", "own"); own.ID < last.ID+1_000_000 || own.Number != 4 {
		t.Errorf("a new schema has version %d and id %d; want 4, and an id far above %d", own.Number, own.ID, last.ID)
	}
	_, err = target.tryWrite("orders", writer{}, "k=plain text")
	target.wantError(err, "INVALID_RECORD")
}

func TestSettingsOfSubjectsAreCopiedOrNamed(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 1)
	source.register("s", "first")
	target.mirror(source, mirrors.Options{Registry: source.foreignRegistry(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/config/s" {
			fmt.Fprint(w, `{"compatibilityLevel":"FULL","compatibilityPolicy":"LENIENT"}`)
		}
		return r.URL.Path == "/config/s"
	})})
	target.awaitTopic("orders")
	if warnings := fmt.Sprint(target.cutOver().Warnings); !strings.Contains(warnings, "LENIENT") {
		t.Errorf("the cut-over warns of %s, want the policy", warnings)
	}
	source.check(source.registry().SetLevel(source.ctx, "planned", "FORWARD"))
	source.check(source.registry().SetMode(source.ctx, "planned", "READONLY", false))
	for range 2 {
		_, err := target.registry().Copy(target.ctx, source.registry(), subjects.CopyOptions{})
		target.check(err)
	}
	config, err := target.registry().Config(target.ctx, "planned")
	target.check(err)
	if mode, err := target.registry().OwnMode(target.ctx, "planned"); mode != "READONLY" || config.Level() != "FORWARD" {
		t.Errorf("a subject without versions has the mode %q (%v) and the level %q, want those of the source", mode, err, config.Level())
	}
}

func TestValidationIsNotCarriedWithoutSchemas(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 1, "confluent.value.schema.validation=true")
	if plan := target.mirror(source, mirrors.Options{}); !strings.Contains(fmt.Sprint(plan.NotCarried), "only with --registry") {
		t.Errorf("the plan leaves out %v, want the validation", plan.NotCarried)
	}
	target.awaitTopic("orders")
	target.cutOver()
	target.write("orders", "k=plain text")
}

func TestSchemasThatDifferStopTheCutOver(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	source.create("orders", 1)
	source.register("s", "first")
	var answer atomic.Pointer[string] // to all requests for lists of subjects and contexts
	options := mirrors.Options{Servers: source.servers(), Registry: source.foreignRegistry(func(w http.ResponseWriter, r *http.Request) bool {
		text := answer.Load()
		if text == nil || r.URL.Path != "/subjects" {
			return false
		}
		fmt.Fprint(w, *text)
		return true
	})}
	used := newMirrorSite(t, 1, nil)
	used.register("own", "own")
	_, err := mirrors.Create(used.ctx, used.Client, mirrorName, options, nil, false)
	used.wantError(err, "The id 1 of version 1 of subject 's' belongs to another schema here")

	target.mirror(source, options)
	copied := source.schemas()
	target.awaitText(copied, target.schemas)
	answer.Store(new(`[]`))
	target.wantRefusal("lists no subject to this login")
	answer.Store(new(`[":.other:s"]`))
	target.awaitText(`has the context ".other"`, target.status)
	if answer.Store(nil); target.schemas() != copied {
		t.Errorf("after an empty list the registry has %s, want %s", target.schemas(), copied)
	}

	target.pause()
	deleteForGood := func(s *mirrorSite) {
		for _, isPermanent := range []bool{false, true} {
			_, err := s.registry().DeleteSubject(s.ctx, "s", isPermanent)
			s.check(err)
		}
	}
	deleteForGood(source)
	source.register("s", "anew")
	source.register("s", "anew, second")
	target.resume()
	target.wantRefusal(`version 1 of subject "s" has the id 2 at the source, and 1 here`)
	deleteForGood(target)
	if target.cutOver(); target.schemas() != source.schemas() {
		t.Errorf("after the cut-over the registry has\n%s\nand the source\n%s", target.schemas(), source.schemas())
	}
}

func TestTheCutOverComparesOlderVersionsToo(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 1)
	source.register("s", "first")
	source.register("s", "second")
	source.register("other", "second") // keeps the id
	target.mirror(source, mirrors.Options{Registry: source.foreignRegistry(nil)})
	target.awaitText(source.schemas(), target.schemas)
	target.awaitTopic("orders")
	target.pause()
	for _, isPermanent := range []bool{false, true} {
		_, err := source.registry().DeleteSubject(source.ctx, "s", isPermanent)
		source.check(err)
	}
	source.register("s", "anew")
	source.register("s", "second")
	target.resume()
	target.wantRefusal(`version 1 of subject "s" has the id 3 at the source, and 1 here`)
}

func TestASubjectThatCannotBeReachedIsNotLeftOut(t *testing.T) {
	source, target := newSites(t)
	source.register("common/money.proto", "first")
	// A proxy that decodes the slash in a path leads to a path that the registry does not have.
	from, err := subjects.New(subjects.Options{URLs: []string{source.foreignRegistry(func(_ http.ResponseWriter, r *http.Request) bool {
		r.URL.RawPath = ""
		return false
	})}})
	source.check(err)
	defer from.Close()
	_, err = target.registry().Copy(target.ctx, from, subjects.CopyOptions{})
	target.wantError(err, `subject "common/money.proto"`)
}

func TestAFailoverSkipsTheIDsThatTheSourceMayHaveGiven(t *testing.T) {
	source, target := newSites(t)
	source.create("orders", 1)
	source.register("s", "first")
	target.mirror(source, mirrors.Options{Registry: source.foreignRegistry(nil)})
	target.awaitText(source.schemas(), target.schemas)
	target.awaitTopic("orders")
	target.pause()
	lost := source.register("lost", "not copied")
	result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{})
	if target.check(err); !strings.Contains(fmt.Sprint(result.Warnings), "kraftgo schema import") {
		t.Errorf("the failover warns of %q, want the schemas", result.Warnings)
	}
	if own := target.register("own", "own"); own.ID < 1_000_000 {
		t.Errorf("a new schema has the id %d, and the source has given %d", own.ID, lost.ID)
	}
	report, err := target.registry().Copy(target.ctx, source.registry(), subjects.CopyOptions{})
	if err != nil || report.Added != 1 || fmt.Sprint(report.OnlyHere) != "[own]" {
		t.Errorf("a later import: %+v, %v; want the one schema that was lost", report, err)
	}
}

func TestTheLoginForARegistryGoesToNoOther(t *testing.T) {
	source := newMirrorSite(t, 1, nil)
	target := newMirrorSite(t, 1, nil, func(c *cluster.Config) { c.Secret = []byte("a secret that is long enough for a cluster") })
	source.register("s", "first")
	options, login := mirrors.Options{Servers: source.servers()}, map[string]string{}
	address := source.foreignRegistry(func(w http.ResponseWriter, r *http.Request) bool {
		user, password, _ := r.BasicAuth()
		if user+":"+password != "me:word" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		return user+":"+password != "me:word"
	})
	options.Registry = address
	_, err := mirrors.Create(target.ctx, target.Client, mirrorName, options, nil, false)
	target.wantError(err, "401 Unauthorized: check the login")
	options.Registry, err = clientlogin.PortableRegistry(login, strings.Replace(address, "//", "//me:word@", 1), nil)
	target.check(err)
	_, err = mirrors.Create(target.ctx, target.Client, mirrorName, options, login, false)
	target.check(err)
	if target.awaitText(source.schemas(), target.schemas); strings.Contains(target.status(), "word") {
		t.Errorf("the status has the password: %s", target.status())
	}
	options.Registry = source.foreignRegistry(func(http.ResponseWriter, *http.Request) bool { t.Error("another registry is called"); return true })
	target.wantError(mirrors.Alter(target.ctx, target.Client, mirrorName, options, nil), "not sent to another registry")
}
