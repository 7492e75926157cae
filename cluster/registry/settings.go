package registry

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	store "github.com/kraftgo/kraftgo/coordinator/registry"
)

// config is the configuration of a subject or of the registry, as it is stored, and as GET returns it.
type config struct {
	Level     compatibility.Level `json:"compatibilityLevel,omitempty"`
	Normalize *bool               `json:"normalize,omitempty"`
	// Policy is "" or [subjects.StrictPolicy], which mean the same.
	Policy string `json:"compatibilityPolicy,omitempty"`
	// Group is the name of a property of the metadata. A schema is checked only against those with the same value of it.
	Group            string          `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  json.RawMessage `json:"defaultMetadata,omitempty"`
	OverrideMetadata json.RawMessage `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet,omitempty"`
}

func (c *config) objects() [4]*json.RawMessage {
	return [...]*json.RawMessage{&c.DefaultMetadata, &c.OverrideMetadata, &c.DefaultRuleSet, &c.OverrideRuleSet}
}

// over returns c with the values of another configuration where it has none.
func (c config) over(other config) config {
	c.Level, c.Normalize, c.Group = cmp.Or(c.Level, other.Level), cmp.Or(c.Normalize, other.Normalize), cmp.Or(c.Group, other.Group)
	c.Policy = cmp.Or(c.Policy, other.Policy)
	for i, o := range c.objects() {
		if isMissing(*o) {
			*o = *other.objects()[i]
		}
	}
	return c
}

func ownConfig(tx *store.Tx, subject string) (c config, ok bool) {
	ok = tx.Setting(store.Config, subject, &c)
	return c, ok
}

func configInForce(tx *store.Tx, subject string) config {
	own, _ := ownConfig(tx, subject)
	global, _ := ownConfig(tx, "")
	return own.over(global).over(config{Level: compatibility.Backward})
}

// configChange is the body of PUT /config, or an imported configuration.
type configChange struct {
	config
	Compatibility compatibility.Level `json:"compatibility,omitempty"`
	// These change what a registry accepts or serves, so they must not be ignored.
	Alias          string `json:"alias,omitempty"`
	ValidateFields bool   `json:"validateFields,omitempty"`
}

// checked returns the configuration of a change.
func (q configChange) checked() (c config, err error) {
	if q.Alias != "" || q.ValidateFields {
		return c, failure(subjects.CodeNotPermitted, "This registry has neither the setting alias nor validateFields.")
	}
	c = q.config
	c.Policy = strings.ToUpper(c.Policy)
	if c.Policy != "" && c.Policy != subjects.StrictPolicy {
		return c, failure(subjects.CodeNotPermitted, "This registry has only the compatibilityPolicy STRICT. To add properties to a JSON Schema, "+
			"give its objects \"additionalProperties\": false, or choose the level FORWARD or NONE.")
	}
	if name := cmp.Or(q.Compatibility, q.Level); name != "" {
		if c.Level, err = compatibility.ParseLevel(string(name)); err != nil {
			return c, failure(subjects.CodeInvalidLevel, "Invalid compatibility level: %v.", err)
		}
	}
	if len(c.Group) > maxSubjectBytes {
		return c, failure(subjects.CodeTooLarge, "compatibilityGroup has at most %d bytes.", maxSubjectBytes)
	}
	for _, o := range c.objects() {
		if _, err := decodeObject(*o); err != nil {
			return c, err
		} else if isMissing(*o) {
			*o = nil
		}
	}
	return c, nil
}

// replaceConfig stores an imported configuration, and reports whether that has changed anything.
func (c *call) replaceConfig(tx *store.Tx, subject string, imported subjects.Config) (isChanged bool, _ error) {
	var q configChange
	text, _ := json.Marshal(imported) // all parts were JSON
	if err := json.Unmarshal(text, &q); err != nil {
		return false, failure(subjects.CodeBadRequest, "The configuration of subject '%s' cannot be read: %v.", subject, err)
	}
	next, err := q.checked()
	if e, ok := err.(*subjects.Error); ok {
		return false, failure(e.Code, "The configuration of subject '%s' cannot be imported. %s", subject, e.Message)
	}
	last, _ := ownConfig(tx, subject)
	before, _ := json.Marshal(last)
	if after, _ := json.Marshal(next); string(before) == string(after) {
		return false, nil
	}
	if reflect.ValueOf(next).IsZero() {
		tx.SetSetting(store.Config, subject, nil)
	} else {
		tx.SetSetting(store.Config, subject, next)
	}
	return true, nil
}

// needSettingsRead lets every caller read the settings of the registry, and those of a subject that it may read or alter.
func (c *call) needSettingsRead() error {
	if c.subject == "" || c.allows(auth.Alter, topicOf(c.subject)) {
		return nil
	}
	return c.needRead(c.subject)
}

func (c *call) needConfigChange() error {
	if c.subject == "" {
		return c.need(auth.Alter, auth.ClusterResource)
	}
	return c.need(auth.Alter, topicOf(c.subject))
}

func (c *call) noConfig() error {
	return failure(subjects.CodeNoConfig, "Subject '%s' does not have subject-level compatibility configured.", c.subject)
}

func (c *call) getConfig() (any, error) {
	if err := c.needSettingsRead(); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) (config, error) {
		if c.subject == "" || c.flag("defaultToGlobal") {
			return configInForce(tx, c.subject), nil
		}
		own, ok := ownConfig(tx, c.subject)
		if !ok {
			return own, c.noConfig()
		}
		return own, nil
	})
}

// putConfig keeps the values that the request does not have.
func (c *call) putConfig() (any, error) {
	var q configChange
	if err := cmp.Or(c.needConfigChange(), c.decodeBody(&q)); err != nil {
		return nil, err
	}
	next, err := q.checked()
	if err := cmp.Or(err, next.checkShapes()); err != nil {
		return nil, err
	}
	if reflect.ValueOf(next).IsZero() {
		return nil, failure(subjects.CodeInvalidLevel, "The request has no setting. Send a level as {\"compatibility\": \"FULL\"}.")
	}
	response := configChange{config: next, Compatibility: next.Level}
	response.Level = ""
	_, err = update(c, func(tx *store.Tx) (struct{}, error) {
		last, _ := ownConfig(tx, c.subject)
		tx.SetSetting(store.Config, c.subject, next.over(last))
		return struct{}{}, c.checkMode(tx, c.subject, readWrite, importing)
	})
	if err == nil {
		c.audit("configuration of schemas changed", "subject", c.subject, "level", next.Level)
	}
	return response, err
}

func (c *call) deleteConfig() (any, error) {
	if err := c.needConfigChange(); err != nil {
		return nil, err
	}
	last, err := update(c, func(tx *store.Tx) (config, error) {
		last, ok := ownConfig(tx, c.subject)
		if c.subject == "" {
			last = configInForce(tx, "")
		} else if !ok {
			return last, failure(subjects.CodeNoSubject, "Subject '%s' has no configuration of its own.", c.subject)
		}
		tx.SetSetting(store.Config, c.subject, nil)
		return last, c.checkMode(tx, c.subject, readWrite, importing)
	})
	if err == nil {
		c.audit("configuration of schemas removed", "subject", c.subject)
	}
	return last, err
}

// mode says which changes a subject takes.
type mode string

const (
	readWrite mode = "READWRITE"
	readOnly  mode = "READONLY"
	importing mode = "IMPORT"
	// readOnlyOverride, as the mode of the registry, also holds for subjects with a mode of their own.
	readOnlyOverride mode = "READONLY_OVERRIDE"
)

func (m mode) check() error {
	if !slices.Contains([]mode{readWrite, readOnly, importing, readOnlyOverride}, m) {
		return failure(subjects.CodeInvalidMode, "Invalid mode: want READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.")
	}
	return nil
}

// replaceMode stores an imported mode, and reports whether that has changed anything. "" removes it.
func replaceMode(tx *store.Tx, subject string, next mode) (isChanged bool, _ error) {
	switch next {
	case ownMode(tx, subject):
		return false, nil
	case "":
		tx.SetSetting(store.Mode, subject, nil)
		return true, nil
	}
	tx.SetSetting(store.Mode, subject, next)
	return true, next.check()
}

type modeBody struct {
	Mode mode `json:"mode"`
}

func ownMode(tx *store.Tx, subject string) (m mode) {
	tx.Setting(store.Mode, subject, &m)
	return m
}

// modeInForce also returns the name of a mirror, if that decides.
func (c *call) modeInForce(tx *store.Tx, subject string) (_ mode, mirror string) {
	if mirror = c.s.opts.Mirror(c.s.opts.Image()); mirror != "" {
		return readOnly, mirror
	}
	global := ownMode(tx, "")
	if global == readOnlyOverride {
		return global, ""
	}
	return cmp.Or(ownMode(tx, subject), global, readWrite), ""
}

// checkMode returns an error unless a subject is in one of some modes.
func (c *call) checkMode(tx *store.Tx, subject string, wanted ...mode) error {
	m, mirror := c.modeInForce(tx, subject)
	what := "Subject '" + subject + "'"
	if subject == "" {
		what = "The registry"
	}
	switch {
	case slices.Contains(wanted, m):
		return nil
	case mirror != "":
		return failure(subjects.CodeNotPermitted, "%s is in read-only mode, since the mirror %q copies a registry into this one. Make the change at the source, or after the cut-over.", what, mirror)
	case m == importing:
		return failure(subjects.CodeNotPermitted, "%s is in import mode, which takes only schemas with an id. 'kraftgo schema mode' changes that.", what)
	case m == readWrite:
		return failure(subjects.CodeNotPermitted, "%s is not in import mode, so a schema cannot choose its id. 'kraftgo schema mode' changes that.", what)
	}
	return failure(subjects.CodeNotPermitted, "%s is in read-only mode. 'kraftgo schema mode' changes that.", what)
}

func (c *call) getMode() (any, error) {
	if err := c.needSettingsRead(); err != nil {
		return nil, err
	}
	return view(c, func(tx *store.Tx) (modeBody, error) {
		if c.subject != "" && !c.flag("defaultToGlobal") {
			if own := ownMode(tx, c.subject); own != "" {
				return modeBody{own}, nil
			}
			return modeBody{}, failure(subjects.CodeNoMode, "Subject '%s' does not have subject-level mode configured.", c.subject)
		}
		m, _ := c.modeInForce(tx, c.subject)
		return modeBody{m}, nil
	})
}

func (c *call) putMode() (any, error) {
	var q modeBody
	if err := cmp.Or(c.need(auth.Alter, auth.ClusterResource), c.decodeBody(&q)); err != nil {
		return nil, err
	}
	q.Mode = mode(strings.ToUpper(string(q.Mode)))
	if err := q.Mode.check(); err != nil {
		return nil, err
	}
	_, err := update(c, func(tx *store.Tx) (struct{}, error) {
		if last, _ := c.modeInForce(tx, c.subject); q.Mode == importing && last != importing && !c.flag("force") {
			prefix := ""
			if c.subject != "" {
				prefix = c.subject + "\x00"
			}
			for v := range tx.AllVersions(prefix, "") {
				if !v.IsDeleted {
					return struct{}{}, failure(subjects.CodeNotPermitted, "Cannot import since found existing subjects, such as '%s'. Set force=true to import nevertheless.", v.Subject)
				}
			}
		}
		tx.SetSetting(store.Mode, c.subject, q.Mode)
		return struct{}{}, nil
	})
	if err == nil {
		c.audit("mode of schemas changed", "subject", c.subject, "mode", q.Mode)
	}
	return q, err
}

func (c *call) deleteMode() (any, error) {
	if err := c.need(auth.Alter, auth.ClusterResource); err != nil {
		return nil, err
	}
	last, err := update(c, func(tx *store.Tx) (modeBody, error) {
		last := ownMode(tx, c.subject)
		if last == "" && c.subject != "" {
			return modeBody{}, failure(subjects.CodeNoSubject, "Subject '%s' has no mode of its own.", c.subject)
		}
		tx.SetSetting(store.Mode, c.subject, nil)
		return modeBody{cmp.Or(last, readWrite)}, nil
	})
	if err == nil {
		c.audit("mode of schemas removed", "subject", c.subject)
	}
	return last, err
}
