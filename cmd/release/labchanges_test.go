//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	inEvents  = "kubectl exec -i events-0 -- /kraftgo "
	rolledOut = "; kubectl rollout status statefulset/events --timeout 8m"
	// listBrokers prints the id and the pod of each broker, in one line.
	listBrokers = inEvents + `node list | awk 'NR > 1 {printf "%s=%s ", $1, $NF}'`
	isWell      = inEvents + "cluster health --wait 3m"
)

// replaceVolume returns a script that gives a pod an empty volume, and waits until it is ready.
func replaceVolume(pod string) string {
	return "kubectl delete pvc data-" + pod + " --wait=false; " + replacePods(pod)
}

// replacePods returns a script that deletes pods at once, and waits until new ones with their names are ready.
// 'kubectl delete' itself may miss the end of a pod that is made again at once.
func replacePods(names string) string {
	return fmt.Sprintf(`kubectl get pod %[1]s -o 'jsonpath={..metadata.uid}' | xargs -n 1 > uids; kubectl delete pod %[1]s --wait=false
		while kubectl get pods -o 'jsonpath={..metadata.uid}' | grep -c -f uids > /dev/null; do sleep 1; done
		kubectl wait --for create pod %[1]s; kubectl wait --for condition=Ready --timeout 5m pod %[1]s`, names)
}

// No change that the chart offers loses a record, under a producer and a consumer that run throughout.
func TestLabChartKeepsRecordsThroughAllChanges(t *testing.T) {
	l := startLab(t, nil)
	upgrade := func(flags string) string { return l.helm("upgrade", "events", "--reuse-values "+flags) + rolledOut }
	l.must(t, l.helm("install", "events", "")+rolledOut+"; helm test events")
	l.expect(t, listBrokers, "0=events-0 1=events-1 2=events-2")
	l.expect(t, inEvents+`node list | awk '$3 ~ /^zone/ {print $3}' | sort -u | wc -l`, "3")
	l.must(t, inEvents+"topic create load --partitions 6")
	w := startLoad(t, l.secureOptions(t)...)
	w.step(t, "a wrong setting", func() {
		l.fails(t, upgrade(`--set 'settings.log\.retenshun\.ms=1'`), "log.retention.ms")
	})
	w.step(t, "a change of settings", func() {
		l.must(t, upgrade(`--set 'settings.log\.retention\.ms=2592000000'`))
		l.must(t, inEvents+"config get broker 2 | grep 2592000000")
	})
	w.step(t, "the drain of a machine", func() { drainMachine(t, l) })
	w.step(t, "every volume replaced", func() {
		for i := range 3 {
			l.must(t, replaceVolume(fmt.Sprintf("events-%d", i)))
		}
		l.must(t, isWell)
		l.expect(t, listBrokers, "1000=events-0 1001=events-1 1002=events-2")
	})
	w.step(t, "3 to 4 nodes", func() {
		l.must(t, upgrade("--set replicas=4"))
		l.must(t, inEvents+"topic create wide --partitions 4 --replicas 4; "+inEvents+"topic create single --partitions 4 --replicas 1")
		l.must(t, "for p in 0 1 2 3; do echo $p | "+inEvents+"produce single --partition $p; done")
		l.must(t, inEvents+"reassign plan --spread --out /data/plan.json; "+inEvents+"reassign apply /data/plan.json --watch")
	})
	w.step(t, "4 to 3 nodes, refused", func() {
		l.fails(t, upgrade("--set replicas=3"), "can hold: wide. Keep more nodes")
		l.must(t, isWell+"; "+inEvents+"topic delete wide")
	})
	w.step(t, "4 to 3 nodes", func() {
		l.must(t, upgrade("--set replicas=3")+"; kubectl wait --for delete pod/events-3 --timeout 1m; "+isWell)
		l.expect(t, listBrokers, "1000=events-0 1001=events-1 1002=events-2")
		l.expect(t, inEvents+"consume single --from start --until end 2> /dev/null | sort | xargs", "0 1 2 3")
	})
	w.step(t, "3 to 4 nodes, on the old volume", func() {
		l.must(t, upgrade("--set replicas=4")+"; "+inEvents+"topic create wide --partitions 4 --replicas 4")
		l.expect(t, listBrokers, "3=events-3 1000=events-0 1001=events-1 1002=events-2")
	})
	w.step(t, "all pods deleted at once", func() {
		l.must(t, replacePods("events-{0..3}"))
	})
	w.step(t, "uninstall and install", func() {
		w.allowFailures()
		l.must(t, "helm uninstall events; kubectl wait --for delete --timeout 3m pod/events-{0..3}")
		l.fails(t, l.helm("install", "events", ""), "Install it with replicas=4")
		l.fails(t, l.helm("install", "events", "--set replicas=4,secure=false"), "created with secure=true")
		l.must(t, l.helm("install", "events", "--set replicas=4")+rolledOut+"; helm test events")
	})
	w.finish(t)
	l.expect(t, "kubectl get pods --selector app.kubernetes.io/component=node -o 'jsonpath={..containerStatuses[*].restartCount}'", "0 0 0 0")
}

// drainMachine drains the machine of a pod. While that pod is away, a second one cannot be evicted,
// and waits if it is deleted.
func drainMachine(t *testing.T, l *lab) {
	t.Helper()
	machine := func(pod string) string { return l.must(t, "kubectl get pod "+pod+" -o 'jsonpath={.spec.nodeName}'") }
	first, second := machine("events-1"), machine("events-2")
	l.must(t, "kubectl delete pod events-test; kubectl delete job events-prepare --ignore-not-found; kubectl drain "+first)
	l.fails(t, "kubectl drain --timeout 6s "+second, "disruption budget")
	uid := l.must(t, "kubectl get pod events-2 -o 'jsonpath={.metadata.uid}'")
	l.must(t, "kubectl uncordon "+second+"; kubectl delete pod events-2 --wait=false; sleep 20; kubectl exec events-2 -- /kraftgo node probe")
	l.expect(t, "kubectl get pod events-2 -o 'jsonpath={.metadata.uid}'", uid)
	l.must(t, "kubectl uncordon "+first+"; while [ \"$(kubectl get pod events-2 -o 'jsonpath={.metadata.uid}')\" = "+uid+" ]; do sleep 1; done")
	l.must(t, "kubectl wait --for create pod/events-2; kubectl wait --for condition=Ready --timeout 5m pod/events-{1,2}")
}

// A cluster that the manifest and the image of the last release have made takes today's, and can then shrink
// and grow on its old volumes.
func TestLabManifestUpgradesTheLastRelease(t *testing.T) {
	old := buildRelease(t, lastChartCommit, "container")
	l := startLab(t, map[string]string{labImage + ":old": old})
	apply := func(dir, tag string) string {
		return fmt.Sprintf(`sed 's|image: kraftgo$|image: %s:%s|' %s | kubectl apply -f -; kubectl rollout status statefulset/kraftgo --timeout 8m`, labImage, tag, quote(dir+"/kubernetes.yaml"))
	}
	const flags = " -b kraftgo-clients:9092"
	l.must(t, `kubectl create secret generic kraftgo --from-literal=secret="$(head -c 32 /dev/urandom | base64)"; `+apply(old, "old"))
	l.must(t, "kraftgo topic create load --partitions 6"+flags)
	w := startLoad(t, kgo.SeedBrokers("kraftgo-clients.default.svc:9092"), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialLimit)
		defer cancel()
		return l.dial(ctx, network, address)
	}))
	w.step(t, "today's manifest and image", func() {
		l.must(t, apply("dist", strings.TrimSuffix(strings.TrimPrefix(filepath.Base(l.chart), "kraftgo-"), ".tgz")))
		l.must(t, "kraftgo cluster health --wait 3m"+flags+"; kraftgo cluster upgrade finalize --all"+flags)
	})
	scale := func(n int) string {
		return fmt.Sprintf("kubectl scale statefulset/kraftgo --replicas %d; kubectl rollout status statefulset/kraftgo --timeout 5m", n)
	}
	w.step(t, "3 to 4 to 3 to 4 nodes", func() {
		l.must(t, scale(4)+"; kraftgo node decommission 3 --watch"+flags+"; "+scale(3)+"; kubectl wait --for delete pod/kraftgo-3 --timeout 1m")
		l.must(t, scale(4)+"; kraftgo node describe 3"+flags+" | grep 'state  *alive$'")
	})
	w.finish(t)
}
