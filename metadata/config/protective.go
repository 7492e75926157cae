package config

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Protective is a property of a broker that protects its records or its clients, and the settings
// that decide it. A node keeps such settings when a start leaves them out, and all brokers of a
// cluster should agree on them.
type Protective struct {
	Names []string
	// value returns the property; nil: it is the value of the only setting.
	value func(get func(name string) string) string
	// isSafer reports whether one value of the property protects more than another; nil: the
	// default is the safest value.
	isSafer func(a, b string) bool
}

// Protectives has all protective properties, except those of listeners.
var Protectives = []Protective{
	{Names: []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}, value: retentionMs, isSafer: isHigher},
	{Names: []string{"log.retention.bytes"}},
	{Names: []string{"log.cleanup.policy"}, isSafer: func(a, b string) bool { return !strings.Contains(a, "delete") && strings.Contains(b, "delete") }},
	{Names: []string{"log.cleaner.enable"}, isSafer: isOff},
	{Names: []string{"log.cleaner.threads"}, value: hasCleaners, isSafer: isOff},
	{Names: []string{"log.cleaner.delete.retention.ms"}, isSafer: isHigher},
	{Names: []string{"log.cleaner.min.compaction.lag.ms"}, isSafer: isHigher},
	{Names: []string{"offsets.retention.minutes"}, isSafer: isHigher},
	{Names: []string{"producer.id.expiration.ms"}, isSafer: isHigher},
	{Names: []string{"transactional.id.expiration.ms"}, isSafer: isHigher},
	{Names: []string{"delete.topic.enable"}, isSafer: isOff},
	{Names: []string{BucketWindow}, isSafer: isHigher},

	{Names: []string{"log.durability"}},
	{Names: []string{"log.flush.interval.messages"}, isSafer: isLower},
	{Names: []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"}, value: flushMs, isSafer: isLower},
	{Names: []string{"unclean.leader.election.enable"}},
	{Names: []string{"min.insync.replicas"}, isSafer: isHigher},
	{Names: []string{"transaction.state.log.min.isr"}, isSafer: isHigher},
	{Names: []string{"default.replication.factor"}, isSafer: isHigher},
	{Names: []string{"offsets.topic.replication.factor"}, isSafer: isHigher},
	{Names: []string{"transaction.state.log.replication.factor"}, isSafer: isHigher},

	{Names: []string{"cluster.acls", "authorizer.class.name"}, value: aclsEnforced, isSafer: func(a, b string) bool { return isOff(b, a) }},
	{Names: []string{"super.users"}, value: sortedSuperUsers},
	{Names: []string{"allow.everyone.if.no.acl.found"}},
	{Names: []string{RegistryNeedsAlter}, isSafer: func(a, b string) bool { return isOff(b, a) }},
	{Names: []string{RegistryProtocol}, isSafer: func(a, b string) bool { return a == "SASL_SSL" && b != a }},
	{Names: []string{"admin.security.protocol"}, isSafer: func(a, b string) bool { return a == "SASL_SSL" && b != a }},
}

// Value returns the property of a broker with these settings. Those that are missing have their
// defaults.
func (p *Protective) Value(settings map[string]string) string {
	get := func(name string) string {
		k := Lookup(Broker, name)
		if v, ok := settings[name]; ok {
			return k.Canonical(v)
		}
		return k.Default
	}
	if p.value == nil {
		return get(p.Names[0])
	}
	return p.value(get)
}

// CanBeSafer reports whether some value of the property protects more than its default.
func (p *Protective) CanBeSafer() bool { return p.isSafer != nil }

// IsSafer reports whether the settings a protect more than the settings b.
func (p *Protective) IsSafer(a, b map[string]string) bool {
	return p.isSafer != nil && p.isSafer(p.Value(a), p.Value(b))
}

// amount parses a number. A negative one means that there is no limit.
func amount(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	if n < 0 {
		return math.Inf(1)
	}
	return n
}

func isHigher(a, b string) bool { return amount(a) > amount(b) }
func isLower(a, b string) bool  { return amount(a) < amount(b) }
func isOff(a, b string) bool    { return a == "false" && b == "true" }

func retentionMs(get func(string) string) string { return topicDefault("retention.ms", get) }
func flushMs(get func(string) string) string     { return topicDefault("flush.ms", get) }

// topicDefault returns the default of a topic setting, which is a number.
func topicDefault(name string, get func(string) string) string {
	for _, s := range Lookup(Topic, name).Synonyms {
		if n, err := strconv.ParseInt(get(s.Name), 10, 64); err == nil {
			return strconv.FormatInt(max(n*s.Multiply, -1), 10)
		}
	}
	return ""
}

func hasCleaners(get func(string) string) string {
	return strconv.FormatBool(amount(get("log.cleaner.threads")) > 0)
}

func aclsEnforced(get func(string) string) string {
	acls := get("cluster.acls")
	return strconv.FormatBool(acls == "enforced" || acls == "off" && get("authorizer.class.name") != "")
}

func sortedSuperUsers(get func(string) string) string {
	var users []string
	for user := range strings.SplitSeq(get("super.users"), ";") {
		if user = strings.TrimSpace(user); user != "" {
			users = append(users, user)
		}
	}
	slices.Sort(users)
	return strings.Join(slices.Compact(users), ";")
}
