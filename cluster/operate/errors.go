package operate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Error is the error that this package and those below it return if the reason lies in the cluster:
// a broker refused a request or did not answer, or the cluster is not in the state that an operation
// needs. Its text is one line. It unwraps to the broker's error code (kerr.InvalidConfig) or to one
// of these packages' errors, such as [ErrNoController], if that is the reason.
type Error struct{ reason error }

// Error implements error. It escapes control characters, since names in the text come from clients.
func (e *Error) Error() string { return escape.Line(e.reason.Error()) }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.reason }

// ErrNoController is the reason of an [Error] when the metadata quorum has no leader. Nothing can
// be changed then, and what brokers report about other brokers and about partitions may be out of
// date.
var ErrNoController = errors.New("the metadata quorum has no leader: most of its voters must run and reach each other. " + HowToElect)

// HowToElect says how the metadata quorum gets a leader again.
const HowToElect = "Start those that are down; if they are gone for good, 'kraftgo cluster recover' makes a quorum without them"

// BrokerInUseError is the reason why [Client.RemoveBroker] refuses to remove a broker without
// force.
type BrokerInUseError struct {
	Broker   int32
	Alive    bool
	Replicas int // that the broker holds
}

// Error implements error.
func (e *BrokerInUseError) Error() string {
	if e.Alive {
		return fmt.Sprintf("broker %d is alive: stop it first", e.Broker)
	}
	return fmt.Sprintf("broker %d holds %s ('kraftgo node describe %d' lists %s): 'kraftgo node drain %d' moves %s",
		e.Broker, plural.Count(e.Replicas, "replica"), e.Broker, plural.Pick(e.Replicas, "it", "them"), e.Broker, plural.Pick(e.Replicas, "it", "them"))
}

// AdvisedError is the reason of an [Error] for a missing permission, if its text already has the
// 'kraftgo acl grant' command that gives the permission.
type AdvisedError struct{ Err error }

// Error implements error.
func (e *AdvisedError) Error() string { return e.Err.Error() }

// Unwrap returns Err, which is or wraps the broker's error code.
func (e *AdvisedError) Unwrap() error { return e.Err }

// Refuse makes an Error, which its caller returns to refuse something. Its arguments are those of
// fmt.Errorf.
func Refuse(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }

// RefuseUnregistered returns the Error for a broker id that the cluster does not know.
func RefuseUnregistered(broker int32) error {
	return Refuse("broker %d is not registered; 'kraftgo node list' shows the brokers that are", broker)
}

// refuseMissingTopic returns the Error for a topic that does not exist. It wraps
// kerr.UnknownTopicOrPartition.
func refuseMissingTopic(name string) error {
	return Refuse("%w", &CodeWithText{kerr.UnknownTopicOrPartition, fmt.Sprintf("topic %s does not exist; 'kraftgo topic create %s' makes it", name, escape.Argument(name))})
}

// refuseMisspeltTopic is refuseMissingTopic with the topic that was probably meant, if there is
// one.
func (c *Client) refuseMisspeltTopic(ctx context.Context, name string) error {
	topics, err := c.Admin.ListTopics(ctx)
	others := slices.DeleteFunc(topics.Names(), func(other string) bool { return other == name }) // the client may have cached the refusal
	nearest := config.NearestOf(others, name, min(len(name)/3, 2))
	if err != nil || nearest == "" {
		return refuseMissingTopic(name)
	}
	return Refuse("%w", &CodeWithText{kerr.UnknownTopicOrPartition, fmt.Sprintf("topic %s does not exist; did you mean %s? 'kraftgo topic create %s' makes a new one", name, nearest, escape.Argument(name))})
}

// WrapError returns an [Error] for a request that failed with err. The parameter doing says what
// was tried ("list topics"), and the text of the error begins with it. If several brokers failed,
// only the first of their errors is kept. WrapError returns nil if err is nil.
func WrapError(doing string, err error) error {
	if err == nil {
		return nil
	}
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	var network net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &network) && network.Timeout() {
		return Refuse("%s: the broker did not answer in time", doing)
	}
	return Refuse("%s: %w", doing, err)
}

// WrapAnswer is [WrapError] for a response that may have a message beside its error code. The text
// of the error then has the name of the code, such as INVALID_CONFIG, and the message. It does not
// have the description of the code, since the message says more.
func WrapAnswer(doing string, err error, message string) error {
	var code *kerr.Error
	if message != "" && errors.As(err, &code) {
		err = &CodeWithText{code, code.Message + ": " + message}
	}
	return WrapError(doing, err)
}

// WrapCode is [WrapAnswer] for the fields of a response.
func WrapCode(doing string, code int16, message *string) error {
	text := ""
	if message != nil {
		text = *message
	}
	return WrapAnswer(doing, kerr.ErrorForCode(code), text)
}

// CodeWithText is a broker's error code with a text that replaces the code's description.
type CodeWithText struct {
	Code *kerr.Error
	Text string
}

// Error implements error.
func (e *CodeWithText) Error() string { return e.Text }

// Unwrap returns the code.
func (e *CodeWithText) Unwrap() error { return e.Code }

// maxJoinedErrors is how many errors the text of JoinErrors has.
const maxJoinedErrors = 3

// JoinErrors returns one Error for a list of errors. Its text is one line with the first
// maxJoinedErrors of them and the number of the others. It does not wrap them. JoinErrors returns
// nil if the list is empty.
func JoinErrors(list []error) error {
	if len(list) == 0 {
		return nil
	}
	if more := len(list) - maxJoinedErrors; more > 0 {
		list = append(list[:maxJoinedErrors:maxJoinedErrors], fmt.Errorf("and %d more like these", more))
	}
	texts := make([]string, len(list))
	for i, err := range list {
		texts[i] = err.Error()
	}
	return Refuse("%s", strings.Join(texts, "; "))
}
