package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

// wantWarningAfterRestart stops the source, restarts the controller here, and fails over.
func (s *mirrorSite) wantWarningAfterRestart(source *mirrorSite, topic string) {
	s.Helper()
	source.nodes[0].Stop()
	s.nodes[0].Restart()
	if warnings := s.failOver(); !strings.Contains(warnings, "have not waited for "+topic) {
		s.Errorf("the failover warns %s, want that it names %s", warnings, topic)
	}
}

// newSitesWithResults is newPipelineSites, after the group has written two results, and all has been copied.
func newSitesWithResults(t *testing.T) (source *mirrorSite, proxy *sourceProxy, target *mirrorSite) {
	source, proxy, target = newPipelineSites(t)
	source.write("out", "b=1", "c=1")
	source.commit("g", "in", 3)
	target.awaitText("<3 m>", func() string { return target.committed("g", "in") })
	return source, proxy, target
}

func TestFailoverNamesATopicThatIsBeingCopiedAnew(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newSitesWithResults(t)
	source.hideRecords(proxy, "out")
	target.delete("out")
	target.awaitText("stable 0 end 0", func() string { return target.contents("out", false) })
	target.wantWarningAfterRestart(source, "out")
}

func TestFailoverNamesATopicThatWasDeletedHere(t *testing.T) {
	wait.Long(t)
	source, _, target := newSitesWithResults(t)
	target.pause()
	target.delete("out")
	target.wantWarningAfterRestart(source, "out")
}

func TestFailoverNamesNoTopicThatHasCaughtUp(t *testing.T) {
	wait.Long(t)
	source, _, target := newSitesWithResults(t)
	target.delete("out")
	target.awaitEqual(source, "out")
	target.awaitText("<[]>", func() string {
		result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{DryRun: true})
		target.check(err)
		return fmt.Sprintf("<%v>", append(result.Warnings, result.Waiting...))
	})
}

func TestFailoverNamesATopicThatCouldNotBeCreated(t *testing.T) {
	tier.Second(t)
	source, proxy, target := newPipelineSites(t)
	editResponses(proxy, func(a *kmsg.DescribeConfigsResponse) {
		for i := range a.Resources {
			if a.Resources[i].ResourceName == "denied" {
				a.Resources[i].ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
		}
	})
	source.create("denied", 1)
	source.write("denied", "b=1")
	source.commit("g", "in", 2)
	target.awaitText("<2 m>", func() string { return target.committed("g", "in") })
	target.wantWarningAfterRestart(source, "denied")
}

func TestFailoverNamesATopicThatACutOverHasNotWaitedFor(t *testing.T) {
	wait.Long(t)
	source, proxy, target := newPipelineSites(t)
	source.hideRecords(proxy, "out")
	source.write("out", "b=1")
	source.commit("g", "in", 2)
	target.cutOver("in")
	target.wantWarningAfterRestart(source, "out")
}
