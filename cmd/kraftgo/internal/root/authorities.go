package root

// A container image has no certificate authorities, and could not verify an issuer of tokens, a
// schema registry or a cluster with a public certificate. These count only if the system has none.
import _ "golang.org/x/crypto/x509roots/fallback"
