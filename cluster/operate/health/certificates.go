package health

import (
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
)

func init() { assessWith(problems.Certificates, eachBroker((*Health).assessCertificates)) }

// assessCertificates adds what is wrong with the certificates of a broker.
func (h *Health) assessCertificates(id int32, certificates []measure.Certificate) {
	for _, certificate := range certificates {
		h.assessCertificate(id, certificate, time.Now())
	}
}

func (h *Health) assessCertificate(broker int32, c measure.Certificate, now time.Time) {
	howToReplace := "replace the file of ssl.keystore.location: the broker reads it within seconds. If the broker issues its own certificate, its log says why it cannot"
	if c.ExpiresWithCA {
		howToReplace = "the cluster's CA expires then, so the broker cannot renew the certificate, and clients need a new CA certificate too: 'kraftgo manual certificates' has the steps, also for the Helm chart"
	}
	if c.Refusal != "" {
		h.add(operate.Problem{Kind: operate.CertificateRefused, Severity: operate.Warning, Broker: broker, Why: c.Refusal,
			Text: fmt.Sprintf("broker %d cannot use the changed key files of listener %s, and shows its former certificate", broker, c.Listener),
			Next: "correct the files before you restart the broker: it would not start with them"})
	}
	which := fmt.Sprintf("the certificate %q of listener %s on broker %d", c.Subject, c.Listener, broker)
	when := c.Expires.UTC().Format(time.DateTime) + " UTC"
	switch left := c.Expires.Sub(now); {
	case left < 0:
		h.add(operate.Problem{Kind: operate.CertificateExpired, Severity: operate.Warning, Broker: broker, Next: howToReplace,
			Text: fmt.Sprintf("%s has expired on %s: clients refuse new connections", which, when)})
	case problems.Crosses(operate.CertificateExpiring, left.Hours()/24):
		h.add(operate.Problem{Kind: operate.CertificateExpiring, Severity: operate.Note, Broker: broker, Next: howToReplace,
			Text: fmt.Sprintf("%s expires on %s", which, when)})
	}
}
