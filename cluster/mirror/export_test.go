package mirror

import "time"

// MaxAuditKeys is the number of keys that an audit takes in one pass, in tests.
const MaxAuditKeys = 50

// With the real values, tests would wait for half a minute, or need millions of keys.
func init() {
	silenceDelay, unreadableDelay, maxAuditKeys = 500*time.Millisecond, 8*time.Second, MaxAuditKeys
}
