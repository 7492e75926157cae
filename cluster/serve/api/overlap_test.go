package api

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The rates of pipelining producers and of asynchronous commits depend on the overlap. Any further pair needs
// a test in cluster/tests/protocol/requests_pipelined_test.go.
func TestOnlyProduceAndCommitsOverlap(t *testing.T) {
	var got [][2]wire.APIKey
	keys := append(Keys(), -1, 1000)
	for _, previous := range keys {
		for _, key := range keys {
			if MayOverlap(previous, key) {
				got = append(got, [2]wire.APIKey{previous, key})
			}
		}
	}
	want := [][2]wire.APIKey{
		{message.KeyProduce, message.KeyProduce}, {message.KeyOffsetCommit, message.KeyOffsetCommit}, {message.KeyJoinGroup, message.KeyOffsetCommit},
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pairs %v overlap, want %v", got, want)
	}
}
