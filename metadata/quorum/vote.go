package quorum

// These are the keys under which raft keeps its last vote.
const (
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// voteStore makes a vote safe against a crash or an error between its two writes (hashicorp/raft #661).
//
// raft writes the term of a vote, and then the candidate. With only the first, the candidate of the previous vote
// would have the new one, and get it without a check of its log. So voteStore writes the candidate first. With only
// that, it seems to have the vote of a past term, in which raft answers no request any more.
type voteStore struct {
	Store
	term uint64 // of the vote that is being written; only raft's main loop uses it
}

// SetUint64 implements raft.StableStore.
func (s *voteStore) SetUint64(key []byte, value uint64) error {
	if string(key) == voteTermKey {
		s.term = value
		return nil
	}
	return s.Store.SetUint64(key, value)
}

// Set implements raft.StableStore.
func (s *voteStore) Set(key, value []byte) error {
	if err := s.Store.Set(key, value); err != nil || string(key) != voteCandidateKey {
		return err
	}
	return s.Store.SetUint64([]byte(voteTermKey), s.term)
}
