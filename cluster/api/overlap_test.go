package api

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The rates of pipelining producers and of asynchronous commits depend on the overlap. Any further key needs
// a case in TestPipelinedRequestsTakeEffectInOrder.
func TestOnlyProduceAndCommitsOverlap(t *testing.T) {
	got := slices.DeleteFunc(append(Keys(), -1, 1000), func(key wire.APIKey) bool { return !MayOverlap(key) })
	if want := []wire.APIKey{message.KeyProduce, message.KeyOffsetCommit}; !slices.Equal(got, want) {
		t.Errorf("the keys %v overlap, want %v", got, want)
	}
}
