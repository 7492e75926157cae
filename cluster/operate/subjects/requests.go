package subjects

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"
)

// parallelRequests is how many requests a client sends at once when it reads many subjects.
const parallelRequests = 8

// segment returns "/" and a subject as a part of a path, or "" for the empty subject.
func segment(subject string) string {
	if subject == "" {
		return ""
	}
	return "/" + url.PathEscape(subject)
}

func versionPath(subject string, number int32) string {
	if number == Latest {
		return "/subjects" + segment(subject) + "/versions/latest"
	}
	return "/subjects" + segment(subject) + "/versions/" + strconv.Itoa(int(number))
}

func get[T any](ctx context.Context, c *Client, path string) (out T, err error) {
	err = c.Do(ctx, http.MethodGet, path, nil, &out)
	return out, err
}

// Names returns the sorted names of the subjects, with or without those whose versions are all deleted softly.
func (c *Client) Names(ctx context.Context, withDeleted bool) ([]string, error) {
	names, err := get[[]string](ctx, c, "/subjects?deleted="+strconv.FormatBool(withDeleted))
	slices.Sort(names)
	return slices.Compact(names), err
}

// Version returns a version of a subject, or [Latest]. A version with a number may be deleted softly.
func (c *Client) Version(ctx context.Context, subject string, number int32) (Version, error) {
	if v, ok := c.Preloaded(subject, number); ok {
		return v, nil
	}
	return get[Version](ctx, c, versionPath(subject, number)+"?deleted="+strconv.FormatBool(number != Latest))
}

// Numbers returns the numbers of a subject's versions that are not deleted, sorted. If there are none, the error is [IsNotFound].
func (c *Client) Numbers(ctx context.Context, subject string) ([]int32, error) {
	numbers, err := get[[]int32](ctx, c, "/subjects"+segment(subject)+"/versions")
	slices.Sort(numbers)
	return numbers, err
}

// Schema returns the schema with an id.
func (c *Client) Schema(ctx context.Context, id int32) (Schema, error) {
	return get[Schema](ctx, c, fmt.Sprintf("/schemas/ids/%d", id))
}

// Uses returns subject and number of the versions that have a schema.
func (c *Client) Uses(ctx context.Context, id int32) ([]Version, error) {
	return get[[]Version](ctx, c, fmt.Sprintf("/schemas/ids/%d/versions", id))
}

// Referrers returns subject and number of the versions that refer to a version, and are not deleted.
func (c *Client) Referrers(ctx context.Context, subject string, number int32) (out []Version, _ error) {
	ids, err := get[[]int32](ctx, c, versionPath(subject, number)+"/referencedby")
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		uses, err := c.Uses(ctx, id)
		if err != nil {
			return nil, err
		}
		out = append(out, uses...)
	}
	return out, nil
}

// Lookup returns the version of a subject that has a schema. If there is none, the error is [IsNotFound].
func (c *Client) Lookup(ctx context.Context, subject string, s Schema, normalize bool) (v Version, err error) {
	err = c.Do(ctx, http.MethodPost, "/subjects"+segment(subject)+normalizing(normalize), s, &v)
	return v, err
}

// normalizing leaves the query out if it is false, so that the subject's configuration decides.
func normalizing(normalize bool) string {
	if normalize {
		return "?normalize=true"
	}
	return ""
}

// Register adds a schema to a subject unless that has it, and returns its id. Not every registry returns more.
func (c *Client) Register(ctx context.Context, subject string, s Schema, normalize bool) (v Version, err error) {
	err = c.Do(ctx, http.MethodPost, "/subjects"+segment(subject)+"/versions"+normalizing(normalize), s, &v)
	return v, err
}

// Check says whether the level of a subject allows a schema as its next version.
func (c *Client) Check(ctx context.Context, subject string, s Schema) (v Verdict, err error) {
	err = c.Do(ctx, http.MethodPost, "/compatibility/subjects"+segment(subject)+"/versions?verbose=true", s, &v)
	// Apicurio 2 checks only against one version, and applies a transitive level at the registration.
	if isNoRoute(err) && Code(err) != CodeNoSubject {
		err = c.Do(ctx, http.MethodPost, "/compatibility"+versionPath(subject, Latest)+"?verbose=true", s, &v)
	}
	if Code(err) == CodeNoSubject {
		return Verdict{IsCompatible: true}, nil
	}
	return v, err
}

// DeleteSubject deletes all versions softly, or permanently after that, and returns their numbers.
func (c *Client) DeleteSubject(ctx context.Context, subject string, isPermanent bool) (numbers []int32, err error) {
	err = c.Do(ctx, http.MethodDelete, "/subjects"+segment(subject)+"?permanent="+strconv.FormatBool(isPermanent), nil, &numbers)
	return numbers, err
}

// DeleteVersion deletes a version softly, or permanently after that. It takes no [Latest], since a request that is
// repeated would delete a second version.
func (c *Client) DeleteVersion(ctx context.Context, subject string, number int32, isPermanent bool) error {
	if number < 1 {
		return fmt.Errorf("version %d: want a number from 1 on", number)
	}
	return c.Do(ctx, http.MethodDelete, versionPath(subject, number)+"?permanent="+strconv.FormatBool(isPermanent), nil, nil)
}

// Config returns the own configuration of a subject, or nil. The empty subject is the whole registry.
func (c *Client) Config(ctx context.Context, subject string) (Config, error) {
	config, err := get[Config](ctx, c, "/config"+segment(subject))
	if subject != "" && IsNotFound(err) {
		return nil, nil
	}
	return config, err
}

// SetLevel sets the level of compatibility of a subject, or of the registry. The level "" removes the configuration.
func (c *Client) SetLevel(ctx context.Context, subject, level string) error {
	if level == "" {
		return c.Do(ctx, http.MethodDelete, "/config"+segment(subject), nil, nil)
	}
	return c.Do(ctx, http.MethodPut, "/config"+segment(subject), map[string]string{"compatibility": level}, nil)
}

// Mode returns the mode that is in force for a subject, or for the registry.
func (c *Client) Mode(ctx context.Context, subject string) (string, error) {
	body, err := get[struct{ Mode string }](ctx, c, "/mode"+segment(subject)+"?defaultToGlobal=true")
	return body.Mode, err
}

// OwnMode is Mode, but returns "" for a subject that has no mode of its own.
func (c *Client) OwnMode(ctx context.Context, subject string) (string, error) {
	body, err := get[struct{ Mode string }](ctx, c, "/mode"+segment(subject))
	if subject != "" && IsNotFound(err) {
		return "", nil
	}
	return body.Mode, err
}

// OwnModes returns the modes of the subjects that have their own, and that this login may read. Only kraftgo's
// registry has this request.
func (c *Client) OwnModes(ctx context.Context) (map[string]string, error) {
	settings, err := get[Settings](ctx, c, "/kraftgo/settings")
	return settings.Modes, err
}

// SetMode sets the mode of a subject, or of the registry. The mode "" removes that of a subject.
func (c *Client) SetMode(ctx context.Context, subject, mode string, force bool) error {
	if mode == "" {
		return c.Do(ctx, http.MethodDelete, "/mode"+segment(subject), nil, nil)
	}
	return c.Do(ctx, http.MethodPut, "/mode"+segment(subject)+"?force="+strconv.FormatBool(force), map[string]string{"mode": mode}, nil)
}

// Subjects returns the subjects with a prefix, sorted, also those that are deleted softly. Other registries than
// kraftgo's need four requests for each subject, and give the id of its newest version only.
func (c *Client) Subjects(ctx context.Context, prefix string) ([]Subject, error) {
	out, err := c.ownSubjects(ctx, prefix)
	if !isNoRoute(err) {
		return out, err
	}
	names, err := c.Names(ctx, true)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	out, err = inParallel(ctx, names, c.subjectWithNewest)
	return slices.DeleteFunc(out, func(s Subject) bool { return len(s.Versions) == 0 }), err
}

// SubjectsNamed is Subjects for some names, in their order. A subject has no versions if it does not
// exist, or if kraftgo's registry hides it from this login.
func (c *Client) SubjectsNamed(ctx context.Context, names ...string) ([]Subject, error) {
	neighbors := c.readNeighbors(ctx, names)
	return inParallel(ctx, names, func(ctx context.Context, name string) (Subject, error) {
		if s, ok := neighbors[name]; ok {
			return s, nil
		}
		// A name sorts before all others that begin with it.
		page, err := get[Page](ctx, c, "/kraftgo/subjects?"+url.Values{"subjectPrefix": {name}, "limit": {"1"}}.Encode())
		switch {
		case isNoRoute(err):
			return c.subjectWithNewest(ctx, name)
		case len(page.Subjects) > 0 && page.Subjects[0].Name == name:
			return page.Subjects[0], err
		}
		return Subject{Name: name}, err
	})
}

// readNeighbors returns, by name, a page of kraftgo's registry that begins after the first of some names. The rows
// of a list are usually all in it. It returns nothing after an error, or if there are only a few names.
func (c *Client) readNeighbors(ctx context.Context, names []string) map[string]Subject {
	if len(names) <= parallelRequests {
		return nil
	}
	// Subjects that are deleted softly may lie between the names.
	query := url.Values{"after": {slices.Min(names)}, "limit": {strconv.Itoa(2 * len(names))}}
	page, _ := get[Page](ctx, c, "/kraftgo/subjects?"+query.Encode())
	out := map[string]Subject{}
	for _, s := range page.Subjects {
		out[s.Name] = s
	}
	return out
}

// subjectWithNewest is subject with the type and the id of the newest version.
func (c *Client) subjectWithNewest(ctx context.Context, name string) (Subject, error) {
	s, err := c.subject(ctx, name)
	if err != nil || len(s.Versions) == 0 {
		return s, err
	}
	newest := &s.Versions[len(s.Versions)-1]
	v, err := c.Version(ctx, name, newest.Number)
	s.Type, newest.ID = string(v.Format()), v.ID
	return s, err
}

// ownSubjects is Subjects for kraftgo's registry.
func (c *Client) ownSubjects(ctx context.Context, prefix string) (out []Subject, _ error) {
	for after := ""; ; after = out[len(out)-1].Name {
		page, err := get[Page](ctx, c, "/kraftgo/subjects?"+url.Values{"subjectPrefix": {prefix}, "after": {after}}.Encode())
		if out = append(out, page.Subjects...); err != nil || !page.HasMore || len(page.Subjects) == 0 {
			return out, err
		}
	}
}

// subject returns the configuration of a subject and the numbers of its versions. It has none if it does not exist.
// An unknown path does not say that: a proxy may have decoded a slash in the name.
func (c *Client) subject(ctx context.Context, name string) (s Subject, _ error) {
	var lists [2][]int32
	// The live versions are read last, so that a version that is registered meanwhile does not seem deleted.
	for i, query := range []string{"?deleted=true", ""} {
		var err error
		if lists[i], err = get[[]int32](ctx, c, "/subjects"+segment(name)+"/versions"+query); err != nil && (!IsNotFound(err) || Code(err) == CodeNoRoute) {
			return s, err
		}
		slices.Sort(lists[i])
	}
	for _, number := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists[:]...)))) {
		_, isLive := slices.BinarySearch(lists[1], number)
		s.Versions = append(s.Versions, ShortVersion{Number: number, IsDeleted: !isLive})
	}
	config, err := c.Config(ctx, name)
	s.Name, s.Config = name, config
	return s, err
}

// inParallel returns the results of read for some subjects, in their order.
func inParallel[T any](ctx context.Context, names []string, read func(context.Context, string) (T, error)) ([]T, error) {
	out := make([]T, len(names))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i, name := range names {
		group.Go(func() (err error) {
			if out[i], err = read(ctx, name); err != nil {
				return fmt.Errorf("subject %q: %w", name, err)
			}
			return nil
		})
	}
	return out, group.Wait()
}
