package features

import (
	"net/http"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/compress"
)

// A registration is first tried with the id after the highest one. Here it then gets another, since a new leader begins with a new block.
func TestTheIDOfATrialIsNotCached(t *testing.T) {
	t.Parallel()
	n, ctx := kraftgotest.Start(t, nil), t.Context()
	c := clientOf(t, n)
	register(t, c, "first", record("A"))
	n.Restart()
	c = clientOf(t, n)
	check(t, c.Do(ctx, http.MethodPost, "/subjects/p/versions?format=serialized", subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message M {}`}, nil))
	check(t, c.Do(ctx, http.MethodPost, "/kraftgo/import", subjects.Import{Versions: []subjects.Version{{Subject: "t-value", Number: 1, ID: 2, Schema: record("B", "b")}}}, nil))
	nodetest.CreateTopic(t, n, "t", 1, settings("schema.validation.value=full"))
	if got := produce(t, n, "t", compress.None, values(framed(2, "\x02"))); got.ErrorCode != wire.ErrNone {
		t.Errorf("a record that fits schema 2: %s, %s", got.ErrorCode, *got.ErrorMessage)
	}
}
