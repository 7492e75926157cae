// Package httpauth has the login for HTTP. A door is a part of a node that callers reach over HTTP.
//
// The listeners for clients decide which credentials count. Each is a [Way] in, and a caller must
// show all that one way asks for: its certificate, and its password or token.
//
//	door              ways                                      without a login
//	/healthz /readyz  none is needed                            every caller
//	/metrics /debug   the listeners that need no certificate,   every caller, unless the admin
//	                  and stored passwords                      listener has SASL_SSL
//	registry          all listeners; stored passwords if these  local callers, if a listener needs no
//	                  have no login but Kerberos, or by a       login and the door has no SASL_SSL
//	                  setting
//	console           the listeners that need no certificate    as for the registry
//
// Package protection makes each [Authenticator] from the node's settings. The console has no Door, since it
// is a Kafka client and the listener itself checks its login. It has the same [Limits].
package httpauth
