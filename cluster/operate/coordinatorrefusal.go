package operate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WrapTransactionError is [WrapError] for a request to the coordinator of a transactional id. If
// brokers refuse to name a coordinator, it adds their reason, which the client library drops. A
// cluster does so until its upgrade is finalized.
func (c *Client) WrapTransactionError(ctx context.Context, doing, id string, err error) error {
	err = WrapError(doing, err)
	if !errors.Is(err, kerr.InvalidRequest) {
		return err
	}
	const transactionCoordinator = 1
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType, request.CoordinatorKey, request.CoordinatorKeys = transactionCoordinator, id, []string{id}
	response, findErr := request.RequestWith(ctx, c.kafka)
	if findErr == nil && len(response.Coordinators) == 1 && response.Coordinators[0].ErrorCode == kerr.InvalidRequest.Code {
		return wrapCode(doing, kerr.InvalidRequest.Code, response.Coordinators[0].ErrorMessage)
	}
	return err
}
