package api

import (
	"encoding/json"

	"github.com/kraftgo/kraftgo/wire"
)

// stamp is the cluster's time, for records.
type stamp struct {
	at       wire.Timestamp
	isAgreed bool
}

func (b *Broker) stamp() stamp {
	if b.AgreedTime == nil {
		return stamp{wire.Timestamp(b.Now().UnixMilli()), true}
	}
	now, isAgreed := b.AgreedTime()
	return stamp{wire.Timestamp(now.UnixMilli()), isAgreed}
}

// tokenTime returns the time from which the life of a delegation token counts. It is the earlier one
// of the cluster's time and this broker's, so that no wrong clock makes that life longer.
func (b *Broker) tokenTime() int64 { return min(int64(b.stamp().at), b.Now().UnixMilli()) }

// describeClock returns the value of [measure.ClockStatusSetting].
func (b *Broker) describeClock() string {
	text, _ := json.Marshal(b.ClockStatus()) // it has only a number and flags
	return string(text)
}
