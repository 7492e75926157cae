//go:build linux

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The commands of the page on Kubernetes print what it shows, where "..." stands for any text in a line.
func TestLabRunsTheManual(t *testing.T) {
	l := startLab(t, nil)
	writeText(t, l.dir, "values.yaml", manualBlocks(t, "yaml")[0])
	for _, block := range manualBlocks(t, "console") {
		for _, typed := range strings.Split("\n"+block, "\n$ ")[1:] {
			command, shown, _ := strings.Cut(typed, "\n")
			pattern := regexp.MustCompile(` +`).ReplaceAllString(regexp.QuoteMeta(strings.TrimSpace(shown)), " +")
			if got := l.must(t, command); !regexp.MustCompile("^" + strings.ReplaceAll(pattern, `\.\.\.`, ".*") + "$").MatchString(got) {
				t.Errorf("%s printed\n%s\nwant\n%s", command, got, shown)
			}
		}
		if strings.Contains(block, "--install") {
			writeText(t, l.dir, "shop.properties", manualBlocks(t, "properties")[0])
			l.must(t, `kubectl get secret events-ca -o 'jsonpath={.data.ca\.crt}' | base64 -d > ca.crt
				kubectl get secret events-admin -o 'jsonpath={.data.admin\.properties}' | base64 -d > admin.properties
				sed -i "s|/etc/kraftgo/||; s|PASSWORD|$(kubectl get secret users -o 'jsonpath={.data.shop}' | base64 -d)|" shop.properties`)
			l.expect(t, "kraftgo consume orders --from start --count 1 --group shop --command-config shop.properties 2> /dev/null", "first order")
			l.must(t, "kraftgo user list --command-config admin.properties | grep shop")
		}
	}
}

// issueCertificate is a script that writes the Secret my-tls as cert-manager would, with a new key.
const issueCertificate = `openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -days 30 -subj /CN=events -CA certs/ca.pem -CAkey certs/ca.key \
		-addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:events.default.svc$(printf ',DNS:events-%d.default.svc' 0 1 2),DNS:*.kafka.example.com" 2> /dev/null
	kubectl create secret generic my-tls --from-file tls.key --from-file tls.crt --from-file ca.crt=certs/ca.pem --dry-run=client -o yaml | kubectl apply -f -`

// A cluster is founded from 'helm template' and the user's own Secrets, takes a renewed certificate
// without a restart, and serves through one port.
func TestLabChartWithOwnSecrets(t *testing.T) {
	l := startLab(t, nil)
	l.must(t, `kraftgo cert ca; head -c 32 /dev/urandom | base64 > secret; echo 'a "given" pass\word' > password
		kubectl create secret generic my-nodes --from-file secret; kubectl create secret generic my-password --from-file password; `+issueCertificate)
	writeText(t, l.dir, "values.yaml", ownSecrets+"rack: {from: pod}\nstorage: {extra: [{name: disk2, size: 1Gi}]}\noutside: {type: onePort, onePort: {domain: kafka.example.com}}")
	template := l.helm("template", "events", "--values values.yaml ")
	l.must(t, template+"--no-hooks | kubectl apply -f -"+rolledOut)
	l.must(t, template+"--show-only templates/test.yaml | kubectl apply -f -; kubectl wait --for 'jsonpath={.status.phase}=Succeeded' --timeout 2m pod/events-test")
	l.expect(t, inEvents+`node list | awk '$3 ~ /^zone/ {print $3}' | sort -u | wc -l`, "3")
	l.must(t, inEvents+"config get broker 0 log.dirs | grep /disks/disk2/kraftgo")

	l.must(t, issueCertificate+`
		for pod in events-{0..2}; do
			until openssl s_client -connect $pod.default.svc:9092 < /dev/null 2> /dev/null | openssl x509 | cmp -s - tls.crt; do sleep 2; done
		done`)
	l.expect(t, "kubectl get pods --selector app.kubernetes.io/component=node -o 'jsonpath={..containerStatuses[*].restartCount}'", "0 0 0")

	writeText(t, l.dir, "admin.properties", "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password=a \"given\" pass\\word\nssl.ca.location=certs/ca.pem\n")
	l.must(t, `echo "$(kubectl get service events-outside -o 'jsonpath={.spec.clusterIP}')" {bootstrap,broker-{0..2}}.kafka.example.com > hosts; mount --bind hosts /etc/hosts
		`+roundTrip("bootstrap.kafka.example.com:443 --command-config admin.properties"))
}

// roundTrip returns a script that writes 100 records to all brokers, and fails unless it reads them back.
func roundTrip(flags string) string {
	return fmt.Sprintf(`kraftgo topic create orders --partitions 6 -b %[1]s
		seq 100 | sed 's/.*/&:&/' | kraftgo produce orders --key-separator : -b %[1]s
		test "$(kraftgo consume orders --from start --until end -b %[1]s | wc -l)" = 100`, flags)
}

// Clients outside reach a secure cluster through NodePorts. Prometheus and browsers get in as the chart says.
func TestLabChartWithNodePortsAndMonitoring(t *testing.T) {
	l := startLab(t, nil)
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} { // in place of those of the Prometheus operator
		writeText(t, l.dir, "crd.yaml", fmt.Sprintf(`{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "%[2]ss.monitoring.coreos.com"},
			"spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": %[1]q, "plural": "%[2]ss"}, "versions": [{"name": "v1", "served": true, "storage": true,
			"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`, kind, strings.ToLower(kind)))
		l.must(t, "kubectl create -f crd.yaml; kubectl wait --for condition=Established -f crd.yaml")
	}
	blocks := manualBlocks(t, "yaml")
	writeText(t, l.dir, "values.yaml", blocks[len(blocks)-1]+"outside: {type: nodePorts}")
	l.must(t, l.helm("install", "events", "--values values.yaml")+rolledOut)
	l.must(t, `value() { kubectl get secret $1 -o "jsonpath={.data.$2}" | base64 -d; }
		value events-ca 'ca\.crt' > ca.crt; value events-admin 'admin\.properties' > admin.properties
		curl --fail --silent --cacert ca.crt --user "$(value events-metrics username):$(value events-metrics password)" https://events.default.svc:9644/metrics \
			--connect-to "::$(kubectl get pod events-1 -o 'jsonpath={.status.podIP}'):9644" | grep -c '^kraftgo_'
		curl --fail --silent --location --cacert ca.crt https://events-console:9644/ | grep -c password
		curl --fail --silent --location --insecure --header 'Host: events.example.com' https://events-0:9644/login | grep -c password
		curl --fail --silent --cacert ca.crt --user "admin:$(value events-password password)" https://events:9681/subjects/orders-value/versions --data '{"schema":"\"int\""}' | grep '"id":1'
		curl --silent --cacert ca.crt https://events:9681/schemas/ids/1 | grep '"error_code":401'`)
	l.must(t, roundTrip("$(kubectl get pod events-2 -o 'jsonpath={.status.hostIP}'):30092 --command-config admin.properties"))
	writeText(t, l.dir, "all.yaml", allValues)
	l.must(t, l.helm("template", "all", "--values all.yaml")+" | kubectl apply --dry-run=server --validate=strict -f -")
}

// A cluster without security goes from five nodes to one, so that votes have to move twice.
func TestLabChartWithoutSecurityShrinksToOneNode(t *testing.T) {
	l := startLab(t, nil)
	l.must(t, l.helm("install", "events", "--set secure=false,replicas=5,scheduling.onePerMachine=false,rack.from=none")+rolledOut+"; helm test events")
	l.must(t, inEvents+"topic create single --partitions 5 --replicas 1; seq 100 | sed 's/.*/&:&/' | "+inEvents+"produce single --key-separator :")
	for _, replicas := range []string{"3", "1", "3"} {
		l.must(t, l.helm("upgrade", "events", "--reuse-values --wait --set replicas="+replicas)+rolledOut+"; "+isWell)
		l.expect(t, inEvents+"node list | tail -n +2 | wc -l", replicas)
		l.expect(t, "kraftgo consume single --from start --until end -b events:9092 2> /dev/null | wc -l", "100")
	}
}
