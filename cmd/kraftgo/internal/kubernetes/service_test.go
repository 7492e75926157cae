package kubernetes

import (
	"context"
	"net"
	"testing"
)

func TestOnlyASoundDNSReportsADeletedService(t *testing.T) {
	lookup := func(_ context.Context, name string) ([]string, error) {
		switch name {
		case "kubernetes.default.svc.cluster.local.", "events.shop.svc.cluster.local.":
			return []string{"10.96.0.1"}, nil
		case "slow.shop.svc.cluster.local.":
			return nil, &net.DNSError{IsTimeout: true}
		}
		return nil, &net.DNSError{IsNotFound: true}
	}
	for name, want := range map[string]bool{
		"gone.shop.svc.cluster.local": true, "events.shop.svc.cluster.local": false, "slow.shop.svc.cluster.local": false,
		"events.shop.svc.wrong.example": false, "": false,
	} {
		if got := IsServiceDeleted(t.Context(), name, lookup); got != want {
			t.Errorf("%q is deleted: got %t, want %t", name, got, want)
		}
	}
}
