//go:build linux

package main

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// startGarage starts an S3 server in the lab's network, with the bucket backups. The Secret aws has its address and keys.
func (l *lab) startGarage(t *testing.T) *exec.Cmd {
	t.Helper()
	writeText(t, l.dir, "garage.toml", `metadata_dir = "meta"
data_dir = "data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:3901"
rpc_public_addr = "127.0.0.1:3901"
rpc_secret = "`+strings.Repeat("c", 64)+`"
s3_api = {s3_region = "lab", api_bind_addr = "10.88.0.1:3900"}
`)
	server := exec.Command(l.script, "enter", l.state, "garage", "-c", "garage.toml", "server")
	server.Dir = l.dir
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill() // it may have ended
		_ = server.Wait()         // reports the kill
	})
	l.must(t, `export GARAGE_CONFIG_FILE=garage.toml; key=GK$(openssl rand -hex 12); secret=$(openssl rand -hex 32)
		timeout 1m bash -c 'until garage status; do sleep 1; done'
		garage layout assign --zone lab --capacity 1G "$(garage node id --quiet | cut -d @ -f 1)"; garage layout apply --version 1
		garage bucket create backups; garage key import --yes $key $secret; garage bucket allow backups --read --write --key $key
		kubectl create secret generic aws --from-literal=AWS_{ACCESS_KEY_ID=$key,SECRET_ACCESS_KEY=$secret,REGION=lab,ENDPOINT_URL=http://10.88.0.1:3900}`)
	return server
}

// Only the point of the uninstall has the records, since the interval is an hour. A bucket that hangs
// does not prevent an uninstall. The pods have ids as OpenShift assigns them.
func TestLabChartRestoresTheLastPointFromS3(t *testing.T) {
	l := startLab(t, nil)
	server := l.startGarage(t)
	writeText(t, l.dir, "values.yaml", `
backup: {address: "s3://backups/first", keySecret: backup-key, credentialsSecret: aws}
settings: {cluster.bucket.interval.ms: 1h}
podSecurityContext: {runAsUser: 1000730000, runAsGroup: null, fsGroup: 1000730000}`)
	l.must(t, "head -c 32 /dev/urandom | base64 > key; kubectl create secret generic backup-key --from-file key")
	l.must(t, l.helm("install", "events", "--values values.yaml")+rolledOut)
	expectSyncKeepsSecrets(t, l)
	l.must(t, writeOrders)
	uninstall := func(want string) {
		t.Helper()
		if got := l.must(t, "helm uninstall events --timeout 2m; kubectl wait --for delete --timeout 2m pod/events-{0..2}"); !strings.Contains(got, want) {
			t.Fatalf("the uninstall printed\n%s\nwant %q\n%s", got, want, l.describe())
		}
	}
	uninstall("took the consistent point")
	point := l.must(t, "kubectl logs job/events-last-point | awk '/^took/ {print $5}'")
	l.must(t, "kubectl delete pvc data-events-{0..2}")

	l.must(t, l.helm("install", "events", "--values values.yaml --set backup.address=s3://backups/second,restore.address=s3://backups/first,restore.point="+point)+rolledOut)
	l.expect(t, readOrders, l.must(t, "seq 1000"))
	l.must(t, inEvents+"kubernetes last-point --wait 2m | grep took")
	if err := server.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	uninstall("keep the volumes")
}
