package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/admin/dashboards"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
)

// checkJobs returns an error if jobs is empty, or is no regular expression. It can check this with
// Go's package regexp, since Prometheus uses the same syntax.
func checkJobs(jobs string) error {
	if jobs == "" {
		return errors.New("--jobs is empty: want the name of the job that scrapes kraftgo, such as kraftgo")
	}
	if _, err := regexp.Compile(jobs); err != nil {
		return fmt.Errorf("--jobs %s: %w", jobs, err)
	}
	return nil
}

// scrapeTarget is the admin listener of a broker.
type scrapeTarget struct {
	broker   int32
	address  string // as Prometheus dials it; "": not known, since the broker is down
	isSecure bool   // it speaks HTTPS, and asks for a login
	// localListener is set if only the machine of the broker can reach the admin listener, although
	// clients can reach the broker from other machines. It is then the value of admin.listener, and
	// the configuration has a comment about it. Otherwise it is "".
	localListener string
}

func metricsScrape(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	job := c.String("job")
	if job == "" {
		return errors.New("--job is empty: want a name, such as kraftgo")
	}
	var targets []scrapeTarget
	s, err := connection.Open(c)
	if err != nil {
		var unreachable exit.BrokerError
		if !errors.As(err, &unreachable) {
			return err // wrong usage, such as an invalid address
		}
		if err := writeScrapeConfig(c.App.Writer, job, nil); err != nil {
			return err
		}
		return exit.Refuse("%w. This is a template: put the admin addresses of your brokers into it", err)
	}
	defer s.Close()
	if targets, err = findScrapeTargets(s); err != nil {
		return err
	}
	return writeScrapeConfig(c.App.Writer, job, targets)
}

// findScrapeTargets asks each broker for the address of its admin listener.
func findScrapeTargets(s *connection.Session) (targets []scrapeTarget, err error) {
	survey, err := s.Cluster.Survey(s.Ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range survey.Brokers {
		if b.State != operate.StateAlive || b.Unreachable {
			targets = append(targets, scrapeTarget{broker: b.ID})
			continue
		}
		settings, err := s.Cluster.Settings(s.Ctx, operate.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.Itoa(int(b.ID))})
		if err != nil {
			return nil, err
		}
		values := map[string]string{}
		for _, x := range settings {
			if x.Value != nil {
				values[x.Name] = *x.Value
			}
		}
		if values["admin.listener"] == "" {
			return nil, exit.Refuse("broker %d has no setting admin.listener, so it is not kraftgo. Apache Kafka needs the JMX exporter of Prometheus", b.ID)
		}
		t, err := newScrapeTarget(b, values["admin.listener"], values["admin.security.protocol"])
		if err != nil {
			return nil, err
		}
		targets = append(targets, t)
	}
	return targets, nil
}

// newScrapeTarget returns the target for a broker. The parameters listener and protocol are the
// broker's settings admin.listener and admin.security.protocol.
func newScrapeTarget(b *operate.Broker, listener, protocol string) (scrapeTarget, error) {
	host, port, err := net.SplitHostPort(listener)
	if err != nil {
		return scrapeTarget{}, exit.Refuse("broker %d has admin.listener=%s: %w", b.ID, listener, err)
	}
	t := scrapeTarget{broker: b.ID, isSecure: protocol == "SASL_SSL"}
	switch ip := net.ParseIP(host); {
	case host == "" || ip != nil && ip.IsUnspecified():
		host = b.Host // the listener is reached at every address of the machine
	case isLoopback(host) && !isLoopback(b.Host):
		host, t.localListener = b.Host, listener
	}
	t.address = net.JoinHostPort(host, port)
	return t, nil
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// writeScrapeConfig writes a whole configuration for Prometheus. Without targets, the configuration
// has an example of an address, which the user must replace.
func writeScrapeConfig(w io.Writer, job string, targets []scrapeTarget) error {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	anySecure, anyPlaintext := false, false
	for _, t := range targets {
		anySecure, anyPlaintext = anySecure || t.isSecure, anyPlaintext || t.address != "" && !t.isSecure
	}
	if anySecure && anyPlaintext {
		return exit.Refuse("some brokers have admin.security.protocol=SASL_SSL, and some do not: give all of them the same value, so that Prometheus sends no password in clear")
	}
	line("# Configuration of Prometheus for kraftgo, made by 'kraftgo metrics scrape'.")
	line("# If you have a prometheus.yml already, copy two things into it: the job in scrape_configs, and the line in rule_files.")
	line("global:\n  scrape_interval: 15s\n  evaluation_interval: 15s")
	line("rule_files:\n  - kraftgo-alerts.yml # made by 'kraftgo metrics alerts > kraftgo-alerts.yml'")
	line("scrape_configs:\n  - job_name: %s", dashboards.QuoteYAML(job))
	if anySecure {
		line("    # A user who may describe the cluster, and nothing else:")
		line("    #   kraftgo user add prometheus --password-file prometheus.password")
		line("    #   kraftgo acl grant prometheus describe cluster")
		line("    scheme: https\n    basic_auth:\n      username: prometheus\n      password_file: prometheus.password")
		line("    # ca.pem has the certificate of the CA that has signed the certificates of the brokers. If the cluster was created\n    # with 'kraftgo init --secure', the next line is a command that takes the certificate from admin.properties:")
		line(`    #   sed -n 's/\\n/\n/g; s/^ssl.truststore.certificates=//p' admin.properties > ca.pem`)
		line("    tls_config:\n      ca_file: ca.pem")
	}
	line("    static_configs:\n      - targets:")
	for _, t := range targets {
		switch {
		case t.address == "":
			line("          # Broker %d is down: run this again when it is up, or add the address of its admin.listener.", t.broker)
			continue
		case t.localListener != "":
			line("          # Broker %d has admin.listener=%s, which only its own machine reaches. Give it an address that", t.broker, t.localListener)
			line("          # Prometheus reaches, and admin.security.protocol=SASL_SSL if others reach it too.")
		}
		line("          - %s # broker %d", dashboards.QuoteYAML(t.address), t.broker)
	}
	if len(targets) == 0 {
		line("          # The address of each broker's admin.listener. By default it is 127.0.0.1:9644, which only its own machine")
		line("          # reaches. Give it an address that Prometheus reaches, and admin.security.protocol=SASL_SSL if others reach it too.")
		line("          - %s", dashboards.QuoteYAML("127.0.0.1:9644"))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
