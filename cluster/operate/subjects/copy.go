package subjects

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// CopyOptions are the options of [Client.Copy].
type CopyOptions struct {
	DryRun bool
	// IsQuick compares the content of only the newest versions of each subject, and only the configurations
	// of subjects with versions. It is for a repeated copy.
	IsQuick bool
	// DeletesOthers softly deletes the versions that a subject has here, and not at the source, if the source has the subject.
	// It removes the mode of such a subject too.
	DeletesOthers bool
}

// CopyReport says what [Client.Copy] has found.
type CopyReport struct {
	Subjects int `json:"subjects"` // of the source
	Versions int `json:"versions"` // of the source
	Added    int `json:"added"`    // versions
	// Conflicts has a text for each version that was not copied, since this registry has another schema in its place.
	Conflicts []string `json:"conflicts,omitempty"`
	// OnlyHere has the subjects that the source did not list. They stay, since the source may hide them from this login.
	OnlyHere []string `json:"onlyHere,omitempty"`
	// LeftOut has a text for each setting of the source that was not copied.
	LeftOut []string `json:"leftOut,omitempty"`
}

// Err returns an error if there are conflicts.
func (r CopyReport) Err() error {
	if len(r.Conflicts) == 0 {
		return nil
	}
	more := ""
	if len(r.Conflicts) > 1 {
		more = fmt.Sprintf(" (and %d more)", len(r.Conflicts)-1)
	}
	return fmt.Errorf("%s%s. If no record here needs the schema, delete that subject here with 'kraftgo schema delete --permanent', and it is copied again", r.Conflicts[0], more)
}

const (
	subjectsPerStep = 100
	// An import is sent when it has reached one of these sizes.
	importVersions = 500
	importBytes    = 512 << 10
)

// Copy copies the versions, configurations and subjects' modes of any registry into this one, which must be kraftgo's. Ids, numbers, GUIDs,
// texts and soft deletions stay as they are, and compatibility is not checked. It deletes nothing permanently,
// and ends at an id that has another content here. A repeated call goes on where the last one ended.
func (c *Client) Copy(ctx context.Context, from *Client, o CopyOptions) (CopyReport, error) {
	p := &copier{to: c, from: from, opts: o, here: map[string]*Subject{}, read: map[string]*readSubject{}, isDone: map[string]bool{}, isCopied: map[Reference]bool{}, hasOtherHistory: map[string]bool{}}
	err := p.run(ctx)
	return p.report, err
}

// copier is one run of Copy.
type copier struct {
	to, from *Client
	opts     CopyOptions
	here     map[string]*Subject     // as this registry was before
	read     map[string]*readSubject // of the source, whose versions are yet to be added
	isDone   map[string]bool         // by subject
	isCopied map[Reference]bool      // for each version that was looked at, without a name
	// hasOtherHistory has the subjects with a conflict, whose later versions are left out too.
	hasOtherHistory map[string]bool
	next            Import
	bytes           int // of next
	report          CopyReport
}

// readSubject is a subject of the source, with the versions that are to be imported or compared.
type readSubject struct {
	Subject
	versions []Version
}

func (p *copier) run(ctx context.Context) error {
	own, err := p.to.ownSubjects(ctx, "")
	if isNoRoute(err) {
		return fmt.Errorf("%s is not the registry of a kraftgo cluster, and only such a one takes an import", p.to)
	} else if err != nil {
		return err
	}
	for i := range own {
		p.here[own[i].Name] = &own[i]
	}
	names, err := p.listSource(ctx)
	if err != nil {
		return err
	}
	for step := range slices.Chunk(names, subjectsPerStep) {
		missing := slices.DeleteFunc(slices.Clone(step), func(name string) bool { return p.read[name] != nil })
		read, err := inParallel(ctx, missing, p.readSubject)
		if err != nil {
			return err
		}
		for _, s := range read {
			p.read[s.Name] = s
		}
		for _, name := range step {
			if err := p.addSubject(ctx, p.read[name]); err != nil {
				return err
			}
		}
	}
	for _, s := range own {
		if !p.isDone[s.Name] {
			p.report.OnlyHere = append(p.report.OnlyHere, s.Name)
		}
	}
	theirs, err := p.from.Config(ctx, "")
	if err != nil {
		return err
	}
	ours, err := p.to.Config(ctx, "")
	if err != nil {
		return err
	}
	p.addConfig("", ours, theirs)
	if err := p.send(ctx); err != nil || p.opts.IsQuick {
		return err
	}
	if err := p.addOtherSettings(ctx); err != nil {
		return err
	}
	// Even an empty import makes the registry skip the ids that the source may give.
	return p.post(ctx)
}

// listSource returns the subjects of the source, or an error if it has some that cannot be copied.
func (p *copier) listSource(ctx context.Context) ([]string, error) {
	names, err := p.from.Names(ctx, true)
	if err != nil {
		return nil, err
	}
	contexts, err := get[[]string](ctx, p.from, "/contexts")
	if err != nil && !isNoRoute(err) {
		return nil, err
	}
	contexts = slices.DeleteFunc(contexts, func(name string) bool { return name == "." || name == ":.:" })
	if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, ":.") }); i >= 0 {
		contexts = append(contexts, strings.Split(names[i], ":")[1])
	}
	if len(contexts) > 0 {
		return nil, fmt.Errorf("%s has the context %q, and kraftgo's registry has only the default context. To copy that one alone, use a login that sees no other", p.from, contexts[0])
	}
	keys, err := get[[]string](ctx, p.from, "/dek-registry/v1/keks")
	if err == nil && len(keys) > 0 {
		return nil, fmt.Errorf("%s keeps keys for the encryption of fields, such as %q, and kraftgo's registry cannot: clients could not decrypt their records", p.from, keys[0])
	}
	return names, nil
}

// versionHere returns a version as this registry had it.
func (p *copier) versionHere(subject string, number int32) (ShortVersion, bool) {
	if s := p.here[subject]; s != nil {
		if i, ok := slices.BinarySearchFunc(s.Versions, number, func(v ShortVersion, n int32) int { return int(v.Number) - int(n) }); ok {
			return s.Versions[i], true
		}
	}
	return ShortVersion{}, false
}

// readSubject may be called by several goroutines.
func (p *copier) readSubject(ctx context.Context, name string) (*readSubject, error) {
	s, err := p.from.subject(ctx, name)
	if err != nil {
		return nil, err
	}
	out := &readSubject{Subject: s}
	var newestShared int32 // its id shows whether the source has begun the subject anew
	for _, listed := range s.Versions {
		if _, ok := p.versionHere(name, listed.Number); ok {
			newestShared = listed.Number
		}
	}
	for _, listed := range s.Versions {
		if here, ok := p.versionHere(name, listed.Number); ok && p.opts.IsQuick && here.IsDeleted == listed.IsDeleted && listed.Number != newestShared {
			continue
		}
		v, err := p.from.Version(ctx, name, listed.Number)
		if err != nil {
			return nil, err
		}
		if v.ID < 1 || v.Text == "" {
			return nil, errors.New("the source has sent a version without an id or a schema")
		}
		v.Subject, v.Number, v.IsDeleted = name, listed.Number, listed.IsDeleted
		out.versions = append(out.versions, v)
	}
	return out, nil
}

func (p *copier) addSubject(ctx context.Context, s *readSubject) error {
	conflicts := len(p.report.Conflicts)
	for _, v := range s.versions {
		if _, err := p.addVersion(ctx, v); err != nil {
			return err
		}
	}
	delete(p.read, s.Name)
	if len(s.Versions) == 0 {
		return nil
	}
	var ours Config
	if here := p.here[s.Name]; here != nil {
		if ours = here.Config; p.opts.DeletesOthers && conflicts == len(p.report.Conflicts) {
			if err := p.deleteOthers(ctx, here, &s.Subject); err != nil {
				return err
			}
		}
	}
	p.addConfig(s.Name, ours, s.Config)
	p.isDone[s.Name] = true
	p.report.Subjects++
	p.report.Versions += len(s.Versions)
	return nil
}

func (p *copier) deleteOthers(ctx context.Context, ours, theirs *Subject) error {
	for _, own := range ours.Versions {
		if own.IsDeleted || slices.ContainsFunc(theirs.Versions, func(v ShortVersion) bool { return v.Number == own.Number }) {
			continue
		}
		v, err := p.to.Version(ctx, ours.Name, own.Number)
		if err != nil {
			return err
		}
		v.IsDeleted = true
		if _, err := p.addVersion(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// addVersion adds a version to the import, after those that it refers to. It returns false after a conflict.
func (p *copier) addVersion(ctx context.Context, v Version) (isCopied bool, _ error) {
	key := Reference{Subject: v.Subject, Version: v.Number}
	if isCopied, isSeen := p.isCopied[key]; isSeen {
		return isCopied, nil
	}
	p.isCopied[key] = false // this also ends a circle of references
	here, isHere := p.versionHere(v.Subject, v.Number)
	if isHere && here.ID != v.ID {
		p.report.Conflicts = append(p.report.Conflicts, fmt.Sprintf("version %d of subject %q has the id %d at the source, and %d here", v.Number, v.Subject, v.ID, here.ID))
		p.hasOtherHistory[v.Subject] = true
	}
	if p.hasOtherHistory[v.Subject] {
		return false, nil
	}
	for _, r := range v.References {
		if ok, err := p.addReference(ctx, r); err != nil {
			return false, err
		} else if !ok {
			p.report.Conflicts = append(p.report.Conflicts, fmt.Sprintf("version %d of subject %q needs version %d of %q, which was not copied", v.Number, v.Subject, r.Version, r.Subject))
			return false, nil
		}
	}
	if p.isCopied[key] = true; !isHere {
		p.report.Added++
	}
	size := len(v.Text) + len(v.Metadata) + len(v.RuleSet)
	if len(p.next.Versions) >= importVersions || p.bytes+size > importBytes {
		if err := p.send(ctx); err != nil {
			return false, err
		}
	}
	p.next.Versions, p.bytes = append(p.next.Versions, v), p.bytes+size
	return true, nil
}

// addReference makes sure that the import has a version, if the source has it. Registries let the references of deleted versions go.
func (p *copier) addReference(ctx context.Context, r Reference) (ok bool, err error) {
	if isCopied, isSeen := p.isCopied[Reference{Subject: r.Subject, Version: r.Version}]; isSeen || p.isDone[r.Subject] {
		return isCopied || !isSeen, nil
	}
	s := p.read[r.Subject]
	if s == nil {
		if s, err = p.readSubject(ctx, r.Subject); err != nil {
			return false, fmt.Errorf("subject %q: %w", r.Subject, err)
		}
		p.read[r.Subject] = s
	}
	if i := slices.IndexFunc(s.versions, func(v Version) bool { return v.Number == r.Version }); i >= 0 {
		return p.addVersion(ctx, s.versions[i])
	}
	return true, nil
}

// send sends the import unless it is empty.
func (p *copier) send(ctx context.Context) error {
	if len(p.next.Versions)+len(p.next.Configs)+len(p.next.Modes) == 0 {
		return nil
	}
	return p.post(ctx)
}

func (p *copier) post(ctx context.Context) error {
	next := p.next
	p.next, p.bytes = Import{}, 0
	next.DryRun = p.opts.DryRun
	return p.to.Do(ctx, http.MethodPost, "/kraftgo/import", next, nil)
}
