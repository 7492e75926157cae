package lifecycle

import (
	"crypto/rand"

	"github.com/kraftgo/kraftgo/wire"
)

// NewUUID returns a random id. It is not zero, and its text does not begin with "-", which a
// command would read as a flag.
func NewUUID() wire.UUID {
	for {
		var u wire.UUID
		if _, err := rand.Read(u[:]); err != nil {
			panic("lifecycle: no randomness: " + err.Error())
		}
		if !u.IsZero() && u.String()[0] != '-' {
			return u
		}
	}
}
