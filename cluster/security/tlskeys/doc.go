// Package tlskeys makes TLS configurations from Kafka's ssl.* settings: for the listeners of a
// broker, and for clients. It also reads a client's principal from its certificate, and issues
// certificates for clusters that have no authority of their own.
//
//	settings := tlskeys.ForListener(all, "CLIENTS", "SSL")
//	keys, err := tlskeys.NewListenerKeys(settings, log) // the first read: any fault is an error
//	go keys.Watch(ctx, worker)                          // reads changed files
//	keys.Config()                                       // for the next connection
//	keys.Principal(certificate)                         // by ssl.principal.mapping.rules
//
// # Key stores
//
// A key store or trust store is a PEM, PKCS12 or JKS file. The type is found out from the content,
// since keytool writes PKCS12 into files that are named .jks. The settings can also have PEM text
// in place of a file's name.
//
// # What if
//
//   - a file is replaced: connections that begin a few seconds later use the new file. Open
//     connections are not affected;
//   - the new file is damaged, or its certificate has expired: the old key stays in use, and the
//     error is logged once;
//   - a file is half-written: a change is used once two checks in a row have read the same content;
//   - a password is wrong or missing: the error names the setting. No error, note or log line has a
//     password or key.
//
// The package opens no sockets.
package tlskeys
