//go:build !race

package console_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/admin/console"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
)

func TestEveryKindOfChangeHasAnAction(t *testing.T) {
	var kinds []string
	for _, a := range new(world).actions() {
		kinds = append(kinds, a.kind)
	}
	if slices.Sort(kinds); !slices.Equal(kinds, console.ChangeKinds()) {
		t.Errorf("the actions are %v, want %v", kinds, console.ChangeKinds())
	}
}

func TestBrowserOnThreeNodes(t *testing.T) {
	chromium(t)
	t.Parallel()
	w := startWorld(t, 3, false, withBackup(t, nil))
	b := w.openBrowser()
	b.open("/")
	b.want("1. Create a topic", "kraftgo topic create orders --partitions 6 -b "+w.nodes[0].Client())
	b.tour()
	b.open("/")
	b.follow("#check button", "Measure")
	b.want("with measurements of 3 nodes")

	b.open("/topics")
	b.want("orders")
	b.do(chromedp.KeyEvent("\t")) // only the focus of a keyboard holds updates
	b.eval(`document.querySelector(".scroll").focus()`)
	w.createTopic("lonely", 3, 1)
	b.want("Updates are paused")
	b.eval(`document.dispatchEvent(new KeyboardEvent("keydown", {key: "Escape"}))`)
	b.want("lonely")
	w.produce(&kgo.Record{Topic: "lonely", Value: []byte("alive")}, &kgo.Record{Topic: "lonely", Partition: 1, Value: []byte("alive")}, &kgo.Record{Topic: "lonely", Partition: 2, Value: []byte("alive")})
	w.nodes[2].Stop()
	for path, texts := range map[string][]string{
		"/": {"1 down", "broker 3", "Records written per second"}, "/topics": {"1 without leader", "at least 2", "orders"}, "/topics/lonely": {"no leader", "retention.ms"},
		"/topics/lonely/records": {"alive", "The records of 1 partition are missing"}, "/groups": {hostileMember}, "/brokers": {"down", "controller"},
	} {
		b.open(path)
		b.want(texts...)
	}
}

func TestBrowserOnASecureCluster(t *testing.T) {
	chromium(t)
	t.Parallel()
	w := startWorld(t, 3, true, withBackup(t, nil))
	b := w.openBrowser()
	b.open("/groups")
	b.submit("form", values("user", "admin", "password", "wrong"))
	b.want("The cluster refuses these credentials")
	b.submit("form", values("password", w.password))
	b.want("There are no groups")
	if cookies := b.eval("document.cookie"); cookies != "" {
		t.Errorf("scripts can read the cookies %q", cookies)
	}
	base := sessionBase.FindString(b.eval("location.pathname"))
	for _, link := range []string{"/topics?internal=1", "/s/" + strings.Repeat("A", 26) + "/brokers"} { // a bookmark, and a colleague's link
		b.eval("setTimeout(() => location.assign(%s))", link)
		b.awaitURL(base + sessionBase.ReplaceAllString(link, ""))
	}
	b.tour()
	w.addUser(hostileUser, "read topic orders")
	b.open("/security")
	b.submit("#can form", values("who", hostileUser, "what", "read", "name", "orders"))
	b.want("Yes: ", "may read topic orders")
	b.submit("#can form", values("what", "write"))
	b.want("no\n")
	b.follow("button", "Log out")
	b.submit("form", values("user", hostileUser, "password", userPassword))
	b.want(hostileUser, "Overview")
	w.check(access.DeletePassword(w.ctx, w.cluster, hostileUser, "SCRAM-SHA-256"))
	b.awaitURL("/login")
	b.want("Your session has ended")
}

// CONSOLE_BOOTSTRAP is the address of an empty cluster with the brokers 1 to 3, such as Apache Kafka's. Its
// internal topics must have two replicas, and a fifth of its disks must be usable.
func TestBrowserOnAnotherCluster(t *testing.T) {
	w := anotherCluster(t)
	var tokens chan string
	w.url, tokens = w.serveOwn(console.Options{})
	b := w.openBrowser()
	b.open("/?token=" + <-tokens)
	b.tour()
}

func anotherCluster(t *testing.T) *world {
	address := os.Getenv("CONSOLE_BOOTSTRAP")
	if address == "" {
		t.Skip("needs CONSOLE_BOOTSTRAP")
	}
	return (&world{T: t, ctx: t.Context(), options: []kgo.Opt{kgo.SeedBrokers(strings.Split(address, ",")...)}}).connect()
}

// CONSOLE_REGISTRY is the URL of a registry with Confluent's API, such as Apicurio's /apis/ccompat/v6.
func TestBrowserWithAnotherRegistry(t *testing.T) {
	address := os.Getenv("CONSOLE_REGISTRY")
	if address == "" {
		t.Skip("needs CONSOLE_REGISTRY")
	}
	w := anotherCluster(t)
	var tokens chan string
	w.url, tokens = w.serveOwn(console.Options{Registry: &schemas.Options{URLs: []string{address}}})
	topic := "cities-" + strings.ToLower(rand.Text()[:6])
	w.createTopic(topic, 1, 1)
	b := w.openBrowser()
	b.open("/?token=" + <-tokens)
	apply := func(link string, form url.Values, review, done string) {
		t.Helper()
		b.follow("a", link)
		b.submit("#change form", form)
		b.want(review)
		b.submit("#change form", values())
		b.want(done)
	}
	for i, schema := range []string{orderSchema(cityField), orderSchema(cityField, noteField)} {
		b.open("/topics/" + topic)
		apply("Register a schema", values("schema", schema), []string{"has no version", "follows version 1"}[i], fmt.Sprint("Version\n", i+1))
	}
	b.follow(".tabs a", "Compare")
	b.want(`"name": "note"`)
	b.open("/schemas")
	b.want(topic + "-value\tAvro\t2")
	b.open("/topics/" + topic + "/records")
	apply("Write a record", values("value", `{"city":"Oslo"}`), "encoded with version 2", "at offset 0")
	apply("Edit and send again", values("value", `{"city":"Rome","note":""}`), `city changes from "Oslo" to "Rome"`, "at offset 1")
	b.open("/topics/" + topic + "/records?where=city%3DRome")
	if b.want("Searched 2 of 2", "Rome"); b.rows() != 1 {
		t.Errorf("the filter finds %d records, want 1", b.rows())
	}
	b.follow("a", "Export")
	b.want("--registry " + address)
}

// tour visits all pages, and makes all changes.
func (b *browser) tour() {
	b.fill()
	b.open("/")
	b.want("Health", "Records written per second", "Largest lag", "Setup check")
	b.follow("nav a", "Topics")
	b.want("orders", "single", "121")
	b.do(chromedp.KeyEvent("/"), chromedp.KeyEvent("\bord")) // chromedp types the slash although the script prevents that
	wait.Until(b.T, "the filter leaves one row", func() bool { return b.rows() == 1 && strings.Contains(b.eval("location.search"), "topics.filter=ord") })
	b.follow("td a", "orders")
	b.want(hostileGroup, "retention.ms", "in sync")
	b.follow("#groups td a", hostileGroup)
	b.want(hostileGroup, "Lag in records, since your first visit\n34")
	b.browseRecords()
	b.join("modern", "orders", kgo.ServerSideBalancer())
	b.open("/groups")
	b.want("modern\tconsumer\tStable", hostileGroup+"\tclassic\tEmpty\torders\t0\t34")
	b.follow("td a", "modern")
	b.want("client"+hostile, "orders: 0, 1, 2")
	b.follow("nav a", "Brokers")
	b.want("controller", "No partition is being reassigned", "% of ")
	b.follow("nav a", "Mirrors")
	if len(b.nodes) > 0 {
		b.want("There are no mirrors", "kraftgo mirror create old --from")
	} else if _, err := mirrors.List(b.ctx, b.cluster); errors.Is(err, mirrors.ErrNoMirrors) {
		b.want("Mirrors need kraftgo")
	}
	b.follow("nav a", "Backup")
	if len(b.nodes) > 0 {
		b.want("Newest consistent restore point", b.bucket, "There are no marks")
	} else if _, _, err := backups.Topics(b.ctx, b.cluster, ""); errors.Is(err, backups.ErrNoBackups) {
		b.want("A backup needs kraftgo")
	}
	b.run(func(a action) {
		b.open(a.page)
		if a.kind == "delete-mirror" {
			b.want("rescued\tfailed-over", hostileUser, "the failover has aborted that of producer")
		}
		b.follow(fmt.Sprintf(`a[href$="/change/%[1]s"], a[href*="/change/%[1]s?"]`, a.kind), a.row)
		if a.form != nil {
			b.submit("#change form", a.form)
		}
		if !a.hasNoCommand {
			b.want("The same in a terminal", "kraftgo ")
		}
		if b.eval("document.activeElement.tagName") == "BUTTON" {
			b.Errorf("the button of %s has the focus", a.kind)
		}
		if a.kind == "produce" {
			b.follow("#change a", "Edit")
			b.submit("#change form", values())
		}
		if a.confirm != "" {
			b.submit("#change form", values("confirm", "something else"))
			if b.want("That is not the name", a.confirm); a.isDone() {
				b.Fatalf("%s was done without its confirmation", a.kind)
			}
			b.submit("#change form", values("confirm", a.confirm))
		} else {
			b.submit("#change form", values())
		}
		result := "kraftgo "
		if strings.HasSuffix(a.kind, "-connector") { // no command does the same
			result = "Kafka Connect"
		}
		if b.want(); !strings.Contains(b.eval(`document.querySelector("#result")?.innerText`), result) {
			b.Fatalf("after %s, the page shows no result:\n%s", a.kind, b.eval("document.body.innerText"))
		}
	})
	// This comes last, since the registry's topic changes what the action balance finds to do.
	b.browseSchemas()
}

func (b *browser) browseRecords() {
	b.open("/topics/orders/records")
	b.want("key"+hostile, "value"+hostile, "key119")
	b.follow(".pages a", "Older")
	b.follow(".pages a", "Older")
	if b.want("key0"); b.rows() != 21 {
		b.Errorf("the third page has %d records, want 21", b.rows())
	}
	b.submit("#query form", values("header", "other=x"))
	b.want("No record matches", "Searched 121 of 121 records")
	b.submit("#query form", values("header", "", "value", `/"n":11\d/`, "from", "start"))
	if b.want("key110", "key119"); b.rows() != 10 {
		b.Errorf("the search finds %d records, want 10", b.rows())
	}
	b.eval(`[...document.querySelectorAll("td")].find(e => e.innerText == "key112").click()`)
	b.want("{ 1 field }", `"n": 112`)
	b.follow(".opened .tree a", "112")
	if b.want("key112", "Searched 121 of 121 records"); b.rows() != 1 {
		b.Errorf("the filter of a field leaves %d records, want 1", b.rows())
	}
	b.open("/topics/orders/records?partition=0&from=40")
	b.want("key" + hostile)
	b.eval(`document.querySelector("td a").click()`)
	b.want("name"+hostile, "header"+hostile)
	b.open("/topics/orders/record?partition=0&offset=40")
	b.want("key"+hostile, "value"+hostile, "name"+hostile, "header"+hostile)
	b.open("/topics/orders/records")
	b.follow("a", "Export")
	b.want("gets the records at 121 offsets")
	b.stopSearch()
	b.open("/topics/orders/records?partition=1")
	b.follow("a", "Live tail")
	b.produce(&kgo.Record{Topic: "orders", Partition: 1, Value: []byte("late" + hostile)})
	b.want("late" + hostile)
}

func (b *browser) browseSchemas() {
	b.follow("nav a", "Schemas")
	if _, err := b.registry().Names(b.ctx, false); errors.Is(err, subjects.ErrNoRegistry) {
		b.want("has no schema registry of its own")
		return
	}
	b.fillSchemas()
	b.open("/schemas")
	b.follow("td a", hostileSubject)
	b.want(hostileSubject, `"name": "cents"`)
	b.follow("#referrers td:nth-child(2) a", "orders-value")
	b.want("the latest", "onerror=alert(1)", "hasCity")
	b.follow(".tabs a", "Compare")
	b.submit("#query form", values("old", "2", "new", "1"))
	b.want("-reference Money=" + hostileSubject)
	b.follow(".tabs a", "Check")
	b.submit("#check form", values())
	b.want("has this schema already, as version 2")
	b.submit("#check form", values("schema", orderSchema(`{"name":"zip","type":"int"}`)))
	b.want("does not allow this schema", "zip")
}

// stopSearch stops a search that would take about a minute.
func (b *browser) stopSearch() {
	b.createTopic("words", 1, 1)
	var records []*kgo.Record
	for range 1000 {
		records = append(records, &kgo.Record{Topic: "words", Value: bytes.Repeat([]byte("a"), 4_000)})
	}
	b.check(b.client(kgo.ProducerBatchMaxBytes(30_000)).ProduceSync(b.ctx, records...).FirstErr())
	b.open(withQuery("/topics/words/records", "value", `/\pL{250}\d/`))
	b.want("No match so far", "of 1,000 records", "Stop")
	b.eval(`document.querySelector("[data-stop]").click()`)
	b.want("stopped", "Find more")
	_, err := b.admin.DeleteTopic(b.ctx, "words")
	b.check(err)
}

// buildCommand returns a directory with the binary kraftgo.
func buildCommand(t *testing.T) string {
	dir := t.TempDir()
	if built := os.Getenv("E2E_BINARY"); built != "" {
		if err := os.Symlink(built, filepath.Join(dir, "kraftgo")); err != nil {
			t.Fatal(err)
		}
	} else if out, err := exec.Command("go", "build", "-o", dir, "../../../cmd/kraftgo").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// The commands that the console shows have the effect of its buttons, and need no more rights.
func TestShownCommandsDoTheSame(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	dir := buildCommand(t)
	w := startWorld(t, 3, true, withBackup(t, nil))
	w.addUser(leastUser)
	properties, err := os.ReadFile(filepath.Join(w.nodes[0].Dir(), datadir.AdminPropertiesName))
	w.check(err)
	login := strings.NewReplacer(`"admin"`, `"`+leastUser+`"`, w.password, userPassword, "SHA-512", "SHA-256").Replace(string(properties))
	w.check(os.WriteFile(filepath.Join(dir, "client.properties"), []byte(login), 0o600))
	w.fill()
	u := w.logIn("admin", w.password)
	w.run(func(a action) {
		link := u.linkOf(a)
		if a.hasNoCommand {
			u.do("/apply", applyForm(u.review(link, a), a.confirm))
			return
		}
		var commands []string
		w.eventually(a.kind+" shows a command", func() error {
			r := u.review(link, a)
			if commands = r.find(`(?s)<pre>(.*?)</pre>`); len(commands) != 1 {
				return fmt.Errorf("the review is: %s", r.text())
			}
			return nil
		})
		w.grantFor(a, link)
		w.check(os.WriteFile(filepath.Join(dir, "FILE"), []byte(a.form.Get("schema")), 0o600))
		shell := exec.CommandContext(w.ctx, "bash", "-c", commands[0])
		shell.Dir, shell.Stdin, shell.Env = dir, strings.NewReader(a.form.Get("password")), []string{"PATH=" + dir, "HOME=" + dir}
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", commands[0], err, out)
		}
	})
}

// No change works for a user without the right, from another origin, or in a read-only console. Each works
// with the rights that the console names for it.
func TestChangesNeedTheRightAndTheOrigin(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	w := startWorld(t, 3, true, withBackup(t, nil))
	w.fill()
	w.addUser("nobody")
	w.addUser("viewer", "describe,describe-configs cluster", "describe,describe-configs topic *", "describe group *", "describe transactional-id *")
	admin, nobody, viewer := w.logIn("admin", w.password), w.logIn("nobody", userPassword), w.logIn("viewer", userPassword)
	w.addUser(leastUser)
	least := w.logIn(leastUser, userPassword)
	address, tokens := w.serveOwn(console.Options{IsReadOnly: true})
	reader := w.newUser(address)
	reader.do("/?token="+<-tokens, nil)
	w.run(func(a action) {
		link := admin.linkOf(a)
		if r := reader.do(a.page, nil); r.status != http.StatusOK || strings.Contains(r.body, `"/change/`) {
			t.Errorf("%s of a read-only console has status %d, or links to changes", a.page, r.status)
		}
		var plan response
		wait.Until(t, a.kind+" has a plan", func() bool { plan = admin.review(link, a); return applyForm(plan, "") != nil })
		for _, r := range []response{reader.do(link, nil), reader.do(link, values()), reader.do("/apply", applyForm(plan, a.confirm))} {
			if r.status != http.StatusForbidden {
				t.Errorf("%s in a read-only console has status %d, want 403", a.kind, r.status)
			}
		}
		for name, u := range map[string]*user{"nobody": nobody, "viewer": viewer} {
			if r := u.do("/apply", applyForm(plan, a.confirm)); r.status != http.StatusGone {
				t.Errorf("%s with the plan of another user has status %d, want 410", a.kind, r.status)
			}
			if form := applyForm(u.review(link, a), a.confirm); form != nil {
				if r := u.do("/apply", form); r.status != http.StatusUnprocessableEntity {
					t.Errorf("%s as %s has status %d, want 422: %s", a.kind, name, r.status, r.text())
				}
			}
		}
		for name, value := range map[string]string{"Origin": "https://evil.example", "Sec-Fetch-Site": "same-site"} {
			admin.headers = map[string]string{name: value}
			if r := admin.do("/apply", applyForm(plan, a.confirm)); r.status != http.StatusForbidden {
				t.Errorf("%s with %s: %s has status %d, want 403", a.kind, name, value, r.status)
			}
		}
		if admin.headers = nil; a.isDone() {
			t.Fatalf("%s was done without the right", a.kind)
		}
		w.grantFor(a, link)
		w.eventually(a.kind+" has a plan with the least rights", func() error {
			if plan = least.review(link, a); applyForm(plan, "") == nil {
				return errors.New(plan.text())
			}
			return nil
		})
		if r := least.do("/apply", applyForm(plan, a.confirm)); r.status != http.StatusOK {
			t.Fatalf("%s with the least rights has status %d: %s", a.kind, r.status, r.text())
		}
		if r := least.do("/apply", applyForm(plan, a.confirm)); r.status != http.StatusGone {
			t.Errorf("%s has status %d when its plan is sent again, want 410", a.kind, r.status)
		}
	})
}
