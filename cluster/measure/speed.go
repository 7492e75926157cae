package measure

// SpeedStatusSetting has a [SpeedStatus] as JSON. A broker returns it only if a request names it.
const SpeedStatusSetting = "kraftgo.speed.status"

// SpeedStatus has the lasting delays that a broker knows of, and that the metadata does not have. It
// is kept in memory, since nothing can be committed while all disks hang.
type SpeedStatus struct {
	HungDirs []string `json:"hungDirs,omitempty"` // log directories for whose disks the broker waits
	// Only the controller sets the others.
	IsStuck bool         `json:"stuck,omitempty"` // no change of the metadata ends
	Slow    []SlowBroker `json:"slow,omitempty"`
}

// SlowBroker is a broker that is far slower than the others, and is not set aside.
type SlowBroker struct {
	Broker    int32  `json:"broker"`
	Cause     string `json:"cause"`     // a control.SlowCause
	Exemption string `json:"exemption"` // a control.Exemption
}
