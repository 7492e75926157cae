//go:build linux

package main

import "testing"

// One topic fills the volumes of a secure cluster. Its deletion ends that, and so does an upgrade to a
// shorter retention. Neither needs a shell in a pod.
func TestLabFullVolumesAreFreed(t *testing.T) {
	t.Setenv("LAB_VOLUME_SIZE", "128m")
	l := startLab(t, nil)
	l.must(t, l.helm("install", "events", "--wait"))
	l.must(t, inEvents+"topic create kept --partitions 3; "+inEvents+"config set topic kept retention.ms=-1; seq 100 | "+inEvents+"produce kept")
	expectKept := func() {
		l.expect(t, inEvents+"consume kept --from start --until end 2> /dev/null | wc -l", "100")
	}
	for _, remedy := range []string{
		inEvents + "topic delete noisy --yes",
		l.helm("upgrade", "events", `--set 'settings.log\.retention\.ms=1000' --wait`),
	} {
		l.must(t, inEvents+"topic create noisy --partitions 3")
		l.fails(t, "head -c 200M /dev/urandom | base64 -w 50000 | "+inEvents+"produce noisy --timeout 15s", "")
		l.fails(t, inEvents+"cluster health", "topic noisy has")
		l.must(t, "kubectl wait --for condition=Ready --timeout 1s pod/events-{0..2}")
		expectKept()
		l.must(t, remedy+"; "+isWell)
		expectKept()
	}
	l.must(t, "echo x | "+inEvents+"produce kept")
	l.expect(t, "kubectl get pod/events-{0..2} -o 'jsonpath={..containerStatuses[*].restartCount}'", "0 0 0")
}
