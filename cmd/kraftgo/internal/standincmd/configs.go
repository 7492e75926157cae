package standincmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const (
	entityFlags  = "entity-type=... entity-name=... entity-default topic= broker= group= user= client= broker-defaults user-defaults client-defaults"
	configsFlags = "bootstrap-server= command-config= describe alter all add-config= delete-config=... " + entityFlags
)

// configsCall is one call of kafka-configs.
type configsCall struct {
	arguments
	*connection.Session
	out      io.Writer
	entities []entity // one, or a user and a client
	changes  []operate.SettingChange
}

// entity is what kafka-configs works on. Without a name and isDefault, it stands for all of its kind.
type entity struct {
	kind, name string
	isDefault  bool
}

func (e entity) isAll() bool { return e.name == "" && !e.isDefault }

// resourceKinds has the kinds of entities with settings, and the source of the values that are set for one.
var resourceKinds = map[string]struct {
	resource kmsg.ConfigResourceType
	source   kmsg.ConfigSource
}{
	"topic":  {kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig},
	"broker": {kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig},
	"group":  {kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig},
}

// runConfigs is kafka-configs.
func runConfigs(c *cli.Context, a arguments) error {
	call := &configsCall{arguments: a, out: c.App.Writer}
	_, err := a.oneOf("describe", "alter")
	if err != nil {
		return err
	}
	if call.entities, err = readEntities(a); err != nil {
		return err
	}
	if call.changes, err = readChanges(a); err != nil {
		return err
	}
	switch {
	case a.has("alter") != (call.changes != nil):
		return errors.New("give --alter together with --add-config or --delete-config")
	case a.has("alter") && slices.ContainsFunc(call.entities, entity.isAll):
		return errors.New("--alter needs --entity-name or --entity-default")
	}
	if call.Session, err = connect(c, a); err != nil {
		return err
	}
	defer call.Close()
	switch first := call.entities[0]; {
	case a.has("alter"):
		return call.alter()
	case quotaKinds[first.kind] != "":
		return call.describeClients()
	case first.isAll():
		return call.describeAll(first.kind)
	default:
		return call.describe(first)
	}
}

func readEntities(a arguments) (entities []entity, err error) {
	// As in Kafka's tool, names and defaults belong to the types in the order in which they are written.
	names := a.flags["entity-name"]
	for _, flag := range a.order {
		switch {
		case flag == "entity-default":
			entities = append(entities, entity{isDefault: true})
		case flag == "entity-name" && names[0] == "":
			return nil, errors.New("--entity-name is empty; give it a value, or use --entity-default")
		case flag == "entity-name":
			entities = append(entities, entity{name: names[0]})
			names = names[1:]
		}
	}
	if len(entities) > len(a.flags["entity-type"]) {
		return nil, errors.New("give an --entity-type for each --entity-name and --entity-default")
	}
	for i, plural := range a.flags["entity-type"] {
		if !slices.Contains([]string{"topics", "brokers", "groups", "users", "clients"}, plural) {
			return nil, fmt.Errorf("%w --entity-type %q", errUnsupported, plural)
		}
		if i == len(entities) {
			entities = append(entities, entity{})
		}
		entities[i].kind = strings.TrimSuffix(plural, "s")
	}
	for _, flag := range a.given("topic", "broker", "group", "client", "user", "broker-defaults", "client-defaults", "user-defaults") {
		if a.has("entity-type") {
			return nil, fmt.Errorf("give either --entity-type or --%s", flag)
		}
		kind, isDefault := strings.CutSuffix(flag, "-defaults")
		if err := a.require(flag); err != nil && !isDefault {
			return nil, err
		}
		entities = append(entities, entity{kind, a.value(flag), isDefault})
	}
	return entities, checkEntities(entities)
}

func checkEntities(entities []entity) error {
	var kinds []string
	for _, e := range entities {
		if e.name == "" && e.kind == "group" || e.isDefault && e.kind == "topic" {
			return fmt.Errorf("a %s needs --entity-name", e.kind)
		}
		kinds = append(kinds, e.kind)
	}
	slices.Sort(kinds)
	if len(kinds) != 1 && !slices.Equal(kinds, []string{"client", "user"}) {
		return errors.New("give one --entity-type, or both users and clients")
	}
	return nil
}

// firstPair matches the first NAME=VALUE or NAME=[A,B] of a list.
var firstPair = regexp.MustCompile(`^\s*([\w.$-]+)\s*=\s*(?:\[([^\[\]]*)\]|([^,\[\]]*))\s*(?:,|$)`)

// readChanges reads --add-config and --delete-config. Its errors have no values, which may be passwords.
func readChanges(a arguments) (changes []operate.SettingChange, err error) {
	for rest := a.value("add-config"); rest != ""; {
		parts := firstPair.FindStringSubmatch(rest)
		if parts == nil {
			return nil, errors.New("--add-config: want NAME=VALUE,NAME=[A,B], with no other brackets")
		}
		changes = append(changes, operate.SettingChange{Name: parts[1], Value: new(strings.TrimSpace(parts[2] + parts[3]))})
		rest = rest[len(parts[0]):]
	}
	for _, list := range a.flags["delete-config"] {
		for name := range strings.SplitSeq(list, ",") {
			changes = append(changes, operate.SettingChange{Name: strings.TrimSpace(name)})
		}
	}
	return changes, nil
}

func (k *configsCall) alter() (err error) {
	e := k.entities[0]
	if kind, hasSettings := resourceKinds[e.kind]; hasSettings {
		err = k.Cluster.ChangeSettings(k.Ctx, operate.Resource{Type: kind.resource, Name: e.name}, k.changes)
	} else {
		err = k.alterClients()
	}
	switch {
	case err != nil:
	case e.isDefault:
		fmt.Fprintf(k.out, "Completed updating default config for %ss in the cluster.\n", e.kind)
	default:
		fmt.Fprintf(k.out, "Completed updating config for %s %s.\n", e.kind, escape.Line(e.name))
	}
	return err
}

// describeAll describes all topics or all brokers.
func (k *configsCall) describeAll(kind string) error {
	if kind == "topic" {
		topics, err := k.Cluster.Topics(k.Ctx)
		for _, topic := range topics {
			err = cmp.Or(err, k.describe(entity{kind: kind, name: topic.Topic}))
		}
		return err
	}
	brokers, err := k.Admin.ListBrokers(k.Ctx)
	for _, id := range brokers.NodeIDs() {
		err = cmp.Or(err, k.describe(entity{kind: kind, name: fmt.Sprint(id)}))
	}
	return cmp.Or(err, k.describe(entity{kind: kind, isDefault: true}))
}

func (k *configsCall) describe(e entity) error {
	settings, err := k.settingsOf(e)
	name := escape.Line(e.name)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition) && !k.has("all"):
		fmt.Fprintf(k.out, "The topic '%s' doesn't exist and doesn't have dynamic config.\n", name)
	case err != nil:
		return operate.WrapError("describe the settings of "+e.kind+" "+name, err)
	case e.isDefault:
		fmt.Fprintln(k.out, "Default configs for brokers in the cluster are:")
	case k.has("all"):
		fmt.Fprintf(k.out, "All configs for %s %s are:\n", e.kind, name)
	default:
		fmt.Fprintf(k.out, "Dynamic configs for %s %s are:\n", e.kind, name)
	}
	for _, setting := range settings {
		if k.has("all") || e.isDefault || setting.Source == resourceKinds[e.kind].source {
			fmt.Fprintln(k.out, escape.Line(settingLine(setting)))
		}
	}
	return nil
}

type describedSetting = kmsg.DescribeConfigsResponseResourceConfig

// settingsOf returns the settings of an entity with their synonyms, sorted by name.
func (k *configsCall) settingsOf(e entity) (settings []describedSetting, err error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: resourceKinds[e.kind].resource, ResourceName: e.name}}
	response, err := request.RequestWith(k.Ctx, k.Client)
	if err != nil {
		return nil, err
	}
	for _, resource := range response.Resources {
		err = cmp.Or(err, kerr.ErrorForCode(resource.ErrorCode))
		settings = append(settings, resource.Configs...)
	}
	slices.SortFunc(settings, func(a, b describedSetting) int { return strings.Compare(a.Name, b.Name) })
	return settings, err
}

func settingLine(s describedSetting) string {
	null := new("null")
	var synonyms []string
	for _, synonym := range s.ConfigSynonyms {
		source := synonym.Source.String()
		if synonym.Source == kmsg.ConfigSourceGroupConfig {
			source = "DYNAMIC_GROUP_CONFIG"
		}
		synonyms = append(synonyms, source+":"+synonym.Name+"="+*cmp.Or(synonym.Value, null))
	}
	return fmt.Sprintf("  %s=%s sensitive=%t synonyms={%s}", s.Name, *cmp.Or(s.Value, null), s.IsSensitive, strings.Join(synonyms, ", "))
}
