package sockets

import (
	"fmt"
	"strings"
	"testing"
)

func TestDomainsOfListeners(t *testing.T) {
	for text, want := range map[string]string{
		"kafka.example.com:443":                 "[ kafka.example.com:443 ]",
		"*.Kafka.Example.com.:443":              "[ kafka.example.com:443 ]",
		"sasl_ssl://b.example:1, a.example:2":   "[ a.example:2 b.example:1]",
		"":                                      "[  ]",
		"kafka.example.com":                     "not of the form domain:port",
		"kafka.example.com:0":                   "not of the form domain:port",
		"kafka.example.com:65536":               "not of the form domain:port",
		"10.0.0.1:443":                          "no DNS name",
		"a b:443":                               "no DNS name",
		"PLAINTEXT://a.example:1":               "needs the protocol SSL or SASL_SSL",
		"OUT://a.example:1":                     "there is no listener OUT",
		"a.example:1,b.example:1":               "two domains",
		strings.Repeat("a.", 120) + "example:1": "no DNS name",
	} {
		endpoints, err := Endpoints(map[string]string{"listeners": "PLAINTEXT://:1,SSL://:2,SASL_SSL://:3", DomainSetting: text}, nil, false)
		var domains []string
		for _, e := range endpoints {
			domains = append(domains, strings.TrimSuffix(e.domainAddress(""), ":0"))
		}
		if got := fmt.Sprint(domains, err); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}

func TestADomainStaysWithTheListenersOfTheLastStart(t *testing.T) {
	remembered := map[string]string{"client.SSL": "0.0.0.0:2", "domain.SSL": "a.example:443"}
	if e, err := Endpoints(nil, remembered, false); err != nil || e[0].Domain != "a.example" || e[0].DomainPort != 443 {
		t.Errorf("a start without settings has %+v, %v; want the domain of the last start", e, err)
	}
	if e, err := Endpoints(map[string]string{DomainSetting: ""}, remembered, false); err == nil || !strings.Contains(err.Error(), "every address") {
		t.Errorf("a start with an empty domain has %+v, %v; want that it needs an address for clients", e, err)
	}
}

func TestAddressesOfProxies(t *testing.T) {
	if got, err := ParseProxies("10.0.0.1, 10.1.2.3/16,::ffff:10.0.0.2,fd00::/8"); err != nil || fmt.Sprint(got) != "[10.0.0.1/32 10.1.0.0/16 10.0.0.2/32 fd00::/8]" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"balancer.example", "10.0.0.0/33", "10.0.0.1:80", "::ffff:10.0.0.0/104"} {
		if got, err := ParseProxies(text); err == nil {
			t.Errorf("%q gives %v, want an error", text, got)
		}
	}
}
