package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

const (
	// The pause between two passes over a registry is at least schemasPause, and grows with the time of a pass.
	schemasPause = 5 * time.Second
	// schemasWait is how long one attempt at a cut-over waits for a pass.
	schemasWait = 8 * time.Second
)

func (d *definition) copiesSchemas() bool { return d != nil && d.Registry != "" && d.Ended == "" }

// OfRegistry returns the name of a mirror that copies a schema registry into this cluster's, or "".
func OfRegistry(m *metadata.Image) string {
	for _, name := range m.ConfigResources(metadata.ResourceMirror) {
		// An unreadable mirror may copy one, and ids that are given here would collide with its ids.
		if d := readDefinition(m, name); d.copiesSchemas() || d != nil && d.unreadable != nil {
			return name
		}
	}
	return ""
}

// endSchemas plans that a mirror becomes next, which is nil after its deletion. If it ceases to copy a registry, new ids
// begin far above the copied ones: that registry may have given more, which mirrored records can name.
func endSchemas(m *metadata.Image, name string, next *definition) []metadata.Record {
	if last := readDefinition(m, name); last.copiesSchemas() && !next.copiesSchemas() && !mutant.FailoverKeepsSchemaIDs.On() {
		return control.SkipSchemaIDs(m, 0)
	}
	return nil
}

// checkRegistry returns an error if the cluster cannot copy the registry of a definition.
func (d *definition) checkRegistry(m *metadata.Image) error {
	if !d.copiesSchemas() {
		return nil
	}
	if strings.Contains(d.Registry, "@") {
		return errors.New("the URL of the registry is stored in clear, so it must have no login: give that with --from-config, as basic.auth.user.info")
	}
	for _, name := range m.ConfigResources(metadata.ResourceMirror) {
		other := readDefinition(m, name)
		if other != nil && other.unreadable != nil {
			return other.unreadable
		}
		if name != d.name && other.copiesSchemas() && other.Registry != d.Registry {
			return fmt.Errorf("mirror %s copies the registry at %s, and the ids of two registries would collide: give the same URL, or none", name, other.Registry)
		}
	}
	return nil
}

// connectRegistry returns a client of the source's registry.
func (s *Service) connectRegistry(d *definition) (*subjects.Client, error) {
	login, err := openLogin(s.opts.Secrets, d.name, d.login)
	if err != nil {
		return nil, err
	}
	o, err := clientlogin.PortableRegistryOptions(d.Registry, login)
	if err != nil {
		return nil, err
	}
	if o.Timeout = sourceTimeout; s.opts.Dial != nil {
		o.Transport = &http.Transport{DialContext: s.opts.Dial, TLSClientConfig: o.TLS}
	}
	return subjects.New(o)
}

// trySchemas returns what the registry of a definition has, or an error if it cannot be copied. Of a large one it tries only a part.
func (s *Service) trySchemas(ctx context.Context, d *definition) (*mirrors.Schemas, error) {
	if !d.copiesSchemas() {
		return nil, nil
	}
	from, err := s.connectRegistry(d)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	names, err := from.Names(ctx, true)
	if err != nil {
		return nil, fmt.Errorf("the source's schema registry: %w", err)
	}
	bounded, cancel := context.WithTimeout(ctx, schemasPause)
	defer cancel()
	report, err := s.opts.Registry.Client().Copy(bounded, from, subjects.CopyOptions{DryRun: true})
	if bounded.Err() != nil {
		return &mirrors.Schemas{Subjects: len(names), Versions: -1}, ctx.Err()
	}
	if err = errors.Join(err, report.Err()); err != nil {
		return nil, fmt.Errorf("the source's schema registry: %w", err)
	}
	return &mirrors.Schemas{Subjects: report.Subjects, Versions: report.Versions}, nil
}

// schemaCopy copies the source's registry for a steward. It has a goroutine of its own, since a pass can take minutes.
type schemaCopy struct {
	woken chan struct{}

	// ends are those of the source's partitions that a cut-over saw last, and endsSince when it first saw them. The turn guards both.
	ends      map[wire.TopicPartition]wire.Offset
	endsSince time.Time

	mu       sync.Mutex
	last     schemaPass
	lastGood schemaPass
	compared string // the source with which all versions were compared, without a conflict since
	// comparedAt is when the last good pass over all versions began. A cut-over needs one from compareAfter on.
	comparedAt, compareAfter time.Time
	trouble                  trouble
	cancel                   context.CancelFunc // ends the pass that runs
}

// schemaPass is one comparison of the two registries, which has copied what was missing.
type schemaPass struct {
	source       string // the URL and the login
	began, ended time.Time
	isQuick      bool
	report       subjects.CopyReport
	err          error
}

func (d *definition) registryKey() string { return d.Request + d.Registry + " " + d.login }

// followSchemas runs until the steward ends.
func (w *reconciler) followSchemas() {
	c := &w.schemas
	for pause := time.Duration(0); sleep(w.ctx, pause, c.woken); {
		d := w.service.workingDefinition(w.service.image(), w.name)
		if pause = time.Second; !d.copiesSchemas() || d.IsPaused {
			continue
		}
		ctx, cancel := context.WithCancel(w.ctx)
		c.mu.Lock()
		c.cancel = cancel
		isQuick := c.compared == d.registryKey() && !c.comparedAt.Before(c.compareAfter)
		c.mu.Unlock()
		pass := schemaPass{source: d.registryKey(), began: time.Now(), isQuick: isQuick}
		from, err := w.service.connectRegistry(d)
		if err == nil {
			pass.report, err = w.service.opts.Registry.Client().Copy(ctx, from, subjects.CopyOptions{IsQuick: isQuick, DeletesOthers: true})
			from.Close()
		}
		pass.ended, pass.err = time.Now(), errors.Join(err, pass.report.Err())
		if ctx.Err() == nil {
			c.note(pass)
			pause = min(max(schemasPause, 2*pass.ended.Sub(pass.began)), maxTaskPause)
		}
		cancel()
	}
}

func (c *schemaCopy) note(pass schemaPass) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pass.isQuick {
		pass.report.LeftOut = c.lastGood.report.LeftOut // only a full pass reads all settings
	}
	if c.last = pass; pass.err == nil {
		c.lastGood, c.compared, c.trouble = pass, pass.source, trouble{}
		if !pass.isQuick {
			c.comparedAt = pass.began
		}
		return
	}
	if c.trouble.note("schemas are not copied: " + pass.err.Error()); pass.report.Err() != nil {
		c.compared = ""
	}
}

// restart ends the pass that runs, after a change of the mirror.
func (c *schemaCopy) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancel != nil {
		c.cancel()
	}
	signal(c.woken)
}

// describe adds the state of the copy to the status of a mirror.
func (c *schemaCopy) describe(d *definition, out *mirrors.Mirror) {
	if !d.copiesSchemas() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if good := &c.lastGood; good.source == d.registryKey() {
		out.Schemas = &mirrors.Schemas{Subjects: good.report.Subjects, Versions: good.report.Versions, CopiedAt: good.began.UTC()}
	}
	if text := c.trouble.lasting(); text != "" && !d.IsPaused {
		out.Problems = append(out.Problems, text)
	}
}

// hasAllSchemas reports whether a pass has found nothing missing, after the source's records had reached the ends of a sample.
// A pass that takes longer than an attempt counts for the attempts of the next half minute.
func (a *attempt) hasAllSchemas(s *sample) bool {
	c, begin := &a.schemas, time.Now()
	if !a.definition.copiesSchemas() {
		return true
	}
	if c.endsSince.IsZero() || !maps.Equal(c.ends, s.ends) {
		c.ends, c.endsSince = s.ends, begin
	}
	for ; time.Since(begin) < schemasWait && a.ctx.Err() == nil; sleep(a.ctx, minRetryPause, nil) {
		c.mu.Lock()
		c.compareAfter = c.endsSince
		pass, isCompared := c.last, !c.comparedAt.Before(c.endsSince)
		c.mu.Unlock()
		isRecent := !pass.began.Before(begin) || pass.ended.Sub(pass.began) > schemasWait/2 && time.Since(pass.ended) < 30*time.Second
		switch code := subjects.Code(pass.err); {
		case pass.source != a.definition.registryKey() || pass.began.Before(c.endsSince) || !isRecent:
		case pass.report.Err() != nil || code != 0 && (&subjects.Error{Code: code}).Status() < http.StatusInternalServerError:
			return a.refuse("the schemas differ from the source's, or cannot be read: " + pass.err.Error())
		case pass.err != nil:
			return a.wait("the schemas are being compared with the source: %v", pass.err)
		case pass.report.Added == 0 && isCompared:
			return a.hasSeenSchemas(pass.report)
		}
		signal(c.woken)
	}
	return a.wait("the schemas are being compared with the source")
}

// hasSeenSchemas refuses an empty list of subjects, which a registry also gives to a login without rights.
func (a *attempt) hasSeenSchemas(report subjects.CopyReport) bool {
	if report.Subjects == 0 {
		return a.refuse("the source's registry lists no subject to this login. Let it read them all, or give --registry '' to 'kraftgo mirror alter' if there are none")
	}
	if len(report.LeftOut) > 0 {
		a.warn("settings of the source's registry were not copied: %s", listed(report.LeftOut))
	}
	if n := len(report.OnlyHere); n > 0 {
		a.warn("the source's registry does not list the %s %s, so new versions may be missing here: it has deleted %s, or hides %[3]s from this login",
			plural.Noun(n, "subject"), listed(report.OnlyHere), plural.Pick(n, "it", "them"))
	}
	return true
}

// warnOfOldSchemas says in a failover from when on schemas may be missing.
func (a *attempt) warnOfOldSchemas() {
	var status mirrors.Mirror
	if a.schemas.describe(a.definition, &status); status.Schemas != nil {
		a.warn("schemas that the source's registry has got after %s are missing here; 'kraftgo schema import' adds them if it answers again", status.Schemas.CopiedAt.Format(time.DateTime+" UTC"))
	} else if a.definition.copiesSchemas() {
		a.warn("this controller has not been able to compare the schemas with the source, so some may be missing; 'kraftgo schema import' adds them if its registry answers again")
	}
}
