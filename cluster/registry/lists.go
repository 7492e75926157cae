package registry

import (
	"iter"
	"slices"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// readableSubjects returns the versions of each subject with the prefix of the query that the caller may read.
func (c *call) readableSubjects(tx *store.Tx) iter.Seq[[]store.Version] {
	return func(yield func([]store.Version) bool) {
		var versions []store.Version
		next := func() bool { return len(versions) == 0 || !c.reads(versions[0].Subject) || yield(versions) }
		for v := range tx.AllVersions(c.subjectPrefix(), c.query.Get("after")) {
			if len(versions) > 0 && versions[0].Subject != v.Subject {
				if !next() {
					return
				}
				versions = nil
			}
			versions = append(versions, v)
		}
		next()
	}
}

func (c *call) listSubjects() (any, error) {
	return view(c, func(tx *store.Tx) ([]string, error) {
		var names []string
		for versions := range c.readableSubjects(tx) {
			if c.shows(!slices.ContainsFunc(versions, func(v store.Version) bool { return !v.IsDeleted })) {
				names = append(names, versions[0].Subject)
			}
		}
		return page(c, names), nil
	})
}

func (c *call) listSchemas() (any, error) {
	return view(c, func(tx *store.Tx) ([]subjects.Version, error) {
		var chosen []store.Version
		for versions := range c.readableSubjects(tx) {
			versions = slices.DeleteFunc(versions, func(v store.Version) bool { return !c.shows(v.IsDeleted) })
			if c.flag("latestOnly") && len(versions) > 0 {
				versions = versions[len(versions)-1:]
			}
			chosen = append(chosen, versions...)
		}
		out, bytes := []subjects.Version{}, 0
		for _, v := range page(c, chosen) {
			described, err := c.describeVersion(tx, v)
			if err != nil {
				return nil, err
			}
			if bytes += len(described.Text) + len(described.Metadata) + len(described.RuleSet); bytes > maxResponseBytes {
				return nil, responseTooLarge()
			}
			out = append(out, described)
		}
		return out, nil
	})
}

// maxPageSubjects limits a response of pageSubjects.
const maxPageSubjects = 1000

// pageSubjects returns a [subjects.Page] with the subjects that follow the query after.
func (c *call) pageSubjects() (any, error) {
	limit, err := strconv.Atoi(c.query.Get("limit"))
	if err != nil || limit < 1 || limit > maxPageSubjects {
		limit = maxPageSubjects
	}
	return view(c, func(tx *store.Tx) (subjects.Page, error) {
		out := subjects.Page{Subjects: []subjects.Subject{}}
		for versions := range c.readableSubjects(tx) {
			if out.HasMore = len(out.Subjects) == limit; out.HasMore {
				break
			}
			s := subjects.Subject{Name: versions[0].Subject}
			for _, v := range versions {
				s.Versions = append(s.Versions, subjects.ShortVersion{Number: v.Number, ID: v.ID, IsDeleted: v.IsDeleted})
			}
			if newest := tx.Schema(versions[len(versions)-1].ID); newest != nil {
				s.Type = newest.Type
			}
			tx.Setting(store.Config, s.Name, &s.Config)
			tx.Setting(store.Mode, s.Name, &s.Mode)
			out.Subjects = append(out.Subjects, s)
		}
		return out, nil
	})
}

// listSettings returns the [subjects.Settings] of the subjects that the caller may read.
func (c *call) listSettings() (any, error) {
	return view(c, func(tx *store.Tx) (subjects.Settings, error) {
		out := subjects.Settings{Modes: map[string]string{}, Configs: map[string]subjects.Config{}}
		for _, name := range tx.SubjectsWith(store.Mode) {
			if c.reads(name) {
				out.Modes[name] = string(ownMode(tx, name))
			}
		}
		for _, name := range tx.SubjectsWith(store.Config) {
			var own subjects.Config
			if c.reads(name) && len(tx.Versions(name)) == 0 && tx.Setting(store.Config, name, &own) {
				out.Configs[name] = own
			}
		}
		return out, nil
	})
}

// usesOfSchema returns the versions with the id of the path that the caller may read.
func (c *call) usesOfSchema() ([]store.Version, error) {
	return view(c, func(tx *store.Tx) (out []store.Version, _ error) {
		s, _, err := c.readableSchema(tx, "ids", c.params[0])
		if err != nil {
			return nil, err
		}
		for v := range tx.Uses(s.ID, "") {
			if c.shows(v.IsDeleted) && c.reads(v.Subject) {
				out = append(out, v)
			}
		}
		return out, nil
	})
}

func (c *call) getSubjectsOfSchema() (any, error) {
	uses, err := c.usesOfSchema()
	var names []string
	for _, v := range uses {
		names = append(names, v.Subject)
	}
	return page(c, slices.Compact(names)), err
}

func (c *call) getVersionsOfSchema() (any, error) {
	uses, err := c.usesOfSchema()
	var out []map[string]any
	for _, v := range uses {
		out = append(out, map[string]any{"subject": v.Subject, "version": v.Number})
	}
	return page(c, out), err
}
