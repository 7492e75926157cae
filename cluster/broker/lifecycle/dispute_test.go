package lifecycle

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// hashOfLetter returns the hash of a state that a letter names.
func hashOfLetter(t *testing.T, letter rune) metadata.Hash {
	state := metadata.NewState()
	if _, err := state.Apply(1, 1, metadata.Command{Term: 1, Records: []metadata.Record{&metadata.ConfigRecord{Name: "state", Value: new(string(letter))}}}); err != nil {
		t.Fatal(err)
	}
	return state.Hash()
}

// In a poll, each letter is a voter's state, a capital one that of the controller, and ? a silent voter.
// This broker has the state a. The last poll repeats.
func TestAMajorityOfTheVotersSettlesADifference(t *testing.T) {
	const goesOn, isErased, isKept = "", "replace or recover this node: see 'Corrupt metadata'", "Keep the directories of all nodes"
	for name, test := range map[string]struct {
		polls   []string
		want    string
		deposed int
	}{
		"the majority differs":            {polls: []string{"Bab"}, want: isErased},
		"the only voter differs":          {polls: []string{"B"}, want: isErased},
		"three of five differ":            {polls: []string{"Baabb"}, want: isErased},
		"only the controller differs":     {polls: []string{"Baa", "Baa", "?Aa"}, want: goesOn, deposed: 2},
		"the second intact voter is late": {polls: []string{"Ba?", "Ba?", "Baa", "baA"}, want: goesOn, deposed: 1},
		"one against one":                 {polls: []string{"Ba?"}, want: isKept},
		"all differ":                      {polls: []string{"Bac"}, want: isKept},
		"two of five differ":              {polls: []string{"Bab??"}, want: isKept},
		"the voters are not known":        {polls: []string{""}, want: isKept},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				deposed := 0
				err := Dispute{
					Log:    slog.New(slog.DiscardHandler),
					State:  func() StateHash { return StateHash{1, hashOfLetter(t, 'a')} },
					Depose: func(wire.UUID) { deposed++ },
					AskVoters: func(context.Context, StateHash) (voters []VoterHash) {
						for i, letter := range strings.ToLower(test.polls[0]) {
							isController := rune(test.polls[0][i]) != letter
							voters = append(voters, VoterHash{wire.UUID{byte(i + 1)}, isController, letter != '?', hashOfLetter(t, letter)})
						}
						test.polls = test.polls[min(1, len(test.polls)-1):]
						return voters
					},
				}.Settle(t.Context())
				if (err == nil) != (test.want == goesOn) || err != nil && !strings.Contains(err.Error(), test.want) || deposed != test.deposed {
					t.Errorf("got %v after %d tries to depose the controller, want %q after %d", err, deposed, test.want, test.deposed)
				}
			})
		})
	}
}
