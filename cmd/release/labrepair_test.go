//go:build linux

package main

import (
	"strings"
	"testing"
)

// manualRecipe returns the commands of the page's block that has a text.
func manualRecipe(t *testing.T, text string) string {
	t.Helper()
	for _, block := range manualBlocks(t, "sh") {
		if strings.Contains(block, text) {
			return block
		}
	}
	t.Fatalf("the page has no block with %q, want one", text)
	return ""
}

// The recipes of the manual repair a damaged log, and the loss of two of three volumes.
func TestLabChartIsRepaired(t *testing.T) {
	l := startLab(t, nil)
	writeText(t, l.dir, "values.yaml", manualBlocks(t, "yaml")[0])
	l.must(t, "kubectl create secret generic users --from-literal=shop=a-password-for-tests; "+l.helm("install", "events", "--values values.yaml")+rolledOut)
	l.must(t, "seq 1000 | sed 's/.*/&:&/' | "+inEvents+"produce orders --key-separator :")
	follow := func(text string) { l.must(t, manualRecipe(t, "hold()")+manualRecipe(t, text)) }

	l.must(t, "for command in 'node cordon '{0,2} 'topic create audit --replicas 1' 'node uncordon '{0,2}; do "+inEvents+"$command; done")
	l.must(t, "for value in first corrupt last; do echo $value | "+inEvents+"produce audit; done")
	// A restart writes the records out, so that the write-ahead log cannot mend them.
	l.must(t, replacePods("events-1"))
	l.must(t, `log=$HOME/volumes/$(kubectl get pvc data-events-1 -o 'jsonpath={.spec.volumeName}')/logs/audit-0/00000000000000000000.log
		at=$(grep --text --byte-offset --only-matching corrupt "$log"); printf X | dd "of=$log" bs=1 "seek=${at%:*}" conv=notrunc`)
	const listOthers = "kubectl get pod events-{0,2} -o 'jsonpath={..containerStatuses[*].containerID}'"
	others := l.must(t, listOthers)
	follow("storage repair")
	l.expect(t, inEvents+"consume audit --from start --until end 2> /dev/null | xargs", "first last")
	l.expect(t, listOthers, others)
	l.must(t, isWell)

	l.must(t, `kubectl delete pvc data-events-{1,2} --wait=false; kubectl delete pod events-{1,2} --grace-period 1 --wait=false
		until [ "$(kubectl get pod events-{1,2} | grep -c Running)" = 2 ]; do sleep 1; done
		kubectl wait --for condition=Ready=false --timeout 2m pod/events-0`)
	follow("cluster recover")
	l.must(t, isWell+rolledOut+"; helm test events")
	l.expect(t, readOrders, l.must(t, "seq 1000"))
	l.expect(t, "echo anew | "+inEvents+"produce audit > /dev/null 2>&1; "+inEvents+"consume audit --from start --until end 2> /dev/null", "anew")
	l.expect(t, listBrokers, "0=events-0 1001=events-1 1002=events-2")
}
