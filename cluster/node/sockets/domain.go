package sockets

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// DomainSetting lets all brokers advertise one port, each with a name of its own below one domain.
const DomainSetting = "advertised.domain"

// rememberedDomain begins the names under which meta.json has the values of DomainSetting.
const rememberedDomain = "domain."

var domainName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

// maxDomainBytes leaves room for the name of a broker in the 253 bytes of a DNS name.
const maxDomainBytes = 230

// setDomains gives listeners the domains of the setting, or else those of the last start.
func setDomains(endpoints []Endpoint, settings, remembered map[string]string) error {
	text, isGiven := settings[DomainSetting]
	if !isGiven && settings["advertised.listeners"] == "" && settings["listeners"] == "" {
		for i, e := range endpoints {
			if entry := remembered[rememberedDomain+e.Name]; entry != "" {
				if err := endpoints[i].setDomain(entry); err != nil {
					return fmt.Errorf("%s of the last start: %w", DomainSetting, err)
				}
			}
		}
	}
	for _, entry := range config.SplitList(text) {
		name, address, isNamed := strings.Cut(entry, "://")
		i := slices.IndexFunc(endpoints, func(e Endpoint) bool { return strings.EqualFold(e.Name, name) })
		if !isNamed {
			address, i = entry, slices.IndexFunc(endpoints, Endpoint.usesTLS)
		}
		switch {
		case i < 0 && isNamed:
			return fmt.Errorf("%s: there is no listener %s", DomainSetting, name)
		case i < 0:
			return fmt.Errorf("%s needs a listener with the protocol SSL or SASL_SSL, since only TLS says which broker a client wants", DomainSetting)
		case endpoints[i].Domain != "":
			return fmt.Errorf("%s: the listener %s has two domains; write each as NAME://domain:port", DomainSetting, endpoints[i].Name)
		}
		if err := endpoints[i].setDomain(address); err != nil {
			return fmt.Errorf("%s: %w", DomainSetting, err)
		}
	}
	return nil
}

func (e Endpoint) usesTLS() bool { return strings.HasSuffix(e.Protocol, "SSL") }

func (e *Endpoint) setDomain(address string) error {
	domain, port, err := net.SplitHostPort(strings.ToLower(address))
	number, _ := strconv.ParseUint(port, 10, 32)
	switch domain = strings.TrimSuffix(strings.TrimPrefix(domain, "*."), "."); {
	case err != nil || number == 0 || number > 65535:
		return fmt.Errorf("%q is not of the form domain:port, where the port is that of the load balancer", address)
	case len(domain) > maxDomainBytes || !domainName.MatchString(domain):
		return fmt.Errorf("%q is no DNS name, such as kafka.example.com", domain)
	case !e.usesTLS():
		return fmt.Errorf("the listener %s needs the protocol SSL or SASL_SSL, since only TLS says which broker a client wants", e.Name)
	}
	e.Domain, e.DomainPort = domain, uint16(number)
	return nil
}

// domainAddress returns the address with a label below the listener's domain.
func (e Endpoint) domainAddress(label string) string {
	return net.JoinHostPort(label+e.Domain, strconv.Itoa(int(e.DomainPort)))
}

// ParseProxies parses the addresses and networks of the setting proxy.protocol.addresses.
func ParseProxies(text string) (networks []netip.Prefix, err error) {
	for _, entry := range config.SplitList(text) {
		network, err := netip.ParsePrefix(entry)
		if address, notAddress := netip.ParseAddr(entry); notAddress == nil {
			network, err = address.Unmap().Prefix(address.Unmap().BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf("proxy.protocol.addresses: %q is neither an IP address nor a network such as 10.0.0.0/24", entry)
		}
		networks = append(networks, network.Masked())
	}
	return networks, nil
}
