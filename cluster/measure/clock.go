package measure

// ClockStatusSetting has a [ClockStatus] as JSON. A broker returns it only if a request names it.
const ClockStatusSetting = "kraftgo.clock.status"

// ClockStatus compares a broker's clock with the time of its cluster.
type ClockStatus struct {
	OffsetMs  int64 `json:"offsetMs"` // how far the broker's clock is ahead of the time that it uses
	IsFarOff  bool  `json:"farOff"`   // the controller has set the broker aside for its clock
	IsWaiting bool  `json:"waiting"`  // there is no agreed time, so deletion by age waits
}
