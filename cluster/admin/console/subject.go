package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// This file has the pages of a subject: a version, the difference of two, and the check of a new one.

func diffURL(subject string, old, next int32) string {
	return withParams("/subject/diff", "name", subject, "old", itoa(old), "new", itoa(next))
}

// subjectLoader returns the subject of the URL, which has at least one version.
type subjectLoader = func(context.Context) (subjects.Subject, error)

// newSubjectPage returns a page with the title and tabs of the URL's subject.
func (v *visit) newSubjectPage(tab string) (*page, subjectLoader) {
	name := v.param("name")
	p := &page{Section: "Schemas", Title: name, Actions: []link{registerLink("New version", name)}, Tabs: []link{
		{Text: "Subject", URL: subjectURL(name)}, {Text: "Compare", URL: withParams("/subject/diff", "name", name)}, {Text: "Check", URL: withParams("/subject/check", "name", name)},
	}}
	p.Tabs[slices.IndexFunc(p.Tabs, func(l link) bool { return l.Text == tab })].Style = "current"
	return p, sharedFromRegistry(v, func(ctx context.Context, registry *subjects.Client) (subjects.Subject, error) {
		if name == "" {
			return subjects.Subject{}, errors.New("which subject? Give its name")
		}
		list, err := registry.SubjectsNamed(ctx, name)
		if err == nil && len(list[0].Versions) > 0 {
			return list[0], nil
		} else if err == nil {
			_, err = registry.Numbers(ctx, name) // says whether the subject or the right is missing
		}
		return subjects.Subject{}, cmp.Or[error](err, &subjects.Error{Code: subjects.CodeNoSubject, Message: "There is no such subject."})
	})
}

// versionParam returns the number of a version in the URL, or otherwise.
func (v *visit) versionParam(name string, otherwise int32) (int32, error) {
	if v.param(name) == "" {
		return otherwise, nil
	}
	n, err := parseNumber("version", v.param(name), 1, math.MaxInt32)
	return int32(n), err
}

func subjectPage(v *visit) {
	p, subject := v.newSubjectPage("Subject")
	version := sharedFromRegistry(v, func(ctx context.Context, registry *subjects.Client) (subjects.Version, error) {
		var latest int32
		// A user may read a version without its subject if a schema of the user refers to it.
		if s, err := subject(ctx); err == nil {
			latest = latestOf(s).Number
		} else if !lacksRight(err) || v.param("version") == "" {
			return subjects.Version{}, err
		}
		number, err := v.versionParam("version", latest)
		if err != nil {
			return subjects.Version{}, err
		}
		return registry.Version(ctx, p.Title, number)
	})
	p.Parts = []*part{
		{ID: "summary", IsBare: true, load: withRegistry(v, version, func(ctx context.Context, r *subjects.Client, shown subjects.Version) (*content, error) {
			s, _ := subject(ctx) // the part Versions shows the error
			return v.subjectSummary(ctx, r, s, shown), nil
		})},
		{ID: "schema", Title: "Schema", load: with(version, func(_ context.Context, s subjects.Version) (*content, error) {
			return &content{Code: schemaViews(s), Command: v.schemaCommand("show", []string{p.Title, itoa(s.Number)})}, nil
		})},
		{ID: "versions", Title: "Versions", load: with(subject, func(ctx context.Context, s subjects.Subject) (*content, error) {
			shown, _ := version(ctx) // the other parts show the error
			return versionsOf(s, shown.Number), nil
		})},
		{ID: "references", Title: "References", load: with(version, referencesOf)},
		{ID: "referrers", Title: "Schemas that refer to it", load: withRegistry(v, version, referrersOf)},
	}
	for _, x := range p.Parts {
		x.IsStatic = true
	}
	v.show(p)
}

// subjectSummary shows only the facts of the version if the subject has no versions.
func (v *visit) subjectSummary(ctx context.Context, registry *subjects.Client, s subjects.Subject, shown subjects.Version) *content {
	c := &content{Facts: []fact{{Label: "Version", Value: itoa(shown.Number)}, {Label: "Id", Value: itoa(shown.ID), URL: schemaURL(itoa(shown.ID))}}}
	if shown.TimeMs > 0 {
		c.Facts[1].Hint = formatTime(shown.TimeMs)[:len("2006-01-02 15:04")] + " UTC"
	}
	if len(s.Versions) == 0 {
		return c
	}
	switch latest := latestOf(s).Number; {
	case slices.ContainsFunc(s.Versions, func(o subjects.ShortVersion) bool { return o.Number == shown.Number && o.IsDeleted }):
		c.Facts[0].Hint, c.Facts[0].Tone = "deleted; its id stays readable", "warning"
	case shown.Number >= latest:
		c.Facts[0].Hint = "the latest"
	default:
		c.Facts[0].Hint = "the latest is " + itoa(latest)
	}
	level := fact{Label: "Compatibility", Value: s.Config.Level(), Hint: "set for this subject", Tone: "mono"}
	if level.Value == "" {
		config, _ := registry.Config(ctx, "") // empty after an error
		level.Value, level.Hint = cmp.Or(config.Level(), "-"), "that of the registry"
	}
	mode, _ := registry.Mode(ctx, s.Name) // not every registry has modes
	c.Facts = append(c.Facts, level, fact{Label: "Mode", Value: cmp.Or(mode, "-"), Tone: "mono"})
	if topic, ok := topicOfSubject(s.Name); ok && topic != "" {
		ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
		defer cancel()
		if m, err := v.metadata(ctx, topic); err == nil && m.Topics.Has(topic) && m.Topics[topic].Err == nil {
			c.Facts = append(c.Facts, fact{Label: "Topic", Value: topic, Hint: "its " + s.Name[len(topic)+1:] + "s", Tone: "mono", URL: topicURL(topic)})
		}
	}
	return c
}

func versionsOf(s subjects.Subject, shown int32) *content {
	t := newTable("", "#Version", "#Id", "State", "")
	latest := latestOf(s)
	for i, version := range slices.Backward(s.Versions) {
		var state cell
		if version.IsDeleted {
			state = badge("deleted", "warning")
		} else if version == latest {
			state = badge("latest", "good")
		}
		var more []link
		if version.Number != shown {
			more = append(more, link{Text: "Show", URL: versionURL(s.Name, version.Number)})
		}
		if i > 0 {
			before := s.Versions[i-1].Number
			more = append(more, link{Text: "Compare with " + itoa(before), URL: diffURL(s.Name, before, version.Number)})
		}
		t.add(versionCell(s.Name, version.Number), idCell(version.ID), state, links(more...))
	}
	return &content{Table: t}
}

func referrersOf(ctx context.Context, registry *subjects.Client, s subjects.Version) (*content, error) {
	var ids []int32
	err := registry.Do(ctx, http.MethodGet, fmt.Sprintf("/subjects/%s/versions/%d/referencedby?deleted=true", url.PathEscape(s.Subject), s.Number), nil, &ids)
	if subjects.IsNotFound(err) { // other registries do not find a deleted version
		err = nil
	}
	t := newTable("No schema refers to this version.", "#Id", "~Subject", "~#Version")
	for _, id := range ids {
		t.add(idCell(id), unknown, unknown)
	}
	t.complete = func(ctx context.Context, rows [][]cell) {
		for _, row := range rows {
			if use := findUse(ctx, registry, schemaName{id: int32(row[0].number)}); use.Number != 0 {
				row[1], row[2] = cell{Text: use.Subject, URL: versionURL(use.Subject, use.Number)}, versionCell(use.Subject, use.Number)
			}
		}
	}
	return &content{Table: t}, err
}

// comparedVersions returns the versions that the URL names: by default the latest, and the one before it.
func (v *visit) comparedVersions(s subjects.Subject) (old, next int32, err error) {
	if next, err = v.versionParam("new", latestOf(s).Number); err != nil {
		return 0, 0, err
	}
	old = next
	for _, version := range s.Live() {
		if version.Number < next {
			old = version.Number
		}
	}
	old, err = v.versionParam("old", old)
	return old, next, err
}

func diffPage(v *visit) {
	p, subject := v.newSubjectPage("Compare")
	p.Parts = []*part{
		{ID: "query", IsStatic: true, load: with(subject, func(_ context.Context, s subjects.Subject) (*content, error) {
			old, next, _ := v.comparedVersions(s) // the other part shows the error
			var numbers []string
			for _, version := range slices.Backward(s.Versions) {
				numbers = append(numbers, itoa(version.Number))
			}
			return &content{Form: &form{Action: "/subject/diff", IsQuery: true, Button: "Compare", Fields: []field{
				{Name: "name", Kind: "hidden", Value: s.Name},
				{Name: "old", Label: "From version", Options: numbers, Value: itoa(old)}, {Name: "new", Label: "To version", Options: numbers, Value: itoa(next)},
			}}}, nil
		})},
		{ID: "diff", Title: "Difference", IsStatic: true, load: withRegistry(v, subject, v.difference)},
	}
	v.show(p)
}

func (v *visit) difference(ctx context.Context, registry *subjects.Client, s subjects.Subject) (*content, error) {
	old, next, err := v.comparedVersions(s)
	if err != nil {
		return nil, err
	}
	before, err := registry.Version(ctx, s.Name, old)
	if err != nil {
		return nil, err
	}
	after, err := registry.Version(ctx, s.Name, next)
	if err != nil {
		return nil, err
	}
	c := &content{Command: v.schemaCommand("diff", []string{s.Name, itoa(old), itoa(next)})}
	switch lines := subjects.Diff("old", before.Schema, "new", after.Schema); {
	case len(s.Versions) == 1:
		return &content{Text: "The subject has only one version."}, nil
	case lines == "":
		c.Text = fmt.Sprintf("Version %d and version %d do not differ.", old, next)
	default:
		c.Code = []codeView{newDiffView(fmt.Sprintf("From version %d to version %d", old, next), lines)}
	}
	return c, nil
}

// newDiffView colours a difference in the unified format, and leaves out the two lines with its names.
func newDiffView(title, lines string) codeView {
	view := newCodeView(title, strings.SplitN(lines, "\n", 3)[2])
	shown := view.Runs[0].Text
	view.Runs = nil
	for line := range strings.Lines(shown) {
		view.Runs = append(view.Runs, snippet{Text: line, Tone: map[byte]string{'+': "good", '-': "critical", '@': "muted"}[line[0]]})
	}
	return view
}

func checkPage(v *visit) {
	p, subject := v.newSubjectPage("Check")
	latest := sharedFromRegistry(v, func(ctx context.Context, registry *subjects.Client) (subjects.Version, error) {
		s, err := subject(ctx)
		if err != nil {
			return subjects.Version{}, err
		}
		return registry.Version(ctx, s.Name, latestOf(s).Number)
	})
	f := &form{Action: withParams("/subject/check", "name", p.Title), Button: "Check", Fields: schemaFields("The check changes nothing.")}
	entry := &part{ID: "check", Title: "Would the subject accept this as its next version?", IsStatic: true}
	entry.load = with(latest, func(_ context.Context, s subjects.Version) (*content, error) {
		fillSchemaFields(f.Fields, s.Schema)
		return &content{Form: f}, nil
	})
	if v.r.Method == http.MethodPost {
		// The form keeps the user's text also if the registry fails.
		for i := range f.Fields {
			f.Fields[i].Value = v.r.PostForm.Get(f.Fields[i].Name)
		}
		entry.load = fixed(&content{Form: f})
		p.Parts = []*part{{ID: "verdict", Title: "Result", IsStatic: true, load: withRegistry(v, latest, v.checkSchema)}}
	}
	p.Parts = append(p.Parts, entry)
	v.show(p)
}

// schemaFields returns the empty fields of a form for a schema.
func schemaFields(hint string) []field {
	return []field{
		{Name: "schema", Label: "Schema", Kind: "document", Hint: hint},
		{Name: "type", Label: "Type", Options: []string{"Avro", "Protobuf", "JSON Schema"}},
		{Name: "references", Label: "References", Kind: "textarea", Example: "none", Hint: "One in each line, as NAME=SUBJECT:VERSION."},
	}
}

func fillSchemaFields(fields []field, s subjects.Schema) {
	fields[0].Value, fields[1].Value, fields[2].Value = s.Indented(), typeName(s.Type), formatReferences(s.References)
	if len(fields[0].Value) > maxShownCode { // the blanks would not fit into the form
		fields[0].Value = s.Text
	}
}

// readSchemaForm returns the schema in schemaFields, and the flags of a command for its type and references.
func readSchemaForm(posted url.Values, known []subjects.Reference) (s subjects.Schema, flags []string, _ error) {
	word := strings.ToLower(strings.TrimSuffix(posted.Get("type"), " Schema"))
	format, err := subjects.ParseType(word)
	if err != nil {
		return s, nil, err
	}
	if s, err = subjects.FromFile("", []byte(posted.Get("schema")), format); err != nil {
		return s, nil, fmt.Errorf("the schema: %w", err)
	}
	// The form begins with Avro, so its choice counts only for a text that may be of two types.
	if guess, err := subjects.FromFile("", []byte(s.Text), ""); err == nil {
		s.Type, word = guess.Type, strings.ToLower(guess.Type)
	}
	if s.References, err = parseReferences(posted.Get("references"), known); err != nil {
		return s, nil, err
	}
	flags = []string{flag("type", word)}
	for _, r := range s.References {
		flags = append(flags, flag("reference", formatReference(r)))
	}
	return s, flags, nil
}

func formatReference(r subjects.Reference) string {
	return fmt.Sprintf("%s=%s:%d", r.Name, r.Subject, r.Version)
}

func formatReferences(list []subjects.Reference) string {
	var lines []string
	for _, r := range list {
		lines = append(lines, formatReference(r))
	}
	return strings.Join(lines, "\n")
}

// parseReferences reads the lines of formatReferences. A line that one of known has is that reference,
// even if its name has an equals sign.
func parseReferences(text string, known []subjects.Reference) (out []subjects.Reference, _ error) {
	byLine := map[string]subjects.Reference{}
	for _, r := range known {
		byLine[strings.TrimSpace(formatReference(r))] = r
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		r, ok := byLine[line]
		if !ok {
			name, rest, _ := strings.Cut(line, "=")
			colon := strings.LastIndexByte(rest, ':')
			number, err := parseNumber("version", rest[colon+1:], 1, math.MaxInt32)
			if name == "" || colon < 1 || err != nil {
				return nil, fmt.Errorf("the reference %q is not of the form NAME=SUBJECT:VERSION, with the number of a version", line)
			}
			r = subjects.Reference{Name: name, Subject: rest[:colon], Version: int32(number)}
		}
		out = append(out, r)
	}
	return out, nil
}

// checkSchema asks the registry whether the subject of latest would take the schema in the form.
func (v *visit) checkSchema(ctx context.Context, registry *subjects.Client, latest subjects.Version) (*content, error) {
	name := v.param("name")
	s, flags, err := readSchemaForm(v.r.PostForm, latest.References)
	if err != nil {
		return nil, err
	}
	flags = append([]string{flag("subject", name)}, flags...)
	c := &content{Command: v.schemaCommand("check", []string{"FILE"}, flags...)}
	verdict, err := registry.Check(ctx, name, s)
	switch code := subjects.Code(err); {
	case code == subjects.CodeInvalidSchema || code == subjects.CodeTooLarge:
		c.Error, verdict.Messages = "No: the registry cannot use this schema.", []string{err.Error()}
	case code == subjects.CodeForbidden && v.console.configured == nil:
		return nil, errors.New(err.Error()) // it names the topic of a reference
	case err != nil:
		return nil, err
	case !verdict.IsCompatible:
		c.Error = "No: the compatibility level of the subject does not allow this schema."
	default:
		describeCompatible(ctx, registry, name, s, c)
		return c, nil
	}
	c.Table = newTable("The registry gives no reason.", "Reason")
	c.Table.isFixed = true
	for _, reason := range verdict.Messages {
		c.Table.add(text(reason))
	}
	return c, nil
}

// describeCompatible says in c what a registration of a compatible schema would do.
func describeCompatible(ctx context.Context, registry *subjects.Client, subject string, s subjects.Schema, c *content) {
	if known, err := registry.Lookup(ctx, subject, s, false); err == nil {
		c.Good = fmt.Sprintf("Yes: the subject has this schema already, as version %d with the id %d.", known.Number, known.ID)
	} else if mode, _ := registry.Mode(ctx, subject); mode != "" && mode != "READWRITE" {
		c.Notes = []string{fmt.Sprintf("Not now: the schema is compatible, but the mode of the subject is %s. 'kraftgo schema mode' changes that.", mode)}
	} else {
		c.Good = "Yes: the schema is valid, and the compatibility level of the subject allows it."
	}
}
