//go:build linux

package main

import (
	"fmt"
	"testing"
)

// Changes that would lose records or strand the cluster are refused before they change anything.
func TestLabChartRefusesMistakes(t *testing.T) {
	l := startLab(t, nil)
	const disk = "--set 'storage.extra[0].name=disk2,storage.extra[0].size=1Gi' "
	upgrade := func(flags string) string { return l.helm("upgrade", "events", "--install "+flags) }
	const count = inEvents + "consume single --from start --until end 2> /dev/null | wc -l"
	l.fails(t, upgrade(`--set 'settings.log\.retenshun\.ms=1'`), "log.retention.ms")
	l.must(t, upgrade("--set replicas=4 --wait"))
	l.fails(t, upgrade("--set replicas=4,name=other"), "Keep that name")
	l.fails(t, upgrade("--set replicas=4,secrets.password=nope"), "secrets.password: there is no Secret nope")
	l.fails(t, upgrade("--set replicas=3,storage.size=200Gi"), "larger-or-further-volumes")

	l.must(t, "kubectl delete statefulset events --cascade=orphan; "+upgrade(disk+"--set replicas=4"))
	for i := range 4 {
		l.must(t, replacePods(fmt.Sprint("events-", i)))
	}
	l.must(t, inEvents+"topic create single --partitions 16 --replicas 1; seq 100 | sed 's/.*/&:&/' | "+inEvents+"produce single --key-separator :")

	l.must(t, "kubectl delete statefulset events; kubectl wait --for delete --timeout 3m pod/events-{0..3}")
	l.fails(t, upgrade("--set replicas=4"), "Keep the entry with the name disk2")
	l.fails(t, upgrade(disk+"--set replicas=3"), "cannot be drained")
	// Without the chart's check, as with 'helm template', the nodes themselves refuse.
	l.must(t, "kubectl patch configmap events-state --patch '{\"data\": {\"extraVolumes\": \"\"}}'; "+upgrade("--set replicas=4"))
	l.must(t, "until kubectl logs events-0 2> /dev/null | grep -c 'may have replicas'; do sleep 2; done; kubectl delete statefulset events")
	l.must(t, "kubectl wait --for delete --timeout 3m pod/events-{0..3}; "+upgrade(disk+"--set replicas=4 --wait --force-conflicts")+"; "+isWell)
	l.expect(t, count, "100")
}
