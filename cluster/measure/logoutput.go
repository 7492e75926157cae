package measure

// LogOutputSetting has a [LogOutput] as JSON. A broker returns it only if a request names it.
const LogOutputSetting = "kraftgo.log.output"

// LogOutput says whether the lines that a node logs are written.
type LogOutput struct {
	Node    LogFlow `json:"node"`
	Audit   LogFlow `json:"audit"`   // the file of audit.log.file
	Dropped int64   `json:"dropped"` // lines of the node's log, since the start
}

// LogFlow is the state of one destination of log lines.
type LogFlow struct {
	DelayMs int64  `json:"delayMs"`           // how long the oldest unwritten line has waited
	Failure string `json:"failure,omitempty"` // of the last write
}
