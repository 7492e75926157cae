package api

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/broker/logqueue"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// AuditLog logs which operations clients were denied, and which changes clients have made. The
// setting audit.log.events says which kinds of events it logs, and audit.log.file where. The
// controller logs a change, and the broker that a client is connected to logs a denial. Each change
// has a log line of its own. Denials that are repeated or too many are only counted, see
// denialPeriod.
type AuditLog struct {
	log    *slog.Logger
	events []string
	queue  *logqueue.Writer // before the file; nil: there is no file

	violations denialLog // of the topic policy
}

// These are the kinds of events that can be logged, by their names in audit.log.events.
const (
	eventDenials    = "denials"
	eventUsers      = "users"
	eventACLs       = "acls"
	eventQuotas     = "quotas"
	eventTopics     = "topics"
	eventSettings   = "settings"
	eventTokens     = "tokens"
	eventSchemas    = "schemas"
	eventConnectors = "connectors"
)

// NewAuditLog returns the audit log that the settings ask for. If they name no file, it writes to
// log, which is the log of the node. NewAuditLog returns an error if the settings name an unknown
// event, or a file that cannot be written.
func NewAuditLog(s control.Settings, log *slog.Logger) (*AuditLog, error) {
	a := &AuditLog{log: log, events: config.SplitList(s.StaticText("audit.log.events"))}
	known := []string{eventDenials, eventUsers, eventACLs, eventQuotas, eventTopics, eventSettings, eventTokens, eventSchemas, eventConnectors}
	for _, e := range a.events {
		if !slices.Contains(known, e) {
			return nil, fmt.Errorf("audit.log.events: there is no event %q; want some of %s", e, strings.Join(known, ", "))
		}
	}
	name := s.StaticText("audit.log.file")
	if name == "" {
		a.violations.log = a.loggerFor(eventDenials)
		return a, nil
	}
	file := &auditFile{name: name, log: log}
	if err := file.append(nil); err != nil {
		return nil, fmt.Errorf("audit.log.file: %w", err)
	}
	a.queue = logqueue.NewWriter(file)
	writer := auditWriter{file, a.queue}
	if s.StaticText("log.format") == "json" {
		a.log = slog.New(slog.NewJSONHandler(writer, nil))
	} else {
		a.log = slog.New(slog.NewTextHandler(writer, nil))
	}
	a.violations.log = a.loggerFor(eventDenials)
	return a, nil
}

// loggerFor returns the logger for an event, which discards the lines if the event is not logged.
func (a *AuditLog) loggerFor(event string) *slog.Logger {
	if a == nil || !slices.Contains(a.events, event) {
		return slog.New(slog.DiscardHandler)
	}
	return a.log
}

// OfConnectors returns the logger for what users of the console do with connectors.
func (a *AuditLog) OfConnectors() *slog.Logger { return a.loggerFor(eventConnectors) }

// auditWriter waits for each line, so that the file has it before the client has its response. But it
// waits only once for a file that hangs, and uses the node's log until that write has ended.
type auditWriter struct {
	file  *auditFile
	queue *logqueue.Writer
}

// Write implements [io.Writer]. The handler makes one call at a time.
func (w auditWriter) Write(line []byte) (int, error) {
	if w.queue.Flush() {
		_, _ = w.queue.Write(line) // never fails
		if w.queue.Flush() {
			return len(line), nil
		}
	}
	w.file.logInstead(line, os.ErrDeadlineExceeded)
	return len(line), nil
}

// auditFile is a file to which lines are appended. It is opened for each line, so that other
// programs can rename it at any time. This costs little, since the lines are rare.
type auditFile struct {
	name string
	log  *slog.Logger // gets the lines that cannot be written to the file
}

// Write implements [io.Writer].
func (f *auditFile) Write(line []byte) (int, error) {
	if err := f.append(line); err != nil {
		f.logInstead(line, err)
		return 0, err
	}
	return len(line), nil
}

func (f *auditFile) logInstead(line []byte, err error) {
	f.log.Error("could not write to the audit log; the line is here instead", "file", f.name, "error", err, "line", strings.TrimSpace(string(line)))
}

func (f *auditFile) append(line []byte) error {
	file, err := os.OpenFile(f.name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(line)
	return errors.Join(err, file.Close()) // a network file system reports a full disk at the close
}

// logChange logs the changes that a client has made to users, tokens, ACLs, quotas, topics and
// settings. The parameter before is the metadata to which the records were added, and result is that
// of their commit. A change with an unknown outcome is logged too: it may take effect, and no other
// controller would log it.
func (a *AuditLog) logChange(by auth.Caller, before *metadata.Image, records []metadata.Record, result error) {
	isUncertain := errors.Is(result, quorum.ErrOutcomeUnknown)
	if a == nil || len(a.events) == 0 || result != nil && !isUncertain {
		return
	}
	newPartitions := map[string]int{} // number of new partitions, by topic id
	for _, r := range records {
		if p, ok := r.(*metadata.PartitionRecord); ok {
			newPartitions[p.Topic.String()]++
		}
	}
	for _, r := range records {
		event, what, details := describeChange(before, newPartitions, r)
		if isUncertain {
			details = append(details, "outcome", "unknown")
		}
		if event != "" {
			a.loggerFor(event).Info(what, append(authorDetails(by), details...)...)
		}
	}
}

// authorDetails returns the attributes of a log line that name the client that has made a change.
func authorDetails(by auth.Caller) []any {
	return append([]any{"by", by.Principal.String(), "host", by.Host}, groupDetails(by)...)
}

// groupDetails returns the attribute of a log line with the groups of a client, if it has any.
func groupDetails(c auth.Caller) []any {
	if c.Groups.AreUnknown() {
		return []any{"groups_unknown", "the token lacks the claim, so " + config.UnknownGroupsDeny + " applies"}
	}
	if len(c.Groups.Names()) == 0 {
		return nil
	}
	return []any{"groups", loggedGroups{c.Groups}}
}

// maxLoggedGroupBytes limits the names of groups in a log line. A token may have thousands.
const maxLoggedGroupBytes = 2048

// loggedGroups joins the names of groups only if their line is written, which most denials are not.
type loggedGroups struct{ groups *auth.Groups }

// LogValue implements [slog.LogValuer].
func (g loggedGroups) LogValue() slog.Value {
	names, bytes := g.groups.Names(), 0
	for i, name := range names {
		if bytes += len(name) + 1; bytes > maxLoggedGroupBytes {
			return slog.StringValue(fmt.Sprintf("%s and %d more", strings.Join(names[:i], ","), len(names)-i))
		}
	}
	return slog.StringValue(strings.Join(names, ","))
}

// describeChange returns the event to which a record belongs, what the record changes, and the
// attributes of its log line. For a record that is not logged, the event is "". The parameter
// newPartitions says how many partitions the same change creates in each topic, by the id of the
// topic.
func describeChange(before *metadata.Image, newPartitions map[string]int, r metadata.Record) (event, what string, details []any) {
	switch r := r.(type) {
	case *metadata.Credential:
		return eventUsers, "password changed", []any{"user", r.User, "mechanism", scramName(r.Mechanism)}
	case *metadata.RemoveCredential:
		return eventUsers, "password removed", []any{"user", r.User, "mechanism", scramName(r.Mechanism)}
	case *metadata.DelegationToken:
		what = "delegation token created"
		if before.DelegationToken(r.ID) != nil {
			what = "expiry of delegation token changed"
		}
		return eventTokens, what, []any{"id", r.ID, "owner", auth.Principal(r.Owner).String(), "expires", time.UnixMilli(r.ExpiresAt).UTC()}
	case *metadata.RemoveDelegationToken:
		if t := before.DelegationToken(r.ID); t != nil {
			return eventTokens, "delegation token removed", []any{"id", r.ID, "owner", auth.Principal(t.Owner).String()}
		}
	case *metadata.ACL:
		return eventACLs, "ACL created", describeACL(r)
	case *metadata.RemoveACL:
		return eventACLs, "ACL removed", describeACL(&r.ACL)
	case *metadata.QuotaRecord:
		var entity []any
		for _, kind := range []string{"user", "client-id", "ip"} {
			if p := r.Entity.PartOf(kind); p.Default {
				entity = append(entity, kind, "<default>")
			} else if p.Set {
				entity = append(entity, kind, p.Name)
			}
		}
		if r.Remove {
			return eventQuotas, "quota removed", append(entity, "quota", r.Key)
		}
		return eventQuotas, "quota changed", append(entity, "quota", r.Key, "value", r.Value)
	case *metadata.TopicRecord:
		return eventTopics, "topic created", []any{"topic", r.Name, "partitions", newPartitions[r.ID.String()]}
	case *metadata.RemoveTopic:
		if t := before.TopicByID(r.Topic); t != nil {
			return eventTopics, "topic deleted", []any{"topic", t.Name}
		}
	case *metadata.PartitionRecord:
		// A change may add several partitions to a topic. They get one log line together, with
		// their number. It is written for the record of the first of them.
		if t := before.TopicByID(r.Topic); t != nil && int(r.Partition) == len(t.Partitions) {
			return eventTopics, "partitions added", []any{"topic", t.Name, "partitions", newPartitions[r.Topic.String()]}
		}
	case *metadata.ConfigRecord:
		if r.Resource.Type == metadata.ResourceBroker {
			return describeBrokerSetting(r)
		}
		if r.Resource.Type == metadata.ResourceMirror || r.Resource.Type == metadata.ResourceMirroredTopic {
			return describeMirrorChange(r)
		}
		if r.Resource.Type != metadata.ResourceTopic {
			return "", "", nil
		}
		if r.Value == nil {
			return eventTopics, "topic setting removed", []any{"topic", r.Resource.Name, "setting", r.Name}
		}
		return eventTopics, "topic setting changed", []any{"topic", r.Resource.Name, "setting", r.Name, "value", *r.Value}
	}
	return "", "", nil
}

// describeBrokerSetting is describeChange for a setting of one broker, or of all.
func describeBrokerSetting(r *metadata.ConfigRecord) (event, what string, details []any) {
	details = []any{"broker", cmp.Or(r.Resource.Name, "<default>"), "setting", r.Name}
	if r.Value == nil {
		return eventSettings, "broker setting removed", details
	}
	value := "[hidden]"
	if k := config.Lookup(config.Broker, r.Name); k != nil && !k.Sensitive() {
		value = *r.Value
	}
	return eventSettings, "broker setting changed", append(details, "value", value)
}

// logAutoCreation logs the topics that were created since a client has used them. The broker to
// which the client is connected logs them, because the controller does not learn who the client is.
// If two clients use a new topic at the same time, each may get a line.
func (a *AuditLog) logAutoCreation(by auth.Caller, after *metadata.Image, names []string) {
	for _, name := range names {
		if t := after.Topic(name); t != nil {
			a.loggerFor(eventTopics).Info("topic created", append(authorDetails(by), "topic", name, "partitions", len(t.Partitions), "cause", "first use")...)
		}
	}
}

func scramName(m metadata.ScramMechanism) string {
	if m == metadata.ScramSHA512 {
		return "SCRAM-SHA-512"
	}
	return "SCRAM-SHA-256"
}

func describeACL(a *metadata.ACL) []any {
	permission := "allow"
	if a.Permission != auth.PermissionAllow {
		permission = "deny"
	}
	name := a.ResourceName
	if a.PatternType == metadata.PatternPrefixed {
		name += "*"
	}
	return []any{"principal", a.Principal, "from", a.Host, "permission", permission, "operation", auth.Operation(a.Operation).String(), "resource", auth.ResourceType(a.ResourceType).String() + ":" + name}
}
