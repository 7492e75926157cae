package api

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A topic is refused if the consumer is not allowed to read it, or if it was deleted. If a consumer
// fetches a refused topic together with other topics, the fetch waits for records of the other
// topics, as long as the consumer allows. Otherwise the consumer would fetch in a busy loop. A
// fetch does not wait if all its topics are refused.
func TestAFetchWaitsAlthoughOneOfItsTopicsIsRefused(t *testing.T) {
	b := newTestBroker(t)
	b.enforceACLs("secret")
	b.create("open", "secret", "gone")
	b.change(&metadata.RemoveTopic{Topic: testTopicID("gone")})
	for refused, code := range map[string]wire.ErrorCode{"secret": wire.ErrTopicAuthorizationFailed, "gone": wire.ErrUnknownTopicID} {
		const wait = 200 * time.Millisecond
		start := time.Now()
		response := b.call(fetchOf(wait, "open", refused), fetchVersion).(*message.FetchResponse)
		if took := time.Since(start); took < wait {
			t.Errorf("fetch of the topics \"open\" and %q: the response came after %s, want a wait of %s", refused, took, wait)
		}
		if len(response.Topics) != 2 || response.Topics[0].Partitions[0].ErrorCode != wire.ErrNone || response.Topics[1].Partitions[0].ErrorCode != code {
			t.Errorf("fetch of the topics \"open\" and %q: got %+v, want no error for the first topic and %v for the second", refused, response.Topics, code)
		}
		b.call(fetchOf(time.Hour, refused), fetchVersion) // alone, the topic is refused at once
	}
}
