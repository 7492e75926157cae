package listen

import (
	"strings"
	"time"
)

// software is what the ApiVersions requests of a connection have shown of its client.
type software struct {
	name       string
	version    string
	answeredAt time.Time // of an ApiVersions request after which no other has come; zero: there is none
	roundTrip  time.Duration
}

// maxSoftwareName limits the bytes of a name that a connection keeps.
const maxSoftwareName = 64

// noteRequest is called when a request has arrived.
func (s *software) noteRequest() {
	if s.answeredAt.IsZero() {
		return
	}
	if d := time.Since(s.answeredAt); s.roundTrip == 0 || d < s.roundTrip {
		s.roundTrip = d
	}
	s.answeredAt = time.Time{}
}

// NoteSoftware is called by Handle when it answers an ApiVersions request with the name and the
// version of the client's library.
func (r *Request) NoteSoftware(name, version string) {
	r.software.version = strings.Clone(version[:min(len(version), maxSoftwareName)])
	if len(name) > maxSoftwareName {
		name = ""
	}
	r.software.name, r.software.answeredAt = strings.Clone(name), time.Now()
}

// Software returns the name of the client's library, or "" if it has given none. It also returns
// the time from the ApiVersions response to the next request. Clients wait for that response, so
// this is at least one round trip, also through a proxy. Only Handle may call it.
func (r *Request) Software() (name string, roundTrip time.Duration) {
	return r.software.name, r.software.roundTrip
}

// SoftwareVersion returns the version of the client's library, or "". Only Handle may call it.
func (r *Request) SoftwareVersion() string { return r.software.version }
