package api

import (
	"regexp"
	"sort"

	"github.com/kraftgo/kraftgo/cluster/admin/clients"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// validSoftwareText matches the texts that KIP-511 allows as the name or the version of a client's
// software.
var validSoftwareText = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

var apiVersionsHandler = handle(message.KeyAPIVersions, func(b *Broker, r *listen.Request, m *message.APIVersionsRequest) message.Response {
	v := r.Header.Version
	if v >= 3 && (!validSoftwareText.MatchString(m.ClientSoftwareName) || !validSoftwareText.MatchString(m.ClientSoftwareVersion)) {
		return &message.APIVersionsResponse{ErrorCode: wire.ErrInvalidRequest, FinalizedFeaturesEpoch: -1}
	}
	r.NoteSoftware(m.ClientSoftwareName, m.ClientSoftwareVersion)
	image := b.Controller.Image()
	// KIP-1242: the client names both the cluster and the node that it wants to reach, or neither.
	switch {
	case (m.ClusterID == nil) != (m.NodeID == wire.NoBroker):
		return &message.APIVersionsResponse{ErrorCode: wire.ErrInvalidRequest, FinalizedFeaturesEpoch: -1}
	case m.ClusterID != nil && (*m.ClusterID != image.ClusterID() || m.NodeID != b.ID):
		return &message.APIVersionsResponse{ErrorCode: wire.ErrRebootstrapRequired, FinalizedFeaturesEpoch: -1}
	}
	wantsMetrics := b.Clients != nil && b.metricsRules(image).Asks() && clients.BearsMetrics(m.ClientSoftwareName, m.ClientSoftwareVersion)
	a := &message.APIVersionsResponse{APIKeys: advertised(wantsMetrics), FinalizedFeaturesEpoch: int64(image.Index())}
	for _, f := range control.SupportedFeatures() {
		if v < 4 && f.Min == 0 {
			f.Min = 1 // clients that send version 3 refuse a feature with the minimum 0
		}
		a.SupportedFeatures = append(a.SupportedFeatures, message.APIVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
	}
	for name, level := range image.Features() {
		a.FinalizedFeatures = append(a.FinalizedFeatures, message.APIVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: level, MaxVersionLevel: level})
	}
	sort.Slice(a.FinalizedFeatures, func(i, j int) bool { return a.FinalizedFeatures[i].Name < a.FinalizedFeatures[j].Name })
	return a
})

// advertised returns the API keys that are served, with their versions, in the order of their
// numbers. Like Kafka, it leaves out those for the metrics of clients unless it wants these.
func advertised(wantsMetrics bool) []message.APIVersionsResponseAPIKey {
	var out []message.APIVersionsResponseAPIKey
	for _, h := range handlerByKey {
		if h != nil && (wantsMetrics || h.key != message.KeyGetTelemetrySubscriptions && h.key != message.KeyPushTelemetry) {
			out = append(out, message.APIVersionsResponseAPIKey{APIKey: h.key, MinVersion: h.min, MaxVersion: h.max})
		}
	}
	return out
}

// refuseAPIVersions answers an ApiVersions request of an unknown version. The response is in
// version 0 and lists the versions that are served, so that the client can choose one.
func (b *Broker) refuseAPIVersions(r *listen.Request) {
	r.ReplyVersion(&message.APIVersionsResponse{ErrorCode: wire.ErrUnsupportedVersion, APIKeys: advertised(false), FinalizedFeaturesEpoch: -1}, 0)
}
