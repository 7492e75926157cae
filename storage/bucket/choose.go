package bucket

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// LooseRisk tells an operator what a restore of a loose point may cost.
const LooseRisk = "it may have torn transactions, and partitions may lack their newer records, or all"

// Choose returns the kept point with a number or a mark. If that is "", it returns the newest one, or the newest at or
// before a time that is not zero. That point must be exact: a loose one is only chosen by its number.
func (b *Bucket) Choose(ctx context.Context, numberOrMark string, at time.Time) (*Point, error) {
	names, err := b.allPoints(ctx)
	if err != nil {
		return nil, err
	}
	number, _ := strconv.ParseInt(numberOrMark, 10, 64)
	newest, err := b.newestSound(ctx, names)
	if err != nil {
		if number < 1 && at.IsZero() {
			return nil, err
		}
		// A newer point may be denied or archived. If the wanted one is not kept any more, reading it shows that.
		newest = &Point{}
	}
	names = newest.kept(names)
	marks := newest.Marks
	if i := slices.IndexFunc(marks, func(m MarkedPoint) bool { return m.Mark == numberOrMark }); i >= 0 {
		number = marks[i].Point.Number
	} else if number < 1 && numberOrMark != "" {
		return nil, fmt.Errorf("the backup has no point with the number or mark %q: 'kraftgo bucket points' shows those that it has", numberOrMark)
	}
	first, last := names[0], names[len(names)-1]
	isTwin := map[int64]bool{}
	for i := 1; i < len(names); i++ {
		if names[i].Number == names[i-1].Number {
			isTwin[names[i].Number] = true
		}
	}
	if !at.IsZero() {
		names = withCredibleTimes(names, time.Now())
	}
	names = slices.DeleteFunc(names, func(n PointName) bool { return number != 0 && n.Number != number || !at.IsZero() && n.At().After(at) })
	if len(names) == 0 {
		return nil, fmt.Errorf("the backup has no such point. It has those from %s to %s", first.describe(), last.describe())
	}
	name := names[len(names)-1]
	if isTwin[name.Number] {
		return nil, fmt.Errorf("two copies of the cluster have each written a point %d: choose an earlier one with --point %d", name.Number, name.Number-1)
	}
	p, err := b.Point(ctx, name)
	if IsLost(err) {
		return nil, fmt.Errorf("%w. %s", err, b.AdviseIntact(ctx, name, err))
	}
	if err != nil || name.IsExact || number != 0 {
		return p, err
	}
	other := "No exact one is kept."
	if p.LastExact.Number >= first.Number {
		other = fmt.Sprintf("--point %d chooses the consistent %s.", p.LastExact.Number, p.LastExact.describe())
	}
	which := "the newest point"
	if name != last {
		which = "the point for that time"
	}
	return nil, fmt.Errorf("%s is inconsistent, so %s (%s). --point %d chooses it all the same: %s. %s", which, LooseRisk, strings.Join(p.WhyLoose, "; "), name.Number, name.describe(), other)
}

func (n PointName) describe() string {
	return fmt.Sprintf("point %d of %s", n.Number, n.At().Format(time.RFC3339))
}
