package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file has the list of subjects, the page of an id or GUID, and the schemas on a topic's page.

func subjectURL(name string) string { return withParams("/subject", "name", name) }

func versionURL(subject string, number int32) string {
	return withParams("/subject", "name", subject, "version", itoa(number))
}

func schemaURL(idOrGUID string) string { return withParams("/schema", "id", idOrGUID) }

func idCell(id int32) cell {
	if id == 0 {
		return unknown
	}
	return cell{Text: itoa(id), URL: schemaURL(itoa(id)), number: float64(id)}
}

func versionCell(subject string, number int32) cell {
	return cell{Text: itoa(number), URL: versionURL(subject, number), number: float64(number)}
}

var typeNames = map[string]string{"": "Avro", "AVRO": "Avro", "PROTOBUF": "Protobuf", "JSON": "JSON Schema"}

func typeName(name string) string { return cmp.Or(typeNames[name], name) }

// latestOf returns the newest version that is not deleted, or else the newest. The subject must have one.
func latestOf(s subjects.Subject) subjects.ShortVersion {
	if live := s.Live(); len(live) > 0 {
		return live[len(live)-1]
	}
	return s.Versions[len(s.Versions)-1]
}

func schemasPage(v *visit) {
	withDeleted := v.param("deleted") != ""
	toggle := link{Text: "Show deleted", URL: changeParams(v.r.URL, "deleted", "1")}
	if withDeleted {
		toggle = link{Text: "Hide deleted", URL: changeParams(v.r.URL, "deleted", "")}
	}
	v.show(&page{Section: "Schemas", Title: "Schemas", Actions: []link{{Text: "Find an id or GUID", URL: "/schema"}, registerLink("Register a schema", "")}, Parts: []*part{{
		ID: "subjects", Filter: "subjects", Actions: []link{toggle},
		load: v.fromRegistry(func(ctx context.Context, r *subjects.Client) (*content, error) {
			return v.subjectList(ctx, r, withDeleted)
		}),
	}}})
}

func newSubjectTable(empty string) *table {
	return newTable(empty, "Subject", "~Type", "~#Versions", "~#Latest version", "~#Latest id", "~Compatibility")
}

// subjectList reads the names of all subjects, and more only of those that are shown.
func (v *visit) subjectList(ctx context.Context, registry *subjects.Client, withDeleted bool) (*content, error) {
	names, err := registry.Names(ctx, withDeleted)
	switch {
	case errors.Is(err, subjects.ErrNoRegistry):
		return &content{Text: "There are no schemas: " + noRegistryText + "."}, nil
	case err != nil:
		return nil, err
	}
	c := &content{Table: newSubjectTable("There are no subjects that you may see.")}
	if v.console.configured != nil {
		c.Text = "These are the subjects of the registry at " + registry.String() + "."
	} else if len(names) == 0 {
		c.Table.Empty += " The subjects TOPIC-key and TOPIC-value need read or write permission on their topic. Serializers register schemas, and so does 'kraftgo schema register'."
	}
	// A row has one cell until it is shown, since there may be 100,000.
	c.Table.Rows = make([][]cell, len(names))
	for i, name := range names {
		c.Table.Rows[i] = []cell{text(name)}
	}
	c.Table.complete = func(ctx context.Context, rows [][]cell) {
		shown := make([]string, len(rows))
		for i, row := range rows {
			shown[i] = row[0].Text
		}
		list, level, err := readSubjects(ctx, registry, shown...)
		if err != nil {
			c.Notes, list = []string{"Only the names are shown: " + explain(v.registryError(err))}, make([]subjects.Subject, len(rows))
		}
		for i, s := range list {
			s.Name = shown[i]
			rows[i] = subjectRow(s, level)
		}
	}
	return c, nil
}

// readSubjects returns some subjects, and the level of the registry. That is "" if it cannot be read.
func readSubjects(ctx context.Context, registry *subjects.Client, names ...string) (list []subjects.Subject, level string, err error) {
	if list, err = registry.SubjectsNamed(ctx, names...); err != nil {
		return nil, "", err
	}
	config, _ := registry.Config(ctx, "") // another registry may allow the console only subjects
	return list, config.Level(), nil
}

func subjectRow(s subjects.Subject, registryLevel string) []cell {
	name := cell{Text: s.Name, URL: subjectURL(s.Name)}
	if len(s.Versions) == 0 {
		return []cell{name, unknown, unknown, unknown, unknown, unknown}
	}
	latest, versions, level := latestOf(s), count(len(s.Live())), cell{Text: cmp.Or(registryLevel, "-"), Tone: "muted"}
	if latest.IsDeleted {
		versions = badge("deleted", "warning")
	}
	if own := s.Config.Level(); own != "" {
		level = badge(own, "note")
	}
	return []cell{name, text(typeName(s.Type)), versions, plainNumber(latest.Number), idCell(latest.ID), level}
}

// schemasOfTopic shows the subjects of a topic, and its validation. A failure is only a remark, since
// the topic's page is complete without them.
func (v *visit) schemasOfTopic(ctx context.Context, topic string) *content {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	settings, _ := v.cluster.Settings(ctx, topicResource(topic)) // the part Settings shows the error
	c := &content{Good: describeValidation(settings)}
	registry, err := v.registry(ctx)
	if err != nil {
		c.Text = "Not shown: " + explain(err)
		return c
	}
	list, level, err := readSubjects(ctx, registry, topic+"-key", topic+"-value")
	if lacksRegistry(err) {
		c.Text = "Not shown: " + explain(v.registryError(err))
		return c
	} else if err != nil {
		c.Notes = []string{"The subjects are missing: " + explain(v.registryError(err))}
		return c
	}
	c.Table = newSubjectTable(fmt.Sprintf("There is no subject %s-key or %[1]s-value that you may see.", topic))
	c.Table.isFixed = true
	for _, s := range list {
		if len(s.Versions) > 0 {
			c.Table.add(subjectRow(s, level)...)
		}
	}
	return c
}

var validationEffects = map[string]string{
	"id":         "refuses %s that name no schema of %s",
	"full":       "refuses %s that name no schema of %s, or do not fit it",
	"count-id":   "counts, but accepts, %s that name no schema of %s",
	"count-full": "counts, but accepts, %s that name no schema of %s, or do not fit it",

	"strict":       "refuses %s that name no schema of %s, or do not fit it or its formats",
	"count-strict": "counts, but accepts, %s that name no schema of %s, or do not fit it or its formats",
}

// ownSettings returns the values that are no defaults, by name.
func ownSettings(settings []operate.Setting) map[string]string {
	given := map[string]string{}
	for _, s := range settings {
		if s.Value != nil && s.Source != "default" {
			given[s.Name] = *s.Value
		}
	}
	return given
}

// validationOf returns the setting that decides how a topic checks its keys or values, and a key of validationEffects.
func validationOf(given map[string]string, part string) (setting, level string) {
	setting = "schema.validation." + part
	if other := "confluent." + part + ".schema.validation"; given[setting] == "" && strings.EqualFold(given[other], "true") {
		return other, "id"
	}
	return setting, given[setting]
}

// describeValidation says what a topic with some settings checks, or returns "".
func describeValidation(settings []operate.Setting) string {
	given := ownSettings(settings)
	var sentences []string
	for _, part := range []string{"key", "value"} {
		setting, level := validationOf(given, part)
		effect, subject := validationEffects[level], "its subject"
		if strings.HasSuffix(given["confluent."+part+".subject.name.strategy"], "RecordNameStrategy") {
			subject = "the subject with their record's name"
		}
		if effect != "" {
			sentences = append(sentences, fmt.Sprintf("The topic %s (%s=%s).", fmt.Sprintf(effect, part+"s", subject), setting, given[setting]))
		}
	}
	return strings.Join(sentences, " ")
}

var guidPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

func parseSchemaName(text string) (schemaName, error) {
	if guid := strings.ToLower(text); guidPattern.MatchString(guid) {
		return schemaName{guid: guid}, nil
	}
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 1 {
		return schemaName{}, fmt.Errorf("%q is neither an id, which is a number from 1 on, nor a GUID", text)
	}
	return schemaName{id: int32(id)}, nil
}

// schemaByName returns the schema with an id or GUID. The result has no subject and no number.
func schemaByName(ctx context.Context, registry *subjects.Client, name schemaName) (s subjects.Version, err error) {
	path := "/schemas/ids/" + itoa(name.id)
	if name.guid != "" {
		path = "/schemas/guids/" + name.guid
	}
	err = registry.Do(ctx, http.MethodGet, path, nil, &s)
	s.ID, s.GUID = cmp.Or(s.ID, name.id), cmp.Or(s.GUID, name.guid)
	return s, err
}

func schemaPage(v *visit) {
	given := strings.TrimSpace(v.param("id"))
	name, err := parseSchemaName(given)
	f := &form{Action: "/schema", IsQuery: true, Button: "Show", Fields: []field{{Name: "id", Label: "Id or GUID", Value: given}}}
	p := &page{Section: "Schemas", Title: "Find a schema", Parts: []*part{{ID: "query", IsStatic: true, load: fixed(&content{Form: f})}}}
	if err != nil {
		if given != "" {
			f.Error = err.Error()
		}
		v.show(p)
		return
	}
	p.Title = "Schema " + given
	read := sharedFromRegistry(v, func(ctx context.Context, r *subjects.Client) (subjects.Version, error) {
		return schemaByName(ctx, r, name)
	})
	p.Parts = append(p.Parts, &part{ID: "schema", Title: "Schema", IsStatic: true, load: with(read, func(_ context.Context, s subjects.Version) (*content, error) {
		c := &content{Code: schemaViews(s)}
		if s.ID != 0 {
			c.Command = v.schemaCommand("show", nil, flag("id", itoa(s.ID)))
		}
		return c, nil
	})})
	if name.id != 0 {
		p.Parts = append(p.Parts, &part{ID: "uses", Title: "Versions that have it", IsStatic: true, load: withRegistry(v, read, usesOf)})
	}
	p.Parts = append(p.Parts, &part{ID: "references", Title: "References", IsStatic: true, load: with(read, referencesOf)})
	v.show(p)
}

// sharedFromRegistry is shared for something that is read from the registry.
func sharedFromRegistry[T any](v *visit, read func(context.Context, *subjects.Client) (T, error)) func(context.Context) (T, error) {
	return shared(func(ctx context.Context) (value T, err error) {
		registry, err := v.registry(ctx)
		if err != nil {
			return value, err
		}
		value, err = read(ctx, registry)
		return value, v.registryError(err)
	})
}

// withRegistry is with for a part that reads more from the registry.
func withRegistry[T any](v *visit, get func(context.Context) (T, error), show func(context.Context, *subjects.Client, T) (*content, error)) func(context.Context) (*content, error) {
	return with(get, func(ctx context.Context, value T) (*content, error) {
		return v.fromRegistry(func(ctx context.Context, r *subjects.Client) (*content, error) { return show(ctx, r, value) })(ctx)
	})
}

func usesOf(ctx context.Context, registry *subjects.Client, s subjects.Version) (*content, error) {
	uses, err := registry.Uses(ctx, s.ID)
	t := newTable("Its versions are deleted, or in subjects that you may not see.", "Subject", "#Version")
	for _, use := range uses {
		t.add(text(use.Subject), plainNumber(use.Number))
	}
	// The keys of all topics may have one schema, so only the rows that are shown get links.
	t.complete = func(_ context.Context, rows [][]cell) {
		for _, row := range rows {
			row[0].URL = versionURL(row[0].Text, int32(row[1].number))
		}
	}
	return &content{Table: t}, err
}

func referencesOf(_ context.Context, s subjects.Version) (*content, error) {
	t := newTable("It refers to no other schema.", "Name", "Subject", "#Version")
	for _, r := range s.References {
		t.add(cell{Text: r.Name, Tone: "mono"}, cell{Text: r.Subject, URL: versionURL(r.Subject, r.Version)}, versionCell(r.Subject, r.Version))
	}
	return &content{Table: t}, nil
}

// maxShownCode is how much of a schema or a difference a page shows.
const maxShownCode = 256 << 10

// codeView is a text whose lines keep their layout.
type codeView struct {
	Title string
	Runs  []snippet // each has whole lines
	IsCut bool
}

func newCodeView(title, text string) codeView {
	shown := cutText([]byte(text), maxShownCode)
	return codeView{Title: title, Runs: []snippet{{Text: escape.Text(string(shown))}}, IsCut: len(shown) < len(text)}
}

// schemaViews returns the text of a schema, and its metadata and rules if it has any.
func schemaViews(s subjects.Version) []codeView {
	title := typeName(s.Type) + ", " + formatBytes(float64(len(s.Text)))
	if s.GUID != "" {
		title += ", GUID " + escape.Line(s.GUID)
	}
	views := []codeView{newCodeView(title, s.Indented())}
	for i, raw := range []string{string(s.Metadata), string(s.RuleSet)} {
		if raw != "" && raw != "null" {
			views = append(views, newCodeView([]string{"Metadata", "Rules"}[i], subjects.Schema{Text: raw}.Indented()))
		}
	}
	return views
}
