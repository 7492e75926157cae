package operate

import (
	"cmp"
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// These are the read-only settings in which a broker of kraftgo reports its version and commit, and
// its release. The broker includes them in a response only if the request names them.
const buildSetting, releaseSetting = "kraftgo.build", "kraftgo.release"

// earlyReleases has the releases that do not report their names, by the highest level that they support.
var earlyReleases = map[int16]string{1: "0.1", 2: "0.2", 3: "0.3"}

// The levels below which a cluster of an older release lacks something that the commands report on.
const (
	LevelOfRunningSettings = 3 // running brokers accept the settings that are static in Kafka
	levelOfSharedRemoval   = 3 // replicas agree on the removal of tombstones and markers
	LevelOfSharedMinimum   = 5 // replicas that are being added do not raise the minimum of in-sync replicas
)

// FindVersions sets Version, Release, MaxLevel and Pod of the brokers that are alive and answer. It sends
// requests to each of them, since a broker reports only its own version.
func (c *Client) FindVersions(ctx context.Context, brokers []*Broker) {
	reachable := func(b *Broker) bool { return b.IsAlive() && !b.Unreachable }
	RequestEachBroker(ctx, brokers, reachable, func(ctx context.Context, b *Broker) {
		settings := c.DescribeSelf(ctx, b.ID, buildSetting, releaseSetting, config.PodName)
		b.Pod = settings[config.PodName]
		b.Version, b.MaxLevel = settings[buildSetting], c.maxLevel(ctx, b.ID)
		b.Release = cmp.Or(settings[releaseSetting], earlyReleases[b.MaxLevel])
	})
}

// DescribeSelf returns those of some settings that a broker reports; none after an error.
func (c *Client) DescribeSelf(ctx context.Context, broker int32, names ...string) map[string]string {
	request, resource := kmsg.NewPtrDescribeConfigsRequest(), kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker)), names
	request.Resources = append(request.Resources, resource)
	response, err := RequestTo[*kmsg.DescribeConfigsResponse](ctx, c, broker, request)
	if err != nil {
		return nil
	}
	values := map[string]string{}
	for _, r := range response.Resources {
		for _, setting := range r.Configs {
			if setting.Value != nil {
				values[setting.Name] = *setting.Value
			}
		}
	}
	return values
}

// maxLevel returns the highest level of [LevelFeature] that a broker supports, or 0 if it reports none.
func (c *Client) maxLevel(ctx context.Context, broker int32) int16 {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "kraftgo", "client"
	if response, err := RequestTo[*kmsg.ApiVersionsResponse](ctx, c, broker, request); err == nil {
		for _, f := range response.SupportedFeatures {
			if f.Name == LevelFeature {
				return f.MaxVersion
			}
		}
	}
	return 0
}
