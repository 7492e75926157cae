package api

import (
	"log/slog"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Loggers are a resource with settings (KIP-412), but they are not in the metadata. Each broker has
// its own loggers, and a restart undoes the changes of their levels. kraftgo has one logger, root.

const (
	resourceLogger = metadata.ResourceType(8)
	rootLogger     = "root"

	// sourceLogger is the source of a logger's level in DescribeConfigs.
	sourceLogger = control.Source(6)
)

// logLevels has the levels under Kafka's names, in the order in which Kafka lists them.
var logLevels = []struct {
	name  string
	level slog.Level
}{{"DEBUG", slog.LevelDebug}, {"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4}, {"INFO", slog.LevelInfo}, {"TRACE", slog.LevelDebug - 4}, {"WARN", slog.LevelWarn}}

// concernsOnlyLoggers reports whether a request changes nothing but loggers. The broker that
// receives such a request serves it, without the controller.
func concernsOnlyLoggers(m message.Request) bool {
	q, ok := m.(*message.IncrementalAlterConfigsRequest)
	if !ok || len(q.Resources) == 0 {
		return false
	}
	for _, r := range q.Resources {
		if metadata.ResourceType(r.ResourceType) != resourceLogger {
			return false
		}
	}
	return true
}

// checkLoggerBroker checks which broker's loggers a request names. A resource of loggers has the id
// of a broker as its name, and must be requested from that broker. checkLoggerBroker returns nil if
// the name is the id of this broker, and otherwise a refusal.
func (b *Broker) checkLoggerBroker(name string) *control.Refusal {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case name == "":
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: "Broker id must not be empty"}
	case err != nil:
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: "Broker id must be an integer, but it is: " + name}
	case wire.BrokerID(id) != b.ID:
		return &control.Refusal{Code: wire.ErrInvalidRequest, Message: "Unexpected broker id, expected " + strconv.Itoa(int(b.ID)) + " but received " + name}
	}
	return nil
}

// describeLoggers returns the requested loggers of this broker with their levels.
func (b *Broker) describeLoggers(name string, wanted func(string) bool) ([]message.DescribeConfigsResponseConfig, *control.Refusal) {
	if refusal := b.checkLoggerBroker(name); refusal != nil || b.LogLevel == nil || !wanted(rootLogger) {
		return nil, refusal
	}
	level := b.LogLevel.Level().String()
	for _, l := range logLevels {
		if l.level == b.LogLevel.Level() {
			level = l.name
		}
	}
	return []message.DescribeConfigsResponseConfig{{Name: rootLogger, Value: &level, ConfigSource: int8(sourceLogger)}}, nil
}

// alterLoggers changes the levels of loggers. If one change of a resource is refused, no change to
// that resource is made.
func (b *Broker) alterLoggers(r *listen.Request, m *message.IncrementalAlterConfigsRequest) message.Response {
	response := &message.IncrementalAlterConfigsResponse{}
	occurrences := map[string]int{}
	for _, q := range m.Resources {
		occurrences[q.ResourceName]++
	}
	for _, q := range m.Resources {
		a := message.IncrementalAlterConfigsResponseResource{ResourceType: q.ResourceType, ResourceName: q.ResourceName}
		level, refusal := b.requestedLevel(q)
		if denial := b.denialOfConfigs(r, auth.AlterConfigs, metadata.Resource{Type: resourceLogger, Name: q.ResourceName}); denial != nil {
			refusal = denial
		}
		if occurrences[q.ResourceName] > 1 {
			refusal = &control.Refusal{Code: wire.ErrInvalidRequest, Message: "Each resource must appear at most once."}
		}
		switch {
		case refusal != nil:
			a.ErrorCode, a.ErrorMessage = refusal.Code, textOrNil(refusal.Message)
		case level != nil && !m.ValidateOnly:
			b.Log.Info("changing the log level", "to", *level)
			b.LogLevel.Set(*level)
		}
		response.Resources = append(response.Resources, a)
	}
	return response
}

// requestedLevel returns the level that the request sets for one resource; nil: it sets none.
func (b *Broker) requestedLevel(q message.IncrementalAlterConfigsRequestResource) (level *slog.Level, refusal *control.Refusal) {
	refuse := func(code wire.ErrorCode, why string) (*slog.Level, *control.Refusal) {
		return nil, &control.Refusal{Code: code, Message: why}
	}
	if refusal := b.checkLoggerBroker(q.ResourceName); refusal != nil {
		return nil, refusal
	}
	for _, c := range q.Configs {
		switch op := control.Op(c.ConfigOperation); {
		case c.Name != rootLogger || b.LogLevel == nil:
			return refuse(wire.ErrInvalidConfig, "Logger "+c.Name+" does not exist!")
		case op == control.OpDelete:
			return refuse(wire.ErrInvalidRequest, "Removing the log level of the root logger is not allowed")
		case op != control.OpSet:
			return refuse(wire.ErrInvalidRequest, "Only SET is allowed for the BROKER_LOGGER resource")
		case c.Value == nil:
			return refuse(wire.ErrInvalidRequest, "Null value not supported for : "+c.Name)
		case level != nil:
			return refuse(wire.ErrInvalidRequest, "Error due to duplicate config keys")
		}
		var valid []string
		for _, l := range logLevels {
			if l.name == *c.Value {
				level = &l.level
			}
			valid = append(valid, l.name)
		}
		if level == nil {
			return refuse(wire.ErrInvalidConfig, "Cannot set the log level of "+c.Name+" to "+*c.Value+" as it is not a supported log level. Valid log levels are "+strings.Join(valid, ", "))
		}
	}
	return level, nil
}
