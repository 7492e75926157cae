package proxy

import (
	"net/http"
	"strings"
	"testing"
)

func TestHeadersOfProxiesAreKnown(t *testing.T) {
	for names, want := range map[string]bool{
		`Forwarded Via X-Forwarded-For X-Forwarded-Host X-Forwarded-Proto X-Forwarded-Port X-Forwarded-Server X_Forwarded_For X-Real-IP X-Client-IP
		True-Client-IP CF-Connecting-IP X-Cluster-Client-IP X-Original-Forwarded-For X-Envoy-External-Address X-Amzn-Trace-Id Tailscale-User-Login`: true,
		`Accept Accept-Encoding Accept-Language Authorization Cache-Control Connection Cookie Origin Priority Referer Sec-Ch-Ua Sec-Fetch-Site
		Upgrade-Insecure-Requests User-Agent Console-Refresh X-Prometheus-Scrape-Timeout-Seconds`: false,
	} {
		for _, name := range strings.Fields(names) {
			r := &http.Request{Header: http.Header{}}
			if r.Header.Set(name, ""); HasHeader(r) != want {
				t.Errorf("%s counts as a header of a proxy: %v, want %v", name, !want, want)
			}
		}
	}
}
