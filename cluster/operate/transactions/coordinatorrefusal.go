package transactions

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// WrapTransactionError is [operate.WrapError] for a request to the coordinator of a transactional id. If
// brokers refuse to name a coordinator, it adds their reason, which the client library drops. A
// cluster does so until its upgrade is finalized.
func WrapTransactionError(ctx context.Context, c *operate.Client, doing, id string, err error) error {
	err = operate.WrapError(doing, err)
	if !errors.Is(err, kerr.InvalidRequest) {
		return err
	}
	const transactionCoordinator = 1
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType, request.CoordinatorKey, request.CoordinatorKeys = transactionCoordinator, id, []string{id}
	response, findErr := request.RequestWith(ctx, c.Kafka)
	if findErr == nil && len(response.Coordinators) == 1 && response.Coordinators[0].ErrorCode == kerr.InvalidRequest.Code {
		return operate.WrapCode(doing, kerr.InvalidRequest.Code, response.Coordinators[0].ErrorMessage)
	}
	return err
}
