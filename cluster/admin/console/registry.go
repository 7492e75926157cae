package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// codeNotFinalized is the answer of a registry whose cluster has not finalized its upgrade.
const codeNotFinalized = 50301

// registry returns a client of the registry that the pages show. The cluster's own checks the
// rights of the session. A configured one sees only the node's login, so the session must have the
// right to describe the cluster. With 'kraftgo console', both logins are the user's own.
func (v *visit) registry(ctx context.Context) (*subjects.Client, error) {
	switch c := v.console; {
	case c.configured == nil:
		return v.ownRegistry.Client(), nil
	case !c.sharesRegistryLogin():
		return c.configured, nil
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, v.kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, operate.WrapError("ask for the permissions on the cluster", err)
	}
	if rights := response.ClusterAuthorizedOperations; rights < 0 || rights&(1<<kmsg.ACLOperationDescribe) == 0 {
		return nil, fmt.Errorf("the console reads its schema registry with its own credentials, and shows it only to users who may describe the cluster. %w",
			v.withGrants("describe cluster", nil, kerr.ClusterAuthorizationFailed))
	}
	return v.console.configured, nil
}

// fromRegistry returns the load function of a part that shows something of the registry.
func (v *visit) fromRegistry(show func(context.Context, *subjects.Client) (*content, error)) func(context.Context) (*content, error) {
	return func(ctx context.Context) (*content, error) {
		registry, err := v.registry(ctx)
		if err != nil {
			return nil, err
		}
		c, err := show(ctx, registry)
		return c, v.registryError(err)
	}
}

const noRegistryText = "this cluster has no schema registry of its own, which needs kraftgo 0.4 or newer. To see the schemas of another registry, and to decode " +
	"records with them, run 'kraftgo console --registry URL'"

// registryError returns an error of the registry with the next step, or nil.
func (v *visit) registryError(err error) error {
	answer, isAnswer := errors.AsType[*subjects.Error](err)
	isOwn := v.console.configured == nil
	switch {
	case errors.Is(err, subjects.ErrNoRegistry):
		return errors.New(noRegistryText)
	case errors.Is(err, context.DeadlineExceeded) && isOwn:
		return errors.New("the schema registry did not answer in time, as happens while it has no leader. Try again; 'kraftgo cluster health' shows why if it lasts")
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the schema registry at %s did not answer in time", v.console.configured)
	case !isAnswer:
		return err
	case answer.Code == subjects.CodeForbidden && isOwn:
		return kerr.TopicAuthorizationFailed
	case answer.Status() == http.StatusUnauthorized || answer.Status() == http.StatusForbidden:
		return fmt.Errorf("the schema registry refuses the console's credentials: %s. Check the credentials that go with console.schema.registry.url or --registry", answer.Message)
	case answer.Status() == http.StatusNotFound:
		return fmt.Errorf("%s. The Schemas page lists the subjects that you may see", strings.TrimSuffix(answer.Message, "."))
	}
	return answer
}

// lacksRegistry reports whether a cluster has no registry, or none yet.
func lacksRegistry(err error) bool {
	return errors.Is(err, subjects.ErrNoRegistry) || subjects.Code(err) == codeNotFinalized
}

// schemaCommand returns a command 'kraftgo schema' for the registry that the pages show.
func (v *visit) schemaCommand(name string, arguments []string, flags ...string) string {
	if c := v.console.configured; c != nil {
		flags = append(flags, flag("registry", strings.ReplaceAll(c.String(), ", ", ",")))
	}
	return v.command("schema "+name, arguments, flags...)
}

// topicOfSubject returns the topic whose ACLs apply to a subject. isPart reports whether the subject
// is named after the topic's keys or values.
func topicOfSubject(subject string) (topic string, isPart bool) {
	if topic, isPart = strings.CutSuffix(subject, "-value"); isPart {
		return topic, true
	}
	return strings.CutSuffix(subject, "-key")
}
