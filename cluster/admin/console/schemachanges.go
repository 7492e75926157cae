package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
)

// This file registers a schema. Its review has the registry's verdict, and the difference from the latest version.

const registerPath = "/change/register-schema"

// registerLink leads to the form for a subject. With the subject "", the form asks for one.
func registerLink(text, subject string) link {
	return link{Text: text, URL: withParams(registerPath, "subject", subject)}
}

// sharesRegistryLogin reports whether the registry sees the node's login, and not that of the user.
func (c *Console) sharesRegistryLogin() bool { return c.configured != nil && c.opts.OnToken == nil }

// writableRegistry returns the registry only if that checks the user's own permissions.
func (v *visit) writableRegistry(ctx context.Context) (*subjects.Client, error) {
	if v.console.sharesRegistryLogin() {
		return nil, errors.New("this console has one set of credentials for its schema registry for all users (console.schema.registry.url), so it only reads there. " +
			"Use your own credentials, with 'kraftgo schema register' or 'kraftgo console --registry URL'")
	}
	return v.registry(ctx)
}

// isRegistrationRefused is isRefused for a link to the form.
func (v *visit) isRegistrationRefused(subject string) bool {
	// The ACLs of the cluster say nothing about another registry.
	if v.console.configured != nil {
		return v.console.sharesRegistryLogin()
	}
	key := rightsKey{kind: anyTopic}
	if topic, _ := topicOfSubject(subject); subject != "" {
		key = rightsKey{"topic", topic}
	}
	granted := v.rightsOn(key)
	// Which of the two is needed depends on registry.require.alter.
	return granted >= 0 && granted&(1<<kmsg.ACLOperationWrite|1<<kmsg.ACLOperationAlter) == 0
}

// precedingVersion returns the version that a new one would follow. Its number is 0 if there is none.
func (v *visit) precedingVersion(ctx context.Context, registry *subjects.Client, subject string) (subjects.Version, error) {
	latest, err := registry.Version(ctx, subject, subjects.Latest)
	if code := subjects.Code(err); code == subjects.CodeNoSubject || code == subjects.CodeNoVersion {
		return subjects.Version{}, nil
	}
	return latest, v.registryError(err)
}

func registerFields(ctx context.Context, v *visit) ([]field, error) {
	registry, err := v.writableRegistry(ctx)
	if err != nil {
		return nil, err
	}
	fields := schemaFields("The next page shows what changes. Nothing is saved before you confirm it.")
	subject := v.param("subject")
	if subject == "" {
		name := field{Name: "subject", Label: "Subject", Example: "orders-value", Hint: "The subjects of a topic are TOPIC-value and TOPIC-key."}
		return append([]field{name}, fields...), nil
	}
	// The form gets the user's text back, which a failure of the registry must not hide.
	if earlier, _ := v.plans.get(v.param("edit"), false); earlier != nil || v.r.PostForm.Has("schema") {
		return fields, nil
	}
	latest, err := v.precedingVersion(ctx, registry, subject)
	if latest.Number != 0 {
		fillSchemaFields(fields, latest.Schema)
	}
	return fields, err
}

// subjectToRegister returns the subject of the URL, or else that of the form.
func (v *visit) subjectToRegister(form url.Values) string {
	return cmp.Or(v.param("subject"), strings.TrimSpace(form.Get("subject")))
}

func planRegister(ctx context.Context, v *visit, form url.Values) (*change, error) {
	registry, err := v.writableRegistry(ctx)
	if err != nil {
		return nil, err
	}
	subject := v.subjectToRegister(form)
	if subject == "" {
		return nil, errors.New("which subject? Give its name, such as orders-value")
	}
	latest, err := v.precedingVersion(ctx, registry, subject)
	if err != nil {
		return nil, err
	}
	s, flags, err := readSchemaForm(form, latest.References)
	if err != nil {
		return nil, err
	}
	if err := checkRegistration(ctx, registry, subject, s); err != nil {
		return nil, v.registrationError(err)
	}
	c := &change{Command: v.schemaCommand("register", []string{subject, "FILE"}, flags...), button: "Register", next: subjectURL(subject)}
	if latest.Number == 0 {
		c.summary = fmt.Sprintf("The subject %s has no version that this schema must be compatible with.", subject)
		c.code = []codeView{newCodeView(typeName(s.Type), s.Indented())}
	} else {
		c.summary, c.notes = describeNextVersion(ctx, registry, subject, latest)
		c.code = v.reviewedDifference(ctx, registry, latest, s)
	}
	c.basis = []any{latest.Number, latest.ID, c.notes} // the registry would let this version undo a colleague's
	c.apply = func(ctx context.Context) error {
		registered, err := registry.Register(ctx, subject, s, false)
		c.Done = fmt.Sprintf("Registered the schema in %s, with the id %d.", subject, registered.ID)
		return v.registrationError(err)
	}
	return c, nil
}

// checkRegistration returns why a schema would not become the next version of a subject, or nil.
func checkRegistration(ctx context.Context, registry *subjects.Client, subject string, s subjects.Schema) error {
	verdict, err := registry.Check(ctx, subject, s)
	if err != nil {
		return err
	}
	if !verdict.IsCompatible {
		return fmt.Errorf("the compatibility level of the subject does not allow this schema. %s", strings.Join(verdict.Messages, " "))
	}
	if known, err := registry.Lookup(ctx, subject, s, false); err == nil {
		return fmt.Errorf("the subject has this schema already, as version %d with the id %d, so there is nothing to register", known.Number, known.ID)
	} else if !subjects.IsNotFound(err) {
		return err
	}
	// Not every registry has modes.
	if mode, _ := registry.Mode(ctx, subject); mode != "" && mode != "READWRITE" {
		return fmt.Errorf("the schema is compatible, but the mode of the subject is %s. 'kraftgo schema mode' changes that", mode)
	}
	return nil
}

// registrationError is registryError, but keeps the text of a denial. Only the registry knows whether
// the user lacks Write, Alter, or the permission for a reference.
func (v *visit) registrationError(err error) error {
	if answer, ok := errors.AsType[*subjects.Error](err); ok && answer.Code == subjects.CodeForbidden && v.console.configured == nil {
		text := "No ACL gives you this permission. " + answer.Message + " A super user can add one with 'kraftgo acl grant', or on the Security page."
		return errors.New(text)
	}
	return v.registryError(err)
}

// describeNextVersion returns the texts for the review of a compatible schema.
func describeNextVersion(ctx context.Context, registry *subjects.Client, subject string, latest subjects.Version) (summary string, notes []string) {
	config, err := registry.Config(ctx, subject)
	if err == nil && config.Level() == "" {
		config, _ = registry.Config(ctx, "") // another registry may hide it, and the text then names no level
	}
	summary = fmt.Sprintf("The schema follows version %d of %s.", latest.Number, subject)
	if level := config.Level(); level == "NONE" {
		notes = append(notes, "The compatibility level is NONE, so nothing was checked. Consumers may fail on records with this schema.")
	} else {
		summary += fmt.Sprintf(" The compatibility level %s allows it.", cmp.Or(level, "of the subject"))
	}
	if len(latest.Metadata)+len(latest.RuleSet) > 0 {
		summary += " The metadata and rules stay."
	}
	return summary, notes
}

// reviewedDifference compares the printed forms, since the registry does not store the user's layout.
func (v *visit) reviewedDifference(ctx context.Context, registry *subjects.Client, latest subjects.Version, next subjects.Schema) []codeView {
	old := latest.Schema
	// A registration without them inherits them.
	old.Metadata, old.RuleSet = nil, nil
	lines := subjects.Diff("old", v.printedForm(ctx, registry, old), "new", v.printedForm(ctx, registry, next))
	if lines == "" { // another registry may tell layouts apart
		lines = subjects.Diff("old", old, "new", next)
	}
	if lines == "" {
		return []codeView{newCodeView(fmt.Sprintf("The same text as version %d", latest.Number), next.Indented())}
	}
	return []codeView{newDiffView(fmt.Sprintf("Changes from version %d", latest.Number), lines)}
}

// printedForm returns a schema unchanged if it cannot be parsed here. The registry has accepted it.
func (v *visit) printedForm(ctx context.Context, registry *subjects.Client, s subjects.Schema) subjects.Schema {
	source, err := registry.Source(ctx, s)
	// The turn limits the memory of parsers, as for the decoding of records.
	if err != nil || !v.console.reads.take(ctx) {
		return s
	}
	defer v.console.reads.release()
	if parsed, err := compatibility.Parse(ctx, source); err == nil {
		s.Text = parsed.Text()
	}
	return s
}
