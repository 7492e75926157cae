package measure

// ConnectionsSetting has [Connections] as JSON. A broker returns it only if a request names it.
const ConnectionsSetting = "kraftgo.connections"

// The limits on the connections of clients. The last two are settings.
const (
	LimitOfFiles    = "open.files"
	LimitOfMemory   = "memory"
	LimitOfHTTP     = "http"
	LimitOfListener = "max.connections"
	LimitOfAddress  = "max.connections.per.ip"
)

// Connections says how near the clients of a node are to the limits on their connections.
type Connections struct {
	Uses    []ConnectionUse `json:"uses"`    // one for each limit, where it is nearest
	Refused int64           `json:"refused"` // since the start, at any limit
	Evicted int64           `json:"evicted"` // closed since the start, to make room
	// FileWaits is how many operations on files have had to wait for a descriptor since the start.
	FileWaits  int64 `json:"fileWaits"`
	LacksFiles bool  `json:"lacksFiles"` // one waits now

	Waiting  *Crowd `json:"waiting,omitempty"`  // for expensive work; nil: few clients wait
	Sessions *Crowd `json:"sessions,omitempty"` // of fetches; nil: their cache has room
}

// Crowd counts things of clients, and names the client that has the most.
type Crowd struct {
	Count          int    `json:"count"`
	Address        string `json:"address"` // "": hidden from the caller
	User           string `json:"user"`    // "": not known, or hidden
	CountOfAddress int    `json:"countOfAddress"`
}

// ConnectionUse is the use of one limit, with the address that has the most connections.
type ConnectionUse struct {
	Limit         string `json:"limit"`
	Open          int    `json:"open"`
	Max           int    `json:"max"`
	Listener      string `json:"listener"`
	Address       string `json:"address"` // "": not known, or hidden from the caller
	User          string `json:"user"`    // of most of its connections; "": none has logged in
	OpenOfAddress int    `json:"openOfAddress"`
	// IsRefusing says that a connection was refused or closed at this limit within the last minute.
	IsRefusing bool `json:"refusing"`
}

// Ratio returns which part of the limit is used.
func (u ConnectionUse) Ratio() float64 { return float64(u.Open) / float64(max(u.Max, 1)) }
