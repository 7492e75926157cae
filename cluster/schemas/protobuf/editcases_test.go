package protobuf

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// EditCase has two random messages of one type. It is exported for a test that needs package
// schemas, which imports this one.
type EditCase struct {
	Source   schema.Source
	Schema   *Schema
	Path     []int
	Messages [2]protoreflect.Message
}

func NewEditCase(t *testing.T, seed uint64) (c EditCase) {
	r := rand.New(rand.NewPCG(seed, 2))
	c.Source = newDraft(r).source()
	c.Source.Format = schema.Protobuf
	c.Schema = parse(t, c.Source.Text, c.Source.References...)
	d, err := c.Schema.findByName(pick(r, draftTypes[1:]...))
	if err != nil {
		t.Fatal(err)
	}
	c.Path = pathOf(d)
	for i := range c.Messages {
		c.Messages[i] = dynamicpb.NewMessage(d)
		fillRandomly(r, c.Messages[i], 3)
		// The choice is by type, since the order of eachMessage is not fixed.
		extended := pick(r, d.Name(), "L", "N", "none")
		eachMessage(c.Messages[i], func(m protoreflect.Message) {
			if m.Descriptor().Name() == extended {
				m.SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), seed))
			}
		})
	}
	return c
}
