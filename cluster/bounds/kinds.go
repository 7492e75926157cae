package bounds

// Kind is a kind of thing that clients make a node keep.
type Kind int

// The kinds, as the table describes them.
const (
	Producers Kind = iota
	TransactionalIDs
	Groups
	Partitions
	Access
	Members
	Series
	Queues
	kindCount
)

// Bytes has a number of bytes for each kind.
type Bytes [kindCount]int64

// These estimate the heap of one entry, without its names and texts.
const (
	ProducerBytes        = 210 // in one replica
	TransactionalIDBytes = 450
	GroupBytes           = 1000 // without members
	TopicBytes           = 1000
	PartitionBytes       = 250  // in the metadata, which every node has
	ReplicaBytes         = 5500 // with one segment
	AccessBytes          = 320  // an ACL, a credential, a token, a setting, or the quotas of an entity
	SeriesBytes          = 900  // during a scrape
	OffsetBytes          = 300  // while lags are measured
)

// PercentSetting is the broker setting for the bound that the kinds share.
const PercentSetting = "cluster.memory.percent"

var kinds = [kindCount]struct {
	name, what, remedy string
	// isApart says that the kind is short-lived, and has a bound beside the shared one.
	isApart bool
}{
	Producers: {name: "producers", what: "producers in partitions",
		remedy: "make the application reuse its producers; unused ones go after producer.id.expiration.ms"},
	TransactionalIDs: {name: "transactions", what: "transactional ids",
		remedy: "make the application reuse its transactional ids; unused ones go after transactional.id.expiration.ms"},
	Groups: {name: "groups", what: "groups",
		remedy: "make the application reuse its group, and delete unused groups"},
	Partitions: {name: "partitions", what: "topics and partitions",
		remedy: "delete unused topics, or add nodes"},
	Access: {name: "access", what: "ACLs, users, tokens, quotas and settings",
		remedy: "delete those that are not used"},
	Members: {name: "members", what: "members of groups", isApart: true,
		remedy: "make the application close its consumers"},
	Series: {name: "metrics", what: "metrics of topics and of groups without members", isApart: true,
		remedy: "delete unused topics and groups"},
	Queues: {name: "queues", what: "the look-ahead of ordered queues", isApart: true,
		remedy: "find the keys that many records wait for with 'kraftgo group describe'; until then, other keys wait too"},
}

// String returns the kind's name in settings, metrics and reports.
func (k Kind) String() string { return kinds[k].name }

// Setting returns the broker setting that gives the kind a bound of its own.
func (k Kind) Setting() string { return "cluster.memory." + k.String() + ".bytes" }

// Refusal returns the text for a client that was refused.
func (k Kind) Refusal() string {
	return "The broker has no memory for more " + kinds[k].what + ". 'kraftgo cluster health' says what takes it."
}

// Settings has the values of [PercentSetting] and of each [Kind.Setting]. 0 means that one is not set.
type Settings struct {
	Percent int64
	Own     Bytes
}

// ReadSettings returns the settings whose values the function gives.
func ReadSettings(value func(name string) int64) Settings {
	s := Settings{Percent: value(PercentSetting)}
	for k := range kindCount {
		s.Own[k] = value(k.Setting())
	}
	return s
}
