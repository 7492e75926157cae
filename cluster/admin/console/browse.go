package console

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/wire"
)

// browse finds the next records of a page, in the order of their times, without reading much more than it shows.
//
// Each partition is a lane with a range of offsets that were not looked at. The next record is the best among
// the lanes' first matches. So a lane is read only while it has no match waiting. A log can only be read
// forward, so a lane that goes backward reads a window at the end of its range, and then one before that.
type browse struct {
	*scan.Scanner
	lanes      []*lane
	isBackward bool
	match      func(*kgo.Record) *recordRow // nil: the record is no match. It may decode the record
	isSearch   bool
}

type lane struct {
	scan.Span
	low, high int64       // the range
	found     []recordRow // in the order of showing; they are outside the range
	shown     int
	keep      int // matches of one read

	hits          []recordRow // of the present read, by offset
	hasDropped    bool        // hits has lost its first ones
	isOpen        bool        // a window is being read
	firstWanted   int64       // the present read passes over the records before it
	window        int64       // offsets of the next one
	bytesOfOffset float64     // in the last one; 0: not known
}

func (b *browse) addLane(partition, leader int32, low, high int64) {
	l := &lane{Span: scan.Span{Partition: partition, Leader: leader, Limit: 32 << 10}, low: low, high: max(low, high)}
	l.Visit = func(r *kgo.Record) bool {
		if r.Offset < l.firstWanted {
			return true
		}
		row := b.match(r)
		if row == nil {
			return true
		}
		if len(l.hits) == l.keep {
			l.hits, l.hasDropped = l.hits[1:], true
		}
		l.hits = append(l.hits, *row)
		return b.isBackward || len(l.hits) < l.keep
	}
	b.lanes = append(b.lanes, l)
}

// run returns up to n records. After the budget it returns what it has, and isOrdered is false if some
// partitions may have records that belong before those.
func (b *browse) run(ctx context.Context, n int, budget time.Duration) (rows []recordRow, isOrdered bool) {
	for _, l := range b.lanes {
		l.keep = min(max(2*n/len(b.lanes), 2), n)
		if l.window = int64(l.keep); b.isSearch {
			l.window = 2 // an expression may be slow
		}
	}
	begin, hasProgress := time.Now(), false
	for isOrdered = true; len(rows) < n; {
		needy := slices.DeleteFunc(slices.Clone(b.lanes), func(l *lane) bool { return len(l.found) > 0 || l.low >= l.high || l.Err != nil })
		if len(needy) > 0 && ctx.Err() == nil && (!hasProgress || time.Since(begin) < budget) {
			hasProgress = b.read(ctx, needy) || hasProgress
			continue
		}
		isOrdered = isOrdered && len(needy) == 0
		var best *lane
		for _, l := range b.lanes {
			if len(l.found) > 0 && (best == nil || b.goesFirst(l, best)) {
				best = l
			}
		}
		if best == nil {
			break
		}
		rows, best.found, best.shown = append(rows, best.found[0]), best.found[1:], best.shown+1
	}
	// Matches that are not shown go back into their range.
	for _, l := range b.lanes {
		if len(l.found) > 0 && b.isBackward {
			l.high = l.found[0].Offset + 1
		} else if len(l.found) > 0 {
			l.low = l.found[0].Offset
		}
	}
	return rows, isOrdered
}

// goesFirst compares the next records of two lanes. Lanes take turns among the records of one millisecond.
func (b *browse) goesFirst(l, other *lane) bool {
	if l.found[0].millis == other.found[0].millis {
		return l.shown < other.shown
	}
	return (l.found[0].millis > other.found[0].millis) == b.isBackward
}

// read fetches once for some lanes, and reports whether the range of one has become smaller.
func (b *browse) read(ctx context.Context, lanes []*lane) (hasProgress bool) {
	share := min(max(scan.RoundBytes/len(lanes), 32<<10), 4<<20)
	var spans []*scan.Span
	for _, l := range lanes {
		if spans = append(spans, &l.Span); l.isOpen {
			l.Limit = max(l.Limit, min(2*l.Limit, share))
			continue
		}
		l.Next, l.End, l.Floor, l.Bytes, l.hasDropped, l.isOpen = l.low, l.high, l.low, 0, false, b.isBackward
		if b.isBackward && l.bytesOfOffset > 0 {
			l.window = max(min(l.window, int64(float64(share)/l.bytesOfOffset)), 1)
			l.Limit = int(float64(l.window)*l.bytesOfOffset*1.1) + 32<<10
		}
		if b.isBackward {
			l.Next = max(l.low, l.high-l.window)
		}
		// A batch may begin long before the window. Without a filter, its earlier records would only be decoded
		// and dropped, and each that seems to name a schema would cost a request.
		if b.isBackward && !b.isSearch {
			l.firstWanted = min(l.Next, l.high-int64(l.keep))
		}
		l.Begin = l.Next
	}
	begin, growth := time.Now(), int64(4)
	if b.Fetch(ctx, spans); time.Since(begin) > searchBudget/4 { // a window shows nothing until it is complete
		growth = 1
	}
	for _, l := range lanes {
		switch {
		case !b.isBackward:
			hasProgress = hasProgress || l.Next > l.low
			l.low, l.Limit = l.Next, max(l.Limit, min(int(growth)*l.Limit, share))
		case l.Next < l.End:
			continue
		default:
			l.bytesOfOffset, l.window = float64(l.Bytes)/float64(l.End-l.Begin), min(growth*l.window, 1<<40)
			if l.high, l.isOpen, hasProgress = max(l.Begin, l.firstWanted), false, true; l.hasDropped {
				l.high = l.hits[0].Offset
			}
			slices.Reverse(l.hits)
		}
		if l.found, l.hits = l.hits, nil; len(l.found) == l.keep {
			l.keep = min(4*l.keep, rowsPerPage)
		}
	}
	return hasProgress
}

// left returns how many offsets were not looked at, in the lanes that can be read.
func (b *browse) left() (sum int64) {
	for _, l := range b.lanes {
		if l.Err == nil {
			sum += l.high - l.low
		}
	}
	return sum
}

// problem returns the notes about lanes that have failed, or an error if the user may not read the topic.
func (b *browse) problem() (notes []string, _ error) {
	partitions := map[string][]string{} // by reason
	for _, l := range b.lanes {
		if lacksRight(l.Err) {
			return nil, l.Err
		}
		if l.Err != nil {
			partitions[l.Err.Error()] = append(partitions[l.Err.Error()], itoa(l.Partition))
		}
	}
	for reason, list := range partitions {
		notes = append(notes, fmt.Sprintf("Records of the partitions %s are missing: %s.", strings.Join(list[:min(len(list), 20)], ", "), strings.TrimSuffix(reason, ".")))
	}
	if slices.Sort(notes); b.Skipped != nil {
		notes = append(notes, "Some "+b.Skipped.Error())
	}
	return notes, nil
}

// cursor has an offset for some partitions.
type cursor map[int32]int64

// listPlace says where a list of records goes on.
type listPlace struct {
	position    cursor // where the last page or step has ended
	after       cursor // where the last step of a tail has begun
	topicID     string
	isRecreated bool // since the last step of a tail, which begins again
}

// readListPlace returns the place in the URL. Its offsets are those of one topic, and mean nothing in a later one with its name.
func (v *visit) readListPlace(t kadm.TopicDetail) (listPlace, error) {
	position, positionErr := v.decodeCursor(v.param("cursor"))
	after, afterErr := v.decodeCursor(v.param("after"))
	at := listPlace{position: position, after: after, topicID: wire.TopicID(t.ID).String()}
	at.isRecreated = v.param("id") != "" && v.param("id") != at.topicID
	if at.isRecreated && len(position) > 0 {
		return at, errors.New("the topic was deleted and created again since the last page; begin again with the Records tab")
	}
	if at.isRecreated {
		clear(after)
	}
	return at, cmp.Or(positionErr, afterErr)
}

// maxCursorInURL keeps URLs well below the limits of servers and proxies.
const maxCursorInURL = 2000

// encodeCursor returns a cursor for a URL. A long one stays in the session, and the URL gets its id after a dot.
func (s *session) encodeCursor(c cursor) string {
	var data []byte
	for _, partition := range slices.Sorted(maps.Keys(c)) {
		data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(partition)), uint64(c[partition]))
	}
	text := base64.RawURLEncoding.EncodeToString(data)
	if len(text) > maxCursorInURL {
		return "." + s.cursors.add(text, len(text))
	}
	return text
}

var errCursor = errors.New("this link to a page of records is corrupt or out of date; begin again with the Records tab")

func (s *session) decodeCursor(text string) (cursor, error) {
	if id, ok := strings.CutPrefix(text, "."); ok {
		if text, ok = s.cursors.get(id, false); !ok {
			return nil, errCursor
		}
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	c := cursor{}
	for err == nil && len(data) > 0 {
		var pair [2]uint64
		for i := range pair {
			var n int
			if pair[i], n = binary.Uvarint(data); n <= 0 || pair[i] >= []uint64{1 << 31, 1 << 63}[i] {
				return nil, errCursor
			}
			data = data[n:]
		}
		c[int32(pair[0])] = int64(pair[1])
	}
	if err != nil {
		return nil, errCursor
	}
	return c, nil
}
