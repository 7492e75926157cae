package mirror

import "time"

// Tests of a source without its last batches would otherwise wait for half a minute.
func init() { emptyEndDelay = 500 * time.Millisecond }
