//go:build linux

package main

import (
	"fmt"
	"testing"
)

const (
	writeOrders = inEvents + "topic create orders --partitions 6; seq 1000 | sed 's/.*/&:&/' | " + inEvents + "produce orders --key-separator :"
	readOrders  = inEvents + "consume orders --from start --until end 2> /dev/null | sort -n"
)

// sharedClaim is a claim for the directory %s, which all machines of the lab see.
const sharedClaim = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: backups}
spec: {storageClassName: shared, accessModes: [ReadWriteMany], capacity: {storage: 1Gi}, hostPath: {path: %q}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {storageClassName: shared, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
`

// A cluster that has lost all volumes does not begin empty. Its restore passes a wrong point, a
// bucket that cannot be read, a killed pod and upgrades, and has the same records.
func TestLabChartRestoresABackup(t *testing.T) {
	l := startLab(t, nil)
	writeText(t, l.dir, "claim.yaml", fmt.Sprintf(sharedClaim, l.dir+"/backups"))
	writeText(t, l.dir, "values.yaml", `
backup: {address: /backup/first, keySecret: backup-key, claim: backups, window: 1d}
settings: {cluster.bucket.interval.ms: 1000, log.retention.ms: 30d}
networkPolicy: {enabled: true}`)
	l.must(t, "mkdir -m 777 backups; kubectl create -f claim.yaml; head -c 32 /dev/urandom | base64 > key; kubectl create secret generic backup-key --from-file key")
	apply := func(flags string) string { return l.helm("upgrade", "events", "--install --values values.yaml "+flags) }
	awaitLog := func(text string) string {
		return "; timeout 3m bash -c " + quote("until kubectl logs --selector app.kubernetes.io/component=node --tail 50 2> /dev/null | grep -c "+quote(text)+"; do sleep 1; done")
	}
	const (
		second      = "--set backup.address=/backup/second "
		restore     = second + "--set restore.address=/backup/first "
		loseVolumes = "helm uninstall events --wait; kubectl delete pvc data-events-{0..2}"
		ofNodes     = "kubectl get pods --selector app.kubernetes.io/component=node -o "
	)

	l.must(t, apply("")+rolledOut)
	l.must(t, writeOrders)
	want := l.must(t, "seq 1000")
	l.expect(t, readOrders, want)
	l.must(t, `sleep 3; until kraftgo bucket verify backups/first --bucket-key-file key 2>&1 | grep -c 'the consistent.*KB'; do sleep 1; done`)
	// The nodes stop one by one, so later points may be loose.
	at := l.must(t, "date --utc +%FT%TZ; sleep 1")
	l.fails(t, apply(restore), "a restore needs new volumes")

	l.must(t, loseVolumes+"; "+apply("")+awaitLog("has the backup of an earlier cluster"))

	l.must(t, loseVolumes+"; chmod 0 backups/first/packs; "+apply(restore+"--set restore.point=99999999")+awaitLog("no such point"))
	restored := apply(restore + "--set restore.at=" + at)
	l.must(t, restored+awaitLog("the restore tries again"))
	// The startup probe and the liveness probe ask the same path, so neither ends a pod that has started.
	const allStarted = "kubectl wait --for 'jsonpath={.status.containerStatuses[0].started}=true' --timeout 2m pod/events-{0..2}"
	l.must(t, allStarted+"; kubectl delete pod events-1 --grace-period 1 --wait=false; sleep 8; kubectl wait --for create pod/events-1; "+allStarted)
	l.expect(t, ofNodes+"'jsonpath={..containerStatuses[*].ready}'", "false false false")
	const listContainers = ofNodes + "'jsonpath={..containerStatuses[*].containerID}'"
	containers := l.must(t, listContainers)

	l.must(t, "chmod 700 backups/first/packs; "+restored+" --set 'apply.file=topics: [{name: later}]'"+rolledOut)
	l.expect(t, readOrders, want)
	l.fails(t, apply(restore+"--set restore.point=1"), "a restore needs new volumes")
	l.must(t, apply(second)+rolledOut+"; helm test events; until "+inEvents+"bucket status; do sleep 1; done")
	l.expect(t, listContainers, containers)
	l.expect(t, readOrders, want)
}
