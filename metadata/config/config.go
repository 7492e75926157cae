// Package config has a table of all settings of kraftgo, with their types, ranges, defaults, scopes
// and documentation. A setting has the name that it has in Kafka, if Kafka has it. The package does
// not have the values that are set; control.Settings finds these.
//
// # Scopes
//
//   - [Topic]: set on a topic. The default comes from a broker setting, which is called its synonym
//     ([Key.Synonyms]);
//   - [Broker]: read from flags, environment variables and a file when the broker starts. If
//     [Key.Dynamic] is not [ReadOnly], the setting can also be changed while the broker runs;
//   - [Group]: set on a consumer group;
//   - [ClientMetrics]: set on a subscription to the metrics of clients (KIP-714).
//
// # What if
//
//   - a name is unknown: [Lookup] returns nil, and the callers refuse the name with an error that
//     has the most similar known name;
//   - a value has the wrong type or is out of range: [Key.Check] returns an error that says which
//     values are allowed;
//   - a setting of Kafka has no meaning in kraftgo, such as the size of a thread pool: it is in the
//     table, so that kraftgo can read a server.properties of Kafka. Its [Support] is [Ignored] or
//     [NotBuilt]. If such a setting is set, this is logged.
package config

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Type is the type of a setting's value. The numbers are those in DescribeConfigs responses
// (KIP-569).
type Type int8

// The types.
const (
	Boolean  Type = 1
	String   Type = 2
	Int      Type = 3
	Short    Type = 4
	Long     Type = 5
	Double   Type = 6
	List     Type = 7
	Class    Type = 8
	Password Type = 9
)

// String returns the name that Kafka's documentation uses.
func (t Type) String() string {
	return [...]string{"", "boolean", "string", "int", "short", "long", "double", "list", "class", "password"}[t]
}

// Scope is the type of resource on which a setting is set.
type Scope uint8

// The scopes.
const (
	Topic Scope = iota
	Broker
	Group
	ClientMetrics
)

// String returns the scope's name.
func (s Scope) String() string { return [...]string{"topic", "broker", "group", "client metrics"}[s] }

// Dynamic says how a broker setting can be changed while the broker runs (KIP-226).
type Dynamic uint8

// The ways in which a broker setting can be changed. A setting that has an effect is ReadOnly only
// for one of these reasons:
//   - it describes one node or its machine: addresses, directories, sizes of memory and disks;
//   - it is about authentication, authorization or the audit log, which a client that may alter
//     settings must not reach;
//   - broker.session.timeout.ms and broker.heartbeat.interval.ms are the terms of a lease, and a
//     broker that is cut off would not learn that its lease has become shorter;
//   - log.flush.scheduler.interval.ms is only the default of log.flush.interval.ms, which can change.
const (
	ReadOnly    Dynamic = iota // not at all: the broker reads it when it starts
	PerBroker                  // for one broker, or for all
	OneBroker                  // for one broker only
	ClusterWide                // for one broker or for all, as PerBroker, but all brokers should have the same value
)

// Support says whether a setting has an effect in this version of kraftgo.
type Support uint8

// The values of Support.
const (
	InForce          Support = iota // the setting does what [Key.Doc] says
	Ignored                         // any valid value is accepted, and has no effect
	NotBuilt                        // kraftgo does not have the feature yet: only the default is accepted, with which the feature is off
	NotBuiltSecurity                // as NotBuilt, but the feature would protect the cluster; such a setting must never become Ignored, or operators would believe that they are protected
)

// Origin is the program that has introduced a setting. The zero value is an empty cell, which fails a test.
type Origin uint8

// The origins.
const (
	Kafka     Origin = iota + 1 // Apache Kafka
	Confluent                   // Confluent's server
	Kraftgo
)

// Key is the description of one setting, like a ConfigKey of Kafka's ConfigDef. It never changes.
type Key struct {
	Name        string
	Scope       Scope
	Type        Type
	Default     string              // the default as text
	NullDefault bool                // the setting has no default value, and Default is empty
	Min         float64             // see Max
	Max         float64             // a number must lie between Min and Max, both included; if both are 0, any number is valid
	NotZero     bool                // 0 is not valid, although it lies between Min and Max
	TakesLess   bool                // a number below Min is valid, as in Kafka, and Min is in force for it
	TakesMore   bool                // the same for a number above Max
	Form        *regexp.Regexp      // each element of a list must match this expression; nil: any element is valid
	FormDoc     string              // says which elements Form matches, for error messages
	Verify      func(string) string // returns what is wrong with the value of a string or list, or "" if it is valid; nil: any value is valid
	OneOf       []string            // the valid values of a string or of the elements of a list; nil: any value is valid
	Dynamic     Dynamic
	// Level is the lowest level of the feature kraftgo.version at which the metadata may have the
	// setting. It is 0 only for a broker setting that no request can change.
	Level int16
	// Synonyms are the broker settings from which the default of a topic setting comes. The first
	// one that is set gives the default.
	Synonyms []Synonym
	Support  Support
	Reason   string // why Support is not InForce; else ""
	Internal bool   // DescribeConfigs returns the setting only if it has been set, as in Kafka
	Origin   Origin
	Mirror   MirrorRule
	// WhyNotCopied is what a mirror reports if its source has a setting with [NeverCopy]; "": nothing.
	WhyNotCopied string
	// Export says whether 'kraftgo export' and backups have a setting of a topic or group.
	Export Transfer
	// Migration says whether MirrorMaker sends a topic setting to Apache Kafka. It omits those that
	// Kafka may refuse, and those that MirrorMaker omits by default.
	Migration Transfer
	Loss      Loss
	Doc       string // what the setting does; users get [Key.Documentation]
}

// Synonym is a broker setting that gives the default of a topic setting. Its value times Multiply
// is the value in the unit of the topic setting. For example, Multiply converts hours to
// milliseconds.
type Synonym struct {
	Name     string
	Multiply int64
}

// IsOwn reports whether only kraftgo has the setting.
func (k *Key) IsOwn() bool { return k.Origin == Kraftgo }

// OwnMark tells users that only kraftgo has a setting.
const OwnMark = "(kraftgo's own)"

// Documentation returns what the setting does, and whether only kraftgo has it.
func (k *Key) Documentation() string {
	if k.IsOwn() {
		return k.Doc + " " + OwnMark
	}
	return k.Doc
}

// Sensitive reports whether the value is secret and must never be shown.
func (k *Key) Sensitive() bool { return k.Type == Password }

// InvalidValueError is the type of the errors for invalid values.
type InvalidValueError struct {
	Name  string // the name of the setting
	Value string
	Want  string // says which values are valid
}

// Error returns the text that Kafka's ConfigException has, since clients show it to their users. It
// does not contain the value of a password.
func (e *InvalidValueError) Error() string {
	if k := Lookup(Broker, e.Name); k != nil && k.Sensitive() {
		return fmt.Sprintf("Invalid value [hidden] for configuration %s: %s", e.Name, e.Want)
	}
	return fmt.Sprintf("Invalid value %s for configuration %s: %s", e.Value, e.Name, e.Want)
}

// Check returns an *[InvalidValueError] if the value is not valid for the setting, or else nil.
func (k *Key) Check(value string) error {
	if err := k.checkValue(value); err != nil {
		return err
	}
	if (k.Support == NotBuilt || k.Support == NotBuiltSecurity) && !k.isDefault(value) {
		want := "It must be left out"
		if k.Default != "" {
			want += ", or " + k.Default
		}
		return &InvalidValueError{Name: k.Name, Value: value, Want: want + ": " + k.Reason}
	}
	return nil
}

// isDefault reports whether a value is empty, or equal to the default.
func (k *Key) isDefault(value string) bool {
	value = k.Canonical(value)
	return value == "" || value == k.Default
}

// checkValue does the checks of Check that do not depend on Support.
func (k *Key) checkValue(value string) error {
	bad := func(format string, args ...any) error {
		return &InvalidValueError{Name: k.Name, Value: value, Want: fmt.Sprintf(format, args...)}
	}
	v := strings.TrimSpace(value)
	switch k.Type {
	case Boolean:
		if !strings.EqualFold(v, "true") && !strings.EqualFold(v, "false") {
			return bad("Expected value to be either true or false")
		}
	case Int, Short, Long:
		bits := map[Type]int{Int: 32, Short: 16, Long: 64}[k.Type]
		n, err := strconv.ParseInt(v, 10, bits)
		if err != nil {
			return bad("Not a number of type %s", strings.ToUpper(k.Type.String()))
		}
		return k.checkRange(float64(n), bad)
	case Double:
		n, err := strconv.ParseFloat(v, 64)
		if err != nil || math.IsNaN(n) || strings.Contains(v, "_") {
			return bad("Not a number of type DOUBLE")
		}
		return k.checkRange(n, bad)
	case List:
		if want := k.checkElements(v); want != "" {
			return bad("%s", want)
		}
		for _, s := range SplitList(v) {
			if !k.allowed(s) {
				return bad("String must be one of: %s", strings.Join(k.OneOf, ", "))
			}
			// A list of replicas can also be a single *, which stands for all replicas.
			if k.Form != nil && (v != "*" || k.Form != replicaForm) && !k.Form.MatchString(s) {
				return &InvalidValueError{Name: k.Name, Value: "[" + value + "]", Want: k.Name + " must be " + k.FormDoc}
			}
		}
	default:
		if !k.allowed(v) {
			return bad("String must be one of: %s", strings.Join(k.OneOf, ", "))
		}
	}
	if k.Verify != nil {
		if wrong := k.Verify(v); wrong != "" {
			return bad("%s", wrong)
		}
	}
	return nil
}

// checkElements checks that a list has no empty elements, and that the list of a broker setting has
// no repeated ones. It checks only settings with OneOf. It returns Kafka's error text, or "" if the
// list is valid.
func (k *Key) checkElements(v string) (want string) {
	if k.OneOf == nil || v == "" {
		return ""
	}
	seen := map[string]bool{}
	for _, s := range strings.Split(v, ",") {
		s = strings.TrimSpace(s)
		switch {
		case s == "":
			return "values must not be empty"
		case seen[s] && k.Scope == Broker:
			return "values must not be duplicated"
		}
		seen[s] = true
	}
	return ""
}

// CheckFileValue checks one value that comes from a settings file. It accepts all values that
// [Key.Check] accepts, and some more: elements of lists may be empty or repeated, and a number may
// be 0 although NotZero is set. So a node still starts with a file that was written for an older
// version of kraftgo.
func (k *Key) CheckFileValue(value string) error {
	lenient := *k
	lenient.NotZero = false
	if k.Support == Ignored { // earlier versions of Kafka had wider ranges
		lenient.Min, lenient.Max = math.Inf(-1), math.Inf(1)
	}
	if k.Type == List && k.Name != PolicyConfigs { // brokers parse its rules as they are written
		elements := SplitList(value)
		slices.Sort(elements)
		value = strings.Join(slices.Compact(elements), ",")
	}
	return lenient.Check(value)
}

// Canonical returns the value without blanks around it, and a boolean in lower case. A password
// stays as it is. Check must have accepted the value.
func (k *Key) Canonical(value string) string {
	switch k.Type {
	case Boolean:
		return strings.ToLower(strings.TrimSpace(value))
	case Password:
		return value
	}
	return strings.TrimSpace(value)
}

// CanonicalSettings returns broker settings with their values in the form of [Key.Canonical].
func CanonicalSettings(settings map[string]string) map[string]string {
	out := make(map[string]string, len(settings))
	for name, value := range settings {
		if k := Lookup(Broker, name); k != nil {
			value = k.Canonical(value)
		}
		out[name] = value
	}
	return out
}

// allowed reports whether v is one of the values in OneOf, or OneOf is nil.
func (k *Key) allowed(v string) bool {
	if k.OneOf == nil {
		return true
	}
	for _, o := range k.OneOf {
		if o == v {
			return true
		}
	}
	return false
}

// checkRange checks a number. It makes the returned error with the function bad, from a format and
// its arguments.
func (k *Key) checkRange(n float64, bad func(string, ...any) error) error {
	if n == 0 && k.NotZero {
		return bad("Value must be -1, or at least 1")
	}
	if n < k.Min && !k.TakesLess {
		return bad("Value must be at least %s", strconv.FormatFloat(k.Min, 'f', -1, 64))
	}
	if n > k.Max && !k.TakesMore {
		return bad("Value must be no more than %s", strconv.FormatFloat(k.Max, 'f', -1, 64))
	}
	return nil
}

// Milliseconds returns n ms as a duration. If this is more than a hundred years, it returns a
// hundred years, so that the result can be added to the present time without overflow.
func Milliseconds(n int64) time.Duration {
	return time.Duration(min(n, 100*365*24*hourMs)) * time.Millisecond
}

// SplitList returns the elements of a list value, which are separated by commas. It removes blanks
// around the elements, and drops empty ones.
func SplitList(v string) []string {
	var out []string
	for _, s := range strings.Split(v, ",") {
		if s = strings.TrimSpace(s); s != "" {
			out = append(out, s)
		}
	}
	return out
}

// scopedName identifies a setting. Two scopes can have settings with the same name.
type scopedName struct {
	scope Scope
	name  string
}

// allSettings has all settings, in no particular order.
var allSettings = allKeys()

// settingsByName has the settings in allSettings. The function that makes the map also sets Min and
// Max to infinity in the settings for which any number is valid.
var settingsByName = func() map[scopedName]*Key {
	m := make(map[scopedName]*Key, len(allSettings))
	for i := range allSettings {
		k := &allSettings[i]
		if k.Min == 0 && k.Max == 0 {
			k.Min, k.Max = math.Inf(-1), math.Inf(1)
		}
		if m[scopedName{k.Scope, k.Name}] != nil {
			panic("config: two settings with the name " + k.Name)
		}
		m[scopedName{k.Scope, k.Name}] = k
	}
	return m
}()

// maxListenerParts is the maximum number of parts that the name of a setting for one listener has
// between "listener.name." and the setting's own name. The parts are separated by dots. For
// example, listener.name.internal.scram-sha-256.sasl.jaas.config has two such parts: internal and
// scram-sha-256.
const maxListenerParts = 8

// Lookup returns the setting with this name, or nil. The name can be that of a setting for one
// listener: listener.name.NAME.SETTING or listener.name.NAME.MECHANISM.SETTING. Then Lookup returns
// a copy of the Key of SETTING, whose field Name is the whole name. Lookup accepts any NAME, since
// it does not know which listeners there are. NAME may contain dots: in a name that comes from an
// environment variable, each underscore has become a dot.
func Lookup(scope Scope, name string) *Key {
	k := settingsByName[scopedName{scope, name}]
	rest, ofListener := strings.CutPrefix(name, "listener.name.")
	if k != nil || scope != Broker || !ofListener {
		return k
	}
	for parts := 0; k == nil && parts < maxListenerParts; parts++ {
		_, rest, _ = strings.Cut(rest, ".")
		k = settingsByName[scopedName{scope, rest}]
	}
	if k == nil {
		return nil
	}
	own := *k
	own.Name = name
	if own.Support == InForce && !mayDifferByListener(k.Name) {
		own.Support, own.Reason = NotBuilt, "listeners have no settings of their own yet"
	}
	return &own
}

// LevelOf returns the lowest feature level at which the metadata may have a setting. It returns 0 if the table has no
// level for the name.
func LevelOf(scope Scope, name string) int16 {
	if k := settingsByName[scopedName{scope, name}]; k != nil {
		return k.Level
	}
	return 0
}

// mayDifferByListener reports whether each listener can have a value of its own for the setting
// with this name.
func mayDifferByListener(name string) bool {
	return name == "proxy.protocol.addresses" || slices.ContainsFunc(securityKeys, func(k Key) bool { return k.Name == name })
}

// All returns the settings of a scope, sorted by name.
func All(scope Scope) []*Key {
	var out []*Key
	for i := range allSettings {
		if allSettings[i].Scope == scope {
			out = append(out, &allSettings[i])
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

// NearestOf returns the entry of names that is most similar to the given name. The last parameter
// is the maximum Levenshtein distance. If all entries have a greater one, NearestOf returns "".
func NearestOf(names []string, name string, edits int) string {
	if len(name) > 100 { // no setting has such a long name, and comparing it takes long
		return ""
	}
	best, bestDistance := "", edits+1
	for _, n := range names {
		if d := editDistance(name, n); d < bestDistance {
			best, bestDistance = n, d
		}
	}
	return best
}

// editDistance returns the Levenshtein distance of two strings.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := diagonal
			if a[i-1] != b[j-1] {
				cost++
			}
			diagonal = row[j]
			row[j] = min(cost, row[j]+1, row[j-1]+1)
		}
	}
	return row[len(b)]
}
