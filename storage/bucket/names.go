package bucket

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// The folders of a bucket.
const (
	pointsFolder   = "points/"
	tablesFolder   = "tables/"
	metadataFolder = "metadata/"
	packsFolder    = "packs/"
	piecesFolder   = "logs/"
)

// PiecesFolder is the folder with the objects that [Piece.Name] names.
const PiecesFolder = piecesFolder

// Ref names an object in the folder of its kind. The zero value names none.
type Ref struct {
	Number int64  `json:"number"` // of the point for which the object was written; from 1
	ID     uint64 `json:"id,string"`
	Size   int64  `json:"size"`
}

// NewID returns a random number that is not 0.
func NewID() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:]) | 1
}

func (r Ref) name(folder string) string { return fmt.Sprintf("%s%012d-%016x", folder, r.Number, r.ID) }

// parseRef is the inverse of name, without the size.
func parseRef(folder, name string) (r Ref, ok bool) {
	_, err := fmt.Sscanf(strings.TrimPrefix(name, folder), "%d-%x", &r.Number, &r.ID)
	return r, err == nil && r.name(folder) == name
}

func (r Ref) appendTo(b []byte) []byte {
	if b = wire.AppendVarlong(b, r.Number); r.Number == 0 {
		return b
	}
	return wire.AppendVarlong(wire.AppendInt64(b, int64(r.ID)), r.Size)
}

func readRef(r *wire.Reader) (ref Ref) {
	if ref.Number = r.Varlong(); ref.Number != 0 {
		ref.ID, ref.Size = uint64(r.Int64()), r.Varlong()
	}
	return ref
}

// PointName is the name of a point, which has what a listing shows. The zero value names none.
type PointName struct {
	Number  int64  `json:"number"`
	Time    int64  `json:"time"` // by the controller's clock, in Unix milliseconds
	ID      uint64 `json:"id,string"`
	IsExact bool   `json:"exact"`
}

const pointTimeLayout = "20060102T150405.000Z"

// At returns the time of the point.
func (n PointName) At() time.Time { return time.UnixMilli(n.Time).UTC() }

// Kind returns "consistent" or "inconsistent".
func (n PointName) Kind() string {
	if n.IsExact {
		return "consistent"
	}
	return "inconsistent"
}

// storedKind returns the word that the name of the point's object has for that.
func (n PointName) storedKind() string {
	if n.IsExact {
		return "exact"
	}
	return "loose"
}

// String returns the name of the point's object.
func (n PointName) String() string {
	return fmt.Sprintf("%s%012d-%s-%016x-%s", pointsFolder, n.Number, n.At().Format(pointTimeLayout), n.ID, n.storedKind())
}

func parsePointName(name string) (n PointName, ok bool) {
	var at, kind string
	_, err := fmt.Sscanf(strings.ReplaceAll(strings.TrimPrefix(name, pointsFolder), "-", " "), "%d %s %x %s", &n.Number, &at, &n.ID, &kind)
	t, timeErr := time.Parse(pointTimeLayout, at)
	n.Time, n.IsExact = t.UnixMilli(), kind == "exact"
	return n, err == nil && timeErr == nil && n.String() == name
}
