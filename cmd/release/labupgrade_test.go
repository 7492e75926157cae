//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// The versions and commits of the last released chart, and of the oldest one.
const (
	lastChart, lastChartCommit     = "0.7.0", "39f53315"
	oldestChart, oldestChartCommit = "0.4.0", "7bf3ce27"
)

// buildRelease returns a folder with the program of a commit, and with further parts of its release.
func buildRelease(t *testing.T, commit, parts string) string {
	t.Helper()
	finishedRelease(t, "git")
	if os.Getenv("KRAFTGO_LAB") == "" {
		t.Skip("skipped: 'just scenario kubernetes' runs it")
	}
	source, old := t.TempDir(), t.TempDir()
	build := exec.Command("sh", "-ec", `git clone --quiet --shared --no-checkout "$(git rev-parse --show-toplevel)" "$1"; cd "$1"; git checkout --quiet "$2"
		go run -trimpath ./cmd/release --only "$3" "$4"`, "-", source, commit, "linux-"+runtime.GOARCH+","+parts, old)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return old
}

// installRelease starts a lab with a cluster of a released chart.
func installRelease(t *testing.T, version, commit string) *lab {
	old := buildRelease(t, commit, "container,chart")
	l := startLab(t, map[string]string{labImage + ":" + version: old})
	released := *l
	released.chart = filepath.Join(old, "kraftgo-"+version+".tgz")
	l.must(t, released.helm("install", "events", "--set 'apply.file=topics: [{name: load}]' --set 'settings.num\\.partitions=6'")+rolledOut)
	return l
}

// The hook refuses to upgrade a cluster of an older chart pod by pod, and its advice works.
func TestLabChartMigratesAnOlderCluster(t *testing.T) {
	l := installRelease(t, oldestChart, oldestChartCommit)
	l.must(t, "echo kept | kubectl exec -i events-0 -- /kraftgo produce load")
	const listPods = "kubectl get pod events-{0..2} -o 'jsonpath={..uid}'"
	pods := l.must(t, listPods)
	l.fails(t, l.helm("upgrade", "events", "--reuse-values"), "cluster.migrate=true")
	l.expect(t, listPods, pods)
	l.must(t, "helm uninstall events; kubectl wait --for delete --timeout 12m pod/events-{0..2}")
	l.must(t, l.helm("install", "events", "--set 'settings.cluster\\.migrate=true'")+rolledOut+"; "+isWell)
	l.expect(t, inEvents+"consume load --from start --until end 2> /dev/null", "kept")
}

// A cluster of the released chart takes today's under load, can go back, and takes the new values.
func TestLabChartUpgradesTheReleasedChart(t *testing.T) {
	l := installRelease(t, lastChart, lastChartCommit)
	secrets := l.must(t, listSecrets)
	upgrade := func(flags string) string { return l.helm("upgrade", "events", "--reuse-values "+flags) }
	w := startLoad(t, l.secureOptions(t)...)
	w.step(t, "today's chart with the released image", func() { l.must(t, upgrade("--set image.tag="+lastChart)+rolledOut) })
	w.step(t, "back to the released chart", func() { l.must(t, "helm rollback events"+rolledOut) })
	writeText(t, l.dir, "values.yaml", `
commonLabels: {cost: shop}
settings: {super.users: "User:ops", log.retention.ms: 9223372036854775807}
sidecars:
  - {name: agent, image: "localhost/pause:1", securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}
  - {name: proxy, image: "localhost/pause:1", securityContext: *restricted, restartPolicy: Always}
apply: {file: "topics: [{name: sized, settings: {retention.bytes: 10Gi}}]"}`)
	w.step(t, "today's chart and image, with new values", func() {
		l.must(t, upgrade("--values values.yaml")+rolledOut+"; "+isWell+"; "+inEvents+"cluster upgrade finalize; helm test events")
	})
	w.finish(t)
	l.must(t, inEvents+"config get topic sized | grep 10737418240; "+inEvents+"config get broker 0 log.retention.ms | grep 9223372036854775807")
	l.expect(t, "kubectl get pods --selector cost=shop | grep -c 3/3", "3")
	l.expect(t, listSecrets, secrets)
	expectSyncKeepsSecrets(t, l)

	// No machine has room for the new pod, so the rolling restart stays at its first step.
	l.must(t, upgrade("--no-hooks --set resources.requests.cpu=1000"))
	l.must(t, "until kubectl get pod events-2 | grep -c Pending; do sleep 1; done")
	l.must(t, "helm uninstall events; kubectl wait --for delete --timeout 2m pod/events-{0..2}")
}

const listSecrets = "kubectl get secret events-{admin,password,nodes,ca} -o 'jsonpath={..data}'"

// expectSyncKeepsSecrets applies Secrets that 'helm template' has drawn anew.
func expectSyncKeepsSecrets(t *testing.T, l *lab) {
	t.Helper()
	before := l.must(t, listSecrets)
	l.fails(t, l.helm("template", "events", "--show-only templates/secrets.yaml")+" | kubectl apply -f -", "immutable")
	l.expect(t, listSecrets, before)
}
