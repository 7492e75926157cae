package consumer

import (
	"errors"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// MaxSubscriptionBytes limits the names and the regular expression of one member together. The
// member's record must fit into a batch beside those of others.
const MaxSubscriptionBytes = 512 << 10

// SubscriptionBytes returns about how many bytes of a heartbeat a member keeps.
func SubscriptionBytes(q *message.ConsumerGroupHeartbeatRequest) int {
	n := len(q.MemberID) + len(textOf(q.InstanceID)) + len(textOf(q.RackID)) + len(textOf(q.SubscribedTopicRegex))
	for _, name := range q.SubscribedTopicNames {
		n += len(name) + 2
	}
	return n
}

// Validate makes the checks of a heartbeat that do not depend on the group.
func Validate(q *message.ConsumerGroupHeartbeatRequest, version int16, assignors []string) *Refusal {
	if text := whyInvalid(q, version); text != "" {
		return &Refusal{wire.ErrInvalidRequest, text}
	}
	if q.ServerAssignor != nil && !slices.Contains(assignors, *q.ServerAssignor) {
		return refuse(wire.ErrUnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.", *q.ServerAssignor, strings.Join(assignors, ", "))
	}
	if n := SubscriptionBytes(q); n > MaxSubscriptionBytes {
		return refuse(wire.ErrUnknownServerError, "The subscription has %d bytes, and may have %d. Subscribe with a regular expression.", n, MaxSubscriptionBytes)
	}
	if regex := textOf(q.SubscribedTopicRegex); regex != "" {
		if _, err := parse(regex); err != nil {
			reason := err.Error()
			if e := (*syntax.Error)(nil); errors.As(err, &e) {
				reason = e.Code.String()
			}
			return refuse(wire.ErrInvalidRegularExpression, "SubscribedTopicRegex `%s` is not a valid regular expression: %s.", regex, reason)
		}
	}
	return nil
}

func whyInvalid(q *message.ConsumerGroupHeartbeatRequest, version int16) string {
	isBlank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	isLong := func(s string) bool { return len(s) > math.MaxInt16 } // a record cannot hold a longer one
	isJoin := q.MemberEpoch == 0
	switch {
	case (version >= 1 || q.MemberEpoch > 0 || q.MemberEpoch == LeaveEpoch) && isBlank(&q.MemberID):
		return "MemberId can't be empty."
	case isBlank(&q.GroupID):
		return "GroupId can't be empty."
	case isBlank(q.InstanceID):
		return "InstanceId can't be empty."
	case isBlank(q.RackID):
		return "RackId can't be empty."
	case isJoin && q.RebalanceTimeoutMs == -1:
		return "RebalanceTimeoutMs must be provided in first request."
	case isJoin && (q.TopicPartitions == nil || len(q.TopicPartitions) > 0):
		return "TopicPartitions must be empty when (re-)joining."
	case isJoin && q.SubscribedTopicNames == nil && q.SubscribedTopicRegex == nil:
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case q.MemberEpoch == StaticLeaveEpoch && q.InstanceID == nil:
		return "InstanceId can't be null."
	case q.MemberEpoch < StaticLeaveEpoch:
		return "MemberEpoch is invalid."
	case slices.ContainsFunc(q.SubscribedTopicNames, isLong), slices.ContainsFunc([]string{q.MemberID, textOf(q.InstanceID), textOf(q.RackID), textOf(q.SubscribedTopicRegex)}, isLong):
		return "A name has more than 32767 bytes."
	}
	return ""
}

// Compile compiles a subscription's regular expression, which must match a topic's whole name.
func Compile(regex string) (*regexp.Regexp, error) {
	// Alone, it is checked first: the brackets around it could complete one such as "a)(b".
	parsed, err := parse(regex)
	if err != nil {
		return nil, err
	}
	return regexp.Compile(`^(?:` + parsed.String() + `)$`)
}

// The names of topics are short, and ASCII. An expression beyond these limits can take seconds and
// hundreds of MiB to parse or to compile.
const (
	maxUnicodeParts = 8
	maxExpandedSize = 50_000
)

var unicodePart = regexp.MustCompile(`\\[pP]|\\x\{|[^\x00-\x7f]`)

func parse(regex string) (*syntax.Regexp, error) {
	if len(unicodePart.FindAllStringIndex(regex, maxUnicodeParts+1)) > maxUnicodeParts {
		return nil, errors.New("too many characters or classes beyond ASCII")
	}
	parsed, err := syntax.Parse(regex, syntax.Perl)
	if err == nil && expandedSize(parsed) > maxExpandedSize {
		return nil, errors.New("expression too large")
	}
	return parsed, err
}

// expandedSize returns about how many instructions an expression is compiled to.
func expandedSize(r *syntax.Regexp) int {
	n := 1
	if r.Op == syntax.OpLiteral {
		n = len(r.Rune)
	}
	for _, sub := range r.Sub {
		n += expandedSize(sub)
	}
	return n * max(r.Min, r.Max, 1) // the parser limits nested repetitions to 1,000 together
}
