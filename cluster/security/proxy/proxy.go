// Package proxy recognizes HTTP requests that a proxy has passed on. Such a request may come from a
// loopback address although its sender is on another machine.
package proxy

import (
	"net/http"
	"slices"
	"strings"
)

// headerPrefixes and headerSuffixes match the lowercase names of the headers that reverse proxies,
// load balancers, content networks and tunnels add. A browser sends none of them by itself.
var (
	headerPrefixes = []string{
		"forwarded", "x-forwarded", "x-original", "x-proxy", "x-remote-", "x-auth-request-", "x-envoy-", "x-amzn-", "x-azure-", "x-arr-",
		"x-appengine-", "x-goog-", "x-cloud-trace-", "x-pomerium-", "x-varnish", "x-request-id", "x-scheme",
		"akamai-", "cdn-loop", "cf-", "cloudfront-", "fastly-", "fly-", "front-end-https", "ngrok-", "remote-", "tailscale-", "teleport-",
	}
	headerSuffixes = []string{"-ip", "clientip", "-forwarded-for"}
)

// HasHeader reports whether a request has a header of a proxy, even an empty one.
func HasHeader(r *http.Request) bool {
	for name := range r.Header {
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		if name == "via" ||
			slices.ContainsFunc(headerPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) ||
			slices.ContainsFunc(headerSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			return true
		}
	}
	return false
}
