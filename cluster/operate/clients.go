package operate

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/clientreport"
)

// ClientList has the clients of all brokers.
type ClientList struct {
	clientreport.Report
	// Silent has the brokers that have not reported: they have not answered, or are of an earlier release.
	Silent []int32 `json:"silentBrokers,omitempty"`
}

var errListsNoClients = Refuse("these brokers do not list their clients; that needs kraftgo 0.4 or later")

// Clients returns the clients that are connected, or have just left. It fails if no broker reports.
func (c *Client) Clients(ctx context.Context, q clientreport.Query) (out ClientList, _ error) {
	m, err := RequestAnyBroker(ctx, c.Admin.BrokerMetadata)
	if err != nil {
		return out, WrapError("list the brokers", err)
	}
	ids := m.Brokers.NodeIDs()
	reports, errs := make([]clientreport.Report, len(ids)), make([]error, len(ids))
	var calls sync.WaitGroup
	for i, id := range ids {
		calls.Go(func() { reports[i], errs[i] = c.clientsOf(ctx, id, q) })
	}
	calls.Wait()
	for i, err := range errs {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			return out, err
		} else if err != nil {
			out.Silent = append(out.Silent, ids[i])
		}
	}
	if len(ids) > 0 && !slices.Contains(errs, nil) {
		return out, errs[0]
	}
	out.Report = clientreport.Merge(reports)
	return out, nil
}

func (c *Client) clientsOf(ctx context.Context, broker int32, q clientreport.Query) (out clientreport.Report, _ error) {
	const doing = "list the clients"
	ctx, cancel := context.WithTimeout(ctx, 2*ResponseTimeout)
	defer cancel()
	request := kmsg.NewPtrDescribeClusterRequest()
	admincall.Clients.Request.Set(&request.UnknownTags, q)
	response, err := RequestTo[*kmsg.DescribeClusterResponse](ctx, c, broker, request)
	if err = WrapError(doing, err); err == nil {
		err = WrapCode(doing, response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return out, err
	}
	out, err = admincall.Clients.Response.Get(&response.UnknownTags)
	if errors.Is(err, admincall.ErrAbsent) {
		return out, errListsNoClients
	}
	return out, WrapError(doing, err)
}
