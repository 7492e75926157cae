package secrets

import "slices"

// State is what a node reports of its secrets to the other nodes. Each secret is given by its [ID].
type State struct {
	Known  []string `json:"Known"`  // the secrets that the node accepts, the newest first
	Gossip string   `json:"Gossip"` // the secret with which the node encrypts what it gossips
}

// Step is what a node does next to replace the secret of the cluster by a new one.
type Step int

// The steps. A node takes UseNewest first and KeepNewest last, and may have to wait before each of
// them.
const (
	Wait       Step = iota // do nothing: another node does not know the newest secret, or still uses a former one for gossip
	UseNewest              // encrypt gossip with the newest secret, which all nodes know by now
	KeepNewest             // remove the former secrets, which no node uses for gossip any more
)

// Next returns the next step of a node that knows more than one secret. The parameter others has
// the states of all other nodes of the cluster. While the caller does not have the states of all of
// them, it must not take a step.
func (s State) Next(others []State) Step {
	newest := s.Known[0]
	for _, o := range others {
		if !slices.Contains(o.Known, newest) {
			return Wait
		}
	}
	if s.Gossip != newest {
		return UseNewest
	}
	for _, o := range others {
		if o.Gossip != newest {
			return Wait
		}
	}
	return KeepNewest
}
