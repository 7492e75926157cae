package socket

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
)

// ReceivedAlert reports whether the other side has ended a TLS connection with one of some alerts.
func ReceivedAlert(err error, alerts ...tls.AlertError) bool {
	return isAlert(err, "remote error", alerts)
}

// SentAlert is ReceivedAlert for an alert of this side.
func SentAlert(err error, alerts ...tls.AlertError) bool { return isAlert(err, "local error", alerts) }

// isAlert compares texts, because crypto/tls returns a [tls.AlertError] only for QUIC. The
// unexported type that it returns otherwise has the same text for the same number.
func isAlert(err error, op string, alerts []tls.AlertError) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == op && slices.ContainsFunc(alerts, func(a tls.AlertError) bool { return a.Error() == e.Err.Error() })
}
