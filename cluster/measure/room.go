package measure

// RoomSetting has a list of [Room] as JSON. A broker returns it only if a request names it.
const RoomSetting = "kraftgo.room.status"

// Room says how full the disk of a log directory is, and how fast it fills.
type Room struct {
	Dir         string `json:"dir"`
	IsFull      bool   `json:"full,omitempty"`      // producers are refused
	IsExhausted bool   `json:"exhausted,omitempty"` // and so are commits of offsets and of transactions
	LacksInodes bool   `json:"lacksInodes,omitempty"`

	ReserveBytes int64 `json:"reserveBytes"`
	HeldBytes    int64 `json:"heldBytes"`  // of the reserve, in files
	SpareBytes   int64 `json:"spareBytes"` // for new records; negative if the reserve is in use
	// OtherBytes is what the disk has beside the records of this directory. It is set with Topics.
	OtherBytes int64 `json:"otherBytes,omitempty"`
	// AsideCount and AsideBytes are of the replicas that were set aside, which only an operator removes.
	AsideCount int   `json:"asideCount,omitempty"`
	AsideBytes int64 `json:"asideBytes,omitempty"`
	// SecondsLeft is when the disk will be full at its present growth; 0: not within a day.
	SecondsLeft int64 `json:"secondsLeft,omitempty"`
	// Topics are those that have grown most, or else the largest, on a disk that is or will be full.
	Topics []TopicGrowth `json:"topics,omitempty"`
}

// TopicGrowth is the size of a topic in one log directory, and how much of that is recent.
type TopicGrowth struct {
	Topic      string `json:"topic"`
	Bytes      int64  `json:"bytes"`
	GrownBytes int64  `json:"grownBytes"`
}
