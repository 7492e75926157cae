package vitals

import (
	"context"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

func TestOnlyRepeatedStallsOfTheProcessLast(t *testing.T) {
	for name, c := range map[string]struct {
		stall, between time.Duration
		want           int64
	}{
		"20 ms in every 500":     {480 * time.Millisecond, 20 * time.Millisecond, 480},
		"a second in every four": {time.Second, 3 * time.Second, 0},
		"a long pause":           {10 * time.Second, time.Minute, 0},
	} {
		var s series
		now, most := time.Unix(1, 0), int64(0)
		for range 20 {
			for end := now.Add(c.between); now.Before(end); now = now.Add(alertTick) {
				s.add(now, 0)
			}
			now = now.Add(c.stall)
			s.add(now, c.stall)
			most = max(most, s.summary(now).Lasting)
		}
		if most != c.want {
			t.Errorf("%s: a lasting delay of %d ms, want %d", name, most, c.want)
		}
	}
}

// measureDisk syncs a file again and again for ten simulated seconds. syncTime gets the name of each
// file that is synced.
func measureDisk(t *testing.T, bytesPerSecond int, syncTime func(name string) time.Duration) (d control.Delay) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		files := vfs.Watch(vfs.Inject(vfs.NewMem(), func(op vfs.Op, name string) error {
			if op == vfs.OpSync {
				select {
				case <-time.After(syncTime(path.Base(name))):
				case <-ctx.Done():
				}
			}
			return ctx.Err()
		}))
		f, err := files.Create("/log")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for f.Sync() == nil {
			}
		}()
		writes := time.NewTicker(time.Second)
		go func() {
			for err := error(nil); err == nil; {
				_, err = f.WriteAt(make([]byte, bytesPerSecond), 0)
				select {
				case <-writes.C:
				case <-ctx.Done():
				}
			}
		}()
		m := NewMeter()
		defer m.Close()
		m.AddDisk("/", files)
		m.Run(ctx, func() []string { return []string{"/"} })
		d = m.Vitals().Disk
	})
	return d
}

func TestWhichDisksHaveALastingDelay(t *testing.T) {
	always := func(d time.Duration) func(string) time.Duration { return func(string) time.Duration { return d } }
	for name, c := range map[string]struct {
		syncTime func(string) time.Duration
		want     bool
	}{
		"quick":     {always(5 * time.Millisecond), false},
		"slow":      {always(200 * time.Millisecond), true},
		"very slow": {always(2 * time.Second), true},
		"hung":      {always(time.Hour), true},
		"stalls for half of each second": {func(string) time.Duration {
			return max(time.Millisecond, time.Second/2-time.Duration(time.Now().Nanosecond()))
		}, true},
		"hung except for new files": {onlyProbesEnd, true},
	} {
		if d := measureDisk(t, 1, c.syncTime); d.Seconds < lastingSeconds || d.Lasting >= control.FeltMs != c.want {
			t.Errorf("%s: got %+v; want a lasting delay: %t", name, d, c.want)
		}
	}
}

func onlyProbesEnd(name string) time.Duration {
	if name == ProbeFile {
		return 5 * time.Millisecond
	}
	return time.Hour
}

func TestOneLargeSyncIsNoDelay(t *testing.T) {
	if d := measureDisk(t, 2*largeRate, onlyProbesEnd); d.Seconds < lastingSeconds || d.Repeated >= control.FeltMs {
		t.Errorf("got %+v, want short delays", d)
	}
}

func TestALinkIsSlowByItsShareOfLateCalls(t *testing.T) {
	for oneIn, want := range map[int][2]int64{3: {200, 200}, 10: {0, 200}, 25: {0, 0}} {
		var s series
		now := time.Unix(1, 0)
		for i := range 1000 {
			now = now.Add(alertPause)
			delay := time.Duration(0)
			if i%oneIn == 0 {
				delay = 200 * time.Millisecond
			}
			s.add(now, delay)
		}
		if d := linkSummary(&s, now); [2]int64{d.Lasting, d.Repeated} != want {
			t.Errorf("one call in %d is late: got %+v, want the lasting and repeated delays %v", oneIn, d, want)
		}
	}
}
