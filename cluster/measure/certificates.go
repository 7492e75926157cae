package measure

import "time"

// CertificatesSetting has a list of [Certificate] as JSON. A broker returns it only if a request
// names it.
const CertificatesSetting = "kraftgo.certificates"

// Certificate is the certificate of a listener with TLS. Of a chain, it is the one that expires
// first.
type Certificate struct {
	Listener string    `json:"listener"`
	Subject  string    `json:"subject"`
	Expires  time.Time `json:"expires"`
	Refusal  string    `json:"refusal,omitempty"` // why changed files of keys are not used
	// ExpiresWithCA says that the broker issues the certificate itself, and that its CA expires at the same time.
	ExpiresWithCA bool `json:"expiresWithCA,omitempty"`
}
