package console

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// page is what the template "page" shows. The fields that are exported here and below are for the templates.
type page struct {
	Section string // of the navigation
	Title   string
	Tabs    []link
	Actions []link
	Parts   []*part

	// show sets these.
	Cluster     string // its name; "": it has none
	Color       string
	Siblings    []link
	HasConnect  bool
	User        string
	Base        string
	HasCookie   bool
	OffersLogin bool
	IsReadOnly  bool
	Result      *change // that was just made
}

// part is a piece of a page that loads and fails by itself.
type part struct {
	ID, Title string
	Actions   []link
	Filter    string // what the filter of its table is for; "": it has none
	IsStatic  bool   // the script does not load it again
	IsBare    bool   // it has no frame
	load      func(context.Context) (*content, error)

	// show sets these.
	Content *content // nil: it is loading
	Query   *tableQuery
}

// content is the body of a part. The template shows the fields that are set, in this order.
type content struct {
	Error     string
	IsMissing bool     // another part shows the error
	Notes     []string // what is missing, and why
	Good      string
	Text      string
	Facts     []fact
	Problems  []operate.Problem
	Charts    []chart
	Bars      []barChart
	Table     *table
	Records   *recordList
	Opened    *openedRecord
	Data      *dataView
	Code      []codeView
	Traces    []trace
	Steps     []step
	Command   string
	Form      *form
}

type fact struct {
	Label, Value, Hint, Tone, URL string
	IsTime                        bool // as for a cell
}

// step is advice for a newcomer.
type step struct {
	Title, Text, Command string
	Link                 link
}

type link struct {
	Text, URL string
	Style     string // "", "primary", "danger" or "current"
}

type form struct {
	Action, Button, Error string
	Edit, Cancel          string // URLs
	IsQuery, IsDangerous  bool   // a query uses GET
	Fields                []field
}

type field struct {
	Name, Label, Hint, Value, Example string
	Kind                              string // "" for text, or hidden, password, number, time (it may have one), checkbox, textarea, document (a large textarea)
	Options                           []string
	Choices                           []choice // in place of Options, if their values are not their texts
	Complete                          string   // for the attribute autocomplete
}

type choice struct{ Value, Text string }

func fixed(c *content) func(context.Context) (*content, error) {
	return func(context.Context) (*content, error) { return c, nil }
}

// withParams returns a path with the parameters whose values are not empty.
func withParams(path string, namesAndValues ...string) string {
	return changeParams(&url.URL{Path: path}, namesAndValues...)
}

// changeParams returns a URL with some parameters replaced, or removed if their values are empty.
func changeParams(u *url.URL, namesAndValues ...string) string {
	query := u.Query()
	query.Del("done")
	for pair := range slices.Chunk(namesAndValues, 2) {
		if query.Del(pair[0]); pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return (&url.URL{Path: u.Path, RawQuery: query.Encode()}).RequestURI()
}

var templatesByRoot sync.Map // a console has at most one root besides ""

// rootTemplates are for requests without a base, and for pages without a session.
func rootTemplates(root string) *template.Template {
	templates, ok := templatesByRoot.Load(root)
	if !ok {
		templates, _ = templatesByRoot.LoadOrStore(root, parseTemplates(root, root))
	}
	return templates.(*template.Template)
}

// assetVersion is in the URLs of the static files, and changes with their content.
var assetVersion = sync.OnceValue(func() string {
	version := sha256.New()
	for _, name := range []string{"console.css", "console.js", "icon.svg"} {
		text, _ := web.ReadFile("web/" + name) // it is embedded
		version.Write(text)
	}
	return hex.EncodeToString(version.Sum(nil)[:6])
})

// parseTemplates returns templates whose function "at" puts a base before a path.
func parseTemplates(root, base string) *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"line": escape.Line, "prose": splitCommands, "problemURL": problemURL, "problemText": problemText, "sections": func() []section { return sections },
		"asset": func(name string) string { return root + "/static/" + name + "?v=" + assetVersion() },
		"at": func(path string) string {
			if path == "" {
				return ""
			}
			return base + path
		},
	}).ParseFS(web, "web/*.html"))
}

type section struct{ Name, URL, Icon string }

var sections = []section{
	{"Overview", "/", "M3 12h4l3-7 4 14 3-7h4"},
	{"Topics", "/topics", "M4 6h16M4 12h16M4 18h10"},
	{"Schemas", "/schemas", "M9 4H8a2 2 0 0 0-2 2v4l-2.5 2L6 14v4a2 2 0 0 0 2 2h1M15 4h1a2 2 0 0 1 2 2v4l2.5 2-2.5 2v4a2 2 0 0 1-2 2h-1"},
	{"Groups", "/groups", "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7M2.5 20a6.5 6.5 0 0 1 13 0M16 4.5a3.5 3.5 0 0 1 0 6M18 14.5a6.5 6.5 0 0 1 3.5 5.5"},
	{"Clients", "/clients", "M4 5h16v11H4zM9 20h6M12 16v4"},
	{"Brokers", "/brokers", "M4 4h16v6H4zM4 14h16v6H4zM7.5 7h.01M7.5 17h.01"},
	{"Security", "/security", "M12 3l8 3v6c0 4.5-3.5 7.5-8 9-4.5-1.5-8-4.5-8-9V6z"},
	{"Transactions", "/transactions", "M4 8h15l-4-4M20 16H5l4 4"},
	{"Connect", connectURL, "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4"},
	{"Mirrors", "/mirrors", "M9 9h11v11H9zM15 5.5V4H4v11h1.5"},
	{"Backup", backupURL, "M3 4h18v5H3zM5 9v11h14V9M10 13h4"},
}

func (v *visit) render(name string, data any) {
	templates := rootTemplates(rootOf(v.r))
	if baseOf(v.r) != "" {
		templates = v.templates()
	}
	if err := templates.ExecuteTemplate(v.w, name, data); err != nil {
		v.console.opts.Log.Debug("could not write a page of the console", "error", err)
	}
}

// alonePage is what the template "alone" shows.
type alonePage struct {
	Title   string
	Content *content
	Link    *link  // with a whole URL; nil: none
	Base    string // of the request, which has no session
	Cluster string // as in page; they may be empty
	Color   string
	Resume  string // the path to which the script leads a browser that has a session below another base; "": none
}

// showAlone writes a page without navigation, for a browser that has no session.
func showAlone(w http.ResponseWriter, status int, p alonePage) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	rooted, _ := w.(rootedWriter)
	_ = rootTemplates(rooted.root).ExecuteTemplate(w, "alone", p) // fails if the browser is gone
}

func refuse(w http.ResponseWriter, status int, title, text string) {
	showAlone(w, status, alonePage{Title: title, Content: &content{Text: text}})
}

// firstPaint is how long a page waits for its parts before it is sent without the slow ones.
const firstPaint = 300 * time.Millisecond

// refreshHeader marks a request of the script for the parts that change.
const refreshHeader = "Console-Refresh"

func (v *visit) show(p *page) { v.showWithStatus(http.StatusOK, p) }

func (v *visit) showWithStatus(status int, p *page) {
	c := v.console
	p.User, p.HasCookie, p.OffersLogin, p.IsReadOnly = v.user, v.id != "", c.offersLogin(), c.opts.IsReadOnly
	p.Cluster, p.Color, p.Siblings, p.HasConnect = c.opts.Name, c.opts.Color, c.siblingLinks(), c.opts.Connect != nil
	p.Base = baseOf(v.r)
	p.Result, _ = v.results.get(v.param("done"), false)
	p.Actions = v.allowed(p.Actions)
	if v.r.Header.Get(refreshHeader) != "" {
		p.Parts = slices.DeleteFunc(p.Parts, func(x *part) bool { return x.IsStatic })
	}
	type loaded struct {
		part    *part
		content *content
	}
	done := make(chan loaded, len(p.Parts))
	for _, x := range p.Parts {
		x.Actions, x.Query = v.allowed(x.Actions), readTableQuery(v.r.URL, x.ID)
		go func() { done <- loaded{x, v.loadPart(x)} }()
	}
	left := len(p.Parts)
	for late := time.After(firstPaint); left > 0 && late != nil; {
		select {
		case l := <-done:
			l.part.Content = l.content
			left--
		case <-late:
			late = nil
		}
	}
	shown := map[string]bool{}
	withoutRepetition := func(c *content) *content {
		if c == nil || c.Error == "" {
			return c
		}
		if shown[c.Error] {
			return &content{IsMissing: true}
		}
		shown[c.Error] = true
		return c
	}
	for _, x := range p.Parts {
		x.Content = withoutRepetition(x.Content)
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(status)
	v.render("page", p)
	for ; left > 0; left-- {
		_ = http.NewResponseController(v.w).Flush() // after an error, the parts end with the request
		l := <-done
		l.part.Content = withoutRepetition(l.content)
		v.render("late", l.part)
	}
	v.render("end", nil)
}

// loadPart returns the content of a part, with its error in it.
func (v *visit) loadPart(p *part) *content {
	ctx, cancel := context.WithTimeout(v.r.Context(), partTimeout)
	defer cancel()
	c, err := func() (c *content, err error) {
		defer v.console.survive(&err)
		if c, err = p.load(ctx); err == nil && c.Table != nil {
			c.Table.arrange(ctx, p.Query)
			for _, row := range c.Table.Rows {
				row[len(row)-1].Links = v.allowed(row[len(row)-1].Links)
			}
		}
		return c, err
	}()
	if err != nil {
		return &content{Error: explain(v.withGrants(pageGrants[v.r.Pattern], nil, err))}
	}
	v.grantNames(nil).NameUserIn(c.Problems)
	return c
}

// shared returns a function that calls load once, for several parts of a page.
func shared[T any](load func(context.Context) (T, error)) func(context.Context) (T, error) {
	var mu sync.Mutex
	var result func() (T, error)
	return func(ctx context.Context) (T, error) {
		mu.Lock()
		if result == nil {
			result = sync.OnceValues(func() (T, error) { return load(ctx) })
		}
		mu.Unlock()
		return result()
	}
}
