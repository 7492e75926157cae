package kubernetes

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"
)

const lookupTimeout = 3 * time.Second

// IsServiceDeleted reports whether DNS says that a Service does not exist. A pod without a token can
// tell an uninstall from an eviction by that. name is NAME.NAMESPACE.svc.DOMAIN, and the Service must
// not be headless. In any doubt, the result is false.
func IsServiceDeleted(ctx context.Context, name string, lookup func(context.Context, string) ([]string, error)) bool {
	// The last dot turns the search list off.
	name = strings.TrimSuffix(name, ".") + "."
	parts := strings.SplitN(name, ".", 3)
	if len(parts) < 3 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	// With a wrong domain, or a server that has not read the Services yet, all names are unknown.
	if _, err := lookup(ctx, "kubernetes.default."+parts[2]); err != nil {
		return false
	}
	_, err := lookup(ctx, name)
	var failure *net.DNSError
	return errors.As(err, &failure) && failure.IsNotFound
}
