package tests

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

var verboseLine = regexp.MustCompile(`(?m)^\d\d:\d\d:\d\d\.\d{3} .*$`)

func TestVerboseShowsRequestsWithoutSecrets(t *testing.T) {
	t.Parallel()
	const secret = "hush-hush"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, secret)
	}))
	defer server.Close()
	registry := " --registry " + strings.Replace(server.URL, "//", "//u:"+secret+"@", 1)
	sh := commandtest.NewShell(t)
	_, address := sh.StartNodeWithACLs(t, map[string]string{
		"sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms": "1",
		"listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class": "OAuthBearerUnsecuredValidatorCallbackHandler",
	})
	login := func(properties ...string) string {
		return " -b " + address + " --command-config " + commandtest.WriteFile(t, "security.protocol=SASL_PLAINTEXT\n"+strings.Join(properties, "\n"))
	}
	scram := login("sasl.mechanism=SCRAM-SHA-512", `sasl.jaas.config=a.ScramLoginModule required username="u" password="`+secret+`";`)
	oauth := login("sasl.mechanism=OAUTHBEARER", `sasl.jaas.config=a.OAuthBearerLoginModule required clientId="u" clientSecret="`+secret+`";`,
		"sasl.oauthbearer.token.endpoint.url="+server.URL+"/token?key="+secret)
	for _, c := range []struct{ line, stdin, want string }{
		{"topic list" + scram, "", "could not connect: SASL_AUTHENTICATION_FAILED"},
		{"user add u", secret, "sent AlterUserSCRAMCredentials"},
		{"topic list" + scram, "", "response to SASLAuthenticate after"},
		{"topic list" + oauth, "", "POST " + server.URL + "/token: 401"},
		{"topic create t", "", "connected from"},
		{"config set broker 1 listener.name.x.ssl.key.password=" + secret, "", "sent IncrementalAlterConfigs"},
		{"produce t --key " + secret + " --header h=" + secret, "\x00\x00\x00\x00\x01" + secret, "sent Produce ("},
		{"consume t --until end" + registry, "", "GET " + server.URL + "/schemas/ids/1: 401"},
		{"schema list" + registry, "", "GET " + server.URL + "/kraftgo/subjects: 401"},
		{"schema list", "", "GET http://kraftgo/kraftgo/subjects: 200"},
		{"node probe --admin " + port.Reserve(t), "", "connection refused"},
	} {
		stdout, stderr, _ := sh.Run(c.stdin, strings.Fields(c.line+" --verbose")...)
		log := strings.Join(verboseLine.FindAllString(stderr, -1), "\n")
		if !strings.Contains(log, c.want) || strings.Contains(log, secret) || verboseLine.MatchString(stdout) {
			t.Errorf("%s: want %q, no secret, and no log on standard output; got\n%s%s", c.line, c.want, stdout, stderr)
		}
	}
	if _, stderr, _ := sh.Run("", "topic", "list"); stderr != "" {
		t.Errorf("without --verbose: got %q, want nothing", stderr)
	}
}
