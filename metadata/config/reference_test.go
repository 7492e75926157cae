package config_test

import (
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/reference"
)

// settingsIntroduction has ~ for the backticks of Markdown.
const settingsIntroduction = `# Settings

Every setting with its default, generated from the code.

[Configuration](configuration.md) says how to give settings, and ~kraftgo config reference WORD~ prints those
with a word. Quotas are in [security](security.md#users-acls-and-quotas).

| mark | meaning |
|---|---|
| kraftgo's own | Apache Kafka does not have the setting. |
| live | ~kraftgo config set~ or an admin client can change it while the cluster runs. |
| from level N | It can be changed only once that [level](upgrading.md) of ~kraftgo.version~ is finalized. |
| restart | A node reads it only when it starts. |
| per listener | ~listener.name.NAME.SETTING~ gives one listener a value of its own. |
| new clusters | A cluster that this version creates has this default in place of the other one. |

A short has 16 bits, an int 32 and a long 64. A list has commas between its elements.
`

// The manual's page of settings is up to date.
func TestSettingsReference(t *testing.T) {
	page := strings.ReplaceAll(settingsIntroduction, "~", "`")
	page += "\n## Nodes and the cluster\n" + reference.Sections("###", entriesInForce(config.Broker), func(name string) string {
		return strings.SplitAfter(name, ".")[0]
	})
	page += "\n## Settings that need a restart\n\n" + reference.Entry("A node reads these only when it starts:", strings.Join(staticNames(), ", ")+".")
	page += "\n## Settings of a topic\n\n" + joinSorted(entriesInForce(config.Topic))
	page += "\n## Settings of a mirrored topic\n\nUntil its cut-over, a [mirror](mirrors.md#settings-of-topics) applies these rules.\n\n" + mirrorRules()
	page += "\n## Settings of a group\n\nThe settings of nodes with `min` and `max` in their names narrow these ranges.\n\n" + joinSorted(entriesInForce(config.Group))
	page += "\n## Settings of a subscription to client metrics\n\n" + joinSorted(entriesInForce(config.ClientMetrics))
	page += "\n## Accepted, but with no effect\n\nThese are listed by the reason. They are settings of nodes, unless another kind is named.\n\n"
	page += listByReason(namesWith(config.Ignored))
	page += "\nA node also ignores these names at its start:\n\n" + listByReason(ignoredNames())
	page += "\n## Accepted only with the default\n\nAny other value is refused. A name without a value must be left out, or be empty.\n\n"
	page += listByReason(namesWith(config.NotBuilt, config.NotBuiltSecurity))

	for _, k := range config.AllSettings {
		if !strings.Contains(page, code(k.Name)) && !strings.Contains(page, code(k.Name+"="+k.Default)) {
			t.Errorf("no section of the page has %s; want one for each scope", k.Name)
		}
	}
	reference.Check(t, "../../cmd/kraftgo/manual/settings.md", page)
}

// The file for MirrorMaker in the manual has an up-to-date list of the settings that stay behind.
func TestSettingsReferenceForMirrorMaker(t *testing.T) {
	const file = "../../cmd/kraftgo/manual/kafka-migration.md"
	const property = "\nconfig.properties.exclude ="
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), property)
	_, after, ok := strings.Cut(rest, "\n```")
	if !ok {
		t.Fatalf("%s has no block that ends with config.properties.exclude; want one", file)
	}
	var names []string
	for _, k := range config.All(config.Topic) {
		if k.Migration == config.Omit {
			names = append(names, k.Name)
		}
	}
	var lines []string
	for chunk := range slices.Chunk(names, 3) {
		lines = append(lines, " \\\n  "+strings.Join(chunk, ", "))
	}
	reference.Check(t, file, before+property+strings.Join(lines, ",")+"\n```"+after)
}

func code(text string) string {
	if text == "" {
		return "empty"
	}
	return "`" + text + "`"
}

func joinSorted(entries map[string]string) (text string) {
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		text += entries[name]
	}
	return text
}

// entriesInForce returns the entries of the settings that have an effect, by name.
func entriesInForce(scope config.Scope) map[string]string {
	entries := map[string]string{}
	for _, k := range config.All(scope) {
		if k.Support != config.InForce {
			continue
		}
		name := code(k.Name)
		if k.IsOwn() {
			name += " " + config.OwnMark
		}
		head := fmt.Sprintf("%s: %s; %s; %s.", name, validValues(k), defaultOf(k), howToChange(k))
		entries[k.Name] = reference.Entry(head, k.Doc)
	}
	return entries
}

func mirrorRules() (text string) {
	for rule, meaning := range [...]string{
		config.CopyOverride:      "The copy has the source's override, or none",
		config.CopyValue:         "The copy has the value that is in force at the source, even if that is a default",
		config.CopyHigherDefault: "The copy has the source's override, or else a default that is set there and higher than here",
		config.CopyOrKeep:        "The copy has the source's override. Without one, an override here stays",
		config.CopyWithRegistry:  "With `--registry`, the copy has the source's override. Otherwise, an override here stays",
		config.NeverCopy:         "The source's value is never copied, and an override here stays",
	} {
		var names []string
		for _, k := range config.All(config.Topic) {
			if k.Mirror == config.MirrorRule(rule) {
				names = append(names, code(k.Name))
			}
		}
		if len(names) > 0 {
			text += reference.Entry(meaning+":", strings.Join(names, ", ")+".")
		}
	}
	return text
}

func staticNames() (names []string) {
	for _, k := range config.All(config.Broker) {
		if k.Support == config.InForce && k.Dynamic == config.ReadOnly {
			names = append(names, code(k.Name))
		}
	}
	return names
}

func validValues(k *config.Key) string {
	if k.OneOf == nil {
		return k.Type.String() + rangeOf(k)
	}
	var values []string
	for _, value := range k.OneOf {
		values = append(values, code(value))
	}
	if k.Type == config.List {
		return "list of " + strings.Join(values, ", ")
	}
	return "one of " + strings.Join(values, ", ")
}

// rangeOf returns the limits of a number, except those of its type.
func rangeOf(k *config.Key) (text string) {
	if !math.IsInf(k.Min, -1) {
		text += " from " + strconv.FormatFloat(k.Min, 'f', -1, 64)
	}
	maxOfType := map[config.Type]float64{config.Short: math.MaxInt16, config.Int: math.MaxInt32, config.Long: math.MaxInt64}
	if !math.IsInf(k.Max, 1) && k.Max != maxOfType[k.Type] {
		text += " up to " + strconv.FormatFloat(k.Max, 'f', -1, 64)
	}
	if k.NotZero {
		text += ", not 0"
	}
	return text
}

func defaultOf(k *config.Key) string {
	text := "default " + code(k.Default)
	if k.NullDefault {
		text = "no default"
	}
	if len(k.Synonyms) > 0 && config.Lookup(config.Broker, k.Synonyms[0].Name).Support == config.InForce {
		text += ", or the node's " + code(k.Synonyms[0].Name)
	}
	for _, record := range control.FoundedDefaults() {
		if r := record.(*metadata.ConfigRecord); k.Scope == config.Broker && r.Name == k.Name {
			text += " (new clusters: " + code(*r.Value) + ")"
		}
	}
	return text
}

func howToChange(k *config.Key) string {
	text := "live"
	if k.Level > metadata.MinLevel {
		text += fmt.Sprint(" from level ", k.Level)
	}
	if k.Scope != config.Broker {
		return text
	}
	switch k.Dynamic {
	case config.ReadOnly:
		text = "restart"
	case config.OneBroker:
		text += ", for one node at a time"
	}
	// A node refuses to start with groups that differ by listener, since a member could avoid a DENY.
	if config.Lookup(config.Broker, "listener.name.any."+k.Name).Support == config.InForce && !strings.HasPrefix(k.Name, "sasl.oauthbearer.groups.") {
		text += "; per listener"
	}
	return text
}

// namesWith returns the settings with one of these kinds of support, by the reason for it.
func namesWith(kinds ...config.Support) map[string][]string {
	names := map[string][]string{}
	for _, k := range config.AllSettings {
		if !slices.Contains(kinds, k.Support) {
			continue
		}
		name := code(k.Name)
		if k.Support != config.Ignored && k.Default != "" {
			name = code(k.Name + "=" + k.Default)
		}
		if k.Scope != config.Broker {
			name += " (" + k.Scope.String() + ")"
		}
		names[k.Reason] = append(names[k.Reason], name)
	}
	return names
}

// ignoredNames returns the names that are no settings and yet no error, by the reason for it.
func ignoredNames() map[string][]string {
	names := map[string][]string{}
	for _, name := range config.IgnoredNames() {
		reason := config.IgnoredNameReason(name)
		if strings.HasSuffix(name, ".") {
			name += "*"
		}
		names[reason] = append(names[reason], code(name))
	}
	return names
}

func listByReason(names map[string][]string) string {
	entries := map[string]string{}
	for reason, list := range names {
		slices.Sort(list)
		entries[reason] = reference.Entry(reason+":", strings.Join(list, ", ")+".")
	}
	return joinSorted(entries)
}
