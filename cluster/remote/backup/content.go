package backup

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// Content is the metadata of a point.
type Content struct {
	Level      int16             `json:"level"`      // of kraftgo.version
	Protection datadir.LastStart `json:"protection"` // of the controller's node
	Records    []metadata.Record `json:"-"`          // see [control.PortableRecords]

	Heritage     takeoverState `json:"heritage,omitzero"`
	NodeSettings []string      `json:"nodeSettings,omitempty"` // see nodeSettingNames
}

func (c *Content) encode() []byte {
	head, _ := json.Marshal(c) // never fails for this type
	b := wire.AppendArrayLength(wire.AppendBytes(nil, head, true), len(c.Records), true)
	for _, r := range c.Records {
		b = metadata.AppendRecord(b, r)
	}
	return b
}

// ReadContent reads the metadata of a point.
func ReadContent(ctx context.Context, b *bucket.Bucket, p *bucket.Point) (*Content, error) {
	text, err := b.Metadata(ctx, p)
	if err != nil {
		return nil, err
	}
	r, c := wire.NewReader(text), &Content{}
	if err := json.Unmarshal(r.Bytes(true), c); err != nil {
		return nil, fmt.Errorf("the metadata of point %d: %w", p.Name.Number, bucket.ErrDamaged)
	}
	if c.Level > metadata.MaxLevel {
		return nil, fmt.Errorf("point %d is of a cluster at level %d of kraftgo.version, and this kraftgo knows up to %d: use a newer kraftgo", p.Name.Number, c.Level, metadata.MaxLevel)
	}
	for n := r.ArrayLength(true, false, 2); n > 0; n-- {
		record, err := metadata.ReadRecord(&r)
		if err != nil {
			return nil, fmt.Errorf("the metadata of point %d: %w", p.Name.Number, err)
		}
		c.Records = append(c.Records, record)
	}
	return c, r.Err()
}
