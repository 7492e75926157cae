package bucket

import (
	"strings"
	"testing"
	"time"
)

func TestATimeChoosesNoLaterPointAfterAWrongClock(t *testing.T) {
	for name, c := range map[string]struct {
		seconds  []int64 // of the points from 1 on
		at, want int64   // 0: there is no such point
	}{
		"a right clock":                    {[]int64{10, 20, 30}, 25, 2},
		"a pause":                          {[]int64{10, 20, 500, 510}, 400, 2},
		"before the clock was behind":      {[]int64{110, 120, 130, 40, 50, 160}, 125, 2},
		"while it was behind":              {[]int64{110, 120, 130, 40, 50, 160}, 135, 3},
		"after it was behind":              {[]int64{110, 120, 130, 40, 50, 160, 170}, 165, 6},
		"it is still behind":               {[]int64{110, 120, 130, 40, 50}, 125, 2},
		"a time that only it has shown":    {[]int64{110, 120, 130, 40, 50}, 60, 0},
		"it has shown the time again":      {[]int64{10, 20, 30, 40, 12, 22, 32}, 25, 2},
		"it has passed the last good time": {[]int64{10, 20, 30, 15, 25, 35, 45, 80}, 46, 3},
		"it was set back for good":         {[]int64{10, 20, 30, 15, 25, 35, 45, 55}, 46, 7},
		"after it was ahead":               {[]int64{10, 20, 930, 940, 50, 60}, 55, 5},
		"the oldest point is in 2286":      {[]int64{1e10, 20, 30}, 25, 2},
	} {
		h := newHistory(t.Context(), 0)
		for i, s := range c.seconds {
			must(0, h.PutPoint(t.Context(), &Point{Name: PointName{Number: int64(i + 1), Time: 1000 * s, IsExact: true}}))
		}
		var got int64
		if p, err := h.Choose(t.Context(), "", time.Unix(c.at, 0)); err == nil {
			got = p.Name.Number
		}
		if got != c.want {
			t.Errorf("%s: got point %d, want %d", name, got, c.want)
		}
	}
}

func TestLostPointsHideNoOlderOne(t *testing.T) {
	ctx := t.Context()
	h := newHistory(ctx, 12)
	h.points[3].LastExact = h.points[3].Name
	must(0, h.PutPoint(ctx, h.points[3]))
	for _, p := range h.points[4:] {
		must(0, h.Store.Put(ctx, p.Name.String(), nil))
	}
	if err := verify(ctx, h.Bucket, 4); err != nil {
		t.Errorf("point 4: %v", err)
	}
	if _, err := h.Choose(ctx, "", time.Time{}); !IsLost(err) || !strings.Contains(err.Error(), "--point 4") {
		t.Errorf("the newest point: got the error %v, want corruption, and the advice to take point 4", err)
	}
}
