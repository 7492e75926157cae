package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// retryPause is the time between two looks at something that is awaited.
const retryPause = 500 * time.Millisecond

// Set is a StatefulSet of nodes as it is to be.
type Set struct {
	Name string
	Pods int
}

// podOf returns the number of a broker's pod, or -1 if the broker is not of this set. It goes by the
// first label of the advertised host, since that is also known of a broker that is down.
func (s Set) podOf(b *operate.Broker) int {
	pod, _, _ := strings.Cut(b.Host, ".")
	number, err := config.PodNumber(pod)
	if err != nil || pod != s.podName(number) {
		return -1
	}
	return number
}

func (s Set) podName(number int) string { return fmt.Sprintf("%s-%d", s.Name, number) }

func isAlive(b *operate.Broker) bool { return b.State == operate.StateAlive && !b.Unreachable }

// CheckComplete returns an error unless the cluster has a controller, and each pod a broker that is alive.
func (s Set) CheckComplete(survey operate.Survey) error {
	for number := range s.Pods {
		if !slices.ContainsFunc(survey.Brokers, func(b *operate.Broker) bool { return s.podOf(b) == number && isAlive(b) }) {
			return fmt.Errorf("pod %s has no broker that is alive: see 'kubectl describe pod %[1]s' and its log", s.podName(number))
		}
	}
	return survey.QuorumErr
}

// Retry calls try until it returns nil or limit has passed, and returns its last error.
func Retry(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	for end := time.Now().Add(limit); ; {
		once, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
		err := try(once)
		cancel()
		if err == nil || time.Now().After(end) || !backoff.Sleep(ctx, retryPause) {
			return err
		}
	}
}
