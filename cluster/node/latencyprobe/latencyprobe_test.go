package latencyprobe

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
		d = measureUntil(ctx, files)
	})
	return d
}

func measureUntil(ctx context.Context, files *vfs.Watched) control.Delay {
	m := NewMeter()
	defer m.Close()
	m.AddDisk("/", files)
	m.Run(ctx, func() []string { return []string{"/"} })
	return m.Vitals().Disk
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

// measureAppends writes and syncs in turn, as a log does. One kind of operation stands still in the
// first part of each period. Probes are quick.
func measureAppends(t *testing.T, size int, stalled vfs.Op, stall, period time.Duration) (d control.Delay) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		begin := time.Now()
		files := vfs.Watch(vfs.Inject(vfs.NewMem(), func(op vfs.Op, name string) error {
			wait := time.Millisecond
			if op == stalled && path.Base(name) != ProbeFile {
				wait = max(wait, stall-time.Since(begin)%period)
			}
			select {
			case <-time.After(wait):
			case <-ctx.Done():
			}
			return ctx.Err()
		}))
		f, err := files.Create("/log")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for b := make([]byte, size); ; {
				if _, err := f.WriteAt(b, 0); err != nil || f.Sync() != nil {
					return
				}
			}
		}()
		d = measureUntil(ctx, files)
	})
	return d
}

func TestShortStallsAddUp(t *testing.T) {
	const ms, large = time.Millisecond, largeRate / 32
	for name, c := range map[string]struct {
		size          int
		stalled       vfs.Op
		stall, period time.Duration
		want          bool
	}{
		"writes":               {1, vfs.OpWrite, 200 * ms, 260 * ms, true},
		"writes, for seconds":  {1, vfs.OpWrite, 1500 * ms, 1600 * ms, true},
		"syncs":                {1, vfs.OpSync, 200 * ms, 260 * ms, true},
		"syncs of a busy disk": {large, vfs.OpSync, 200 * ms, 260 * ms, true},
		"large syncs":          {large, vfs.OpSync, 700 * ms, time.Second, false},
		"once in a second":     {1, vfs.OpWrite, 200 * ms, time.Second, false},
		"too short to be felt": {1, vfs.OpWrite, 40 * ms, 50 * ms, false},
	} {
		d := measureAppends(t, c.size, c.stalled, c.stall, c.period)
		least, most := int64(1), int64(control.FeltMs/2)
		if c.want {
			least, most = min(c.stall*9/10, stallsCountFrom).Milliseconds(), c.stall.Milliseconds()
		}
		if d.Lasting < least || d.Lasting > most {
			t.Errorf("%s: got %+v, want a lasting delay of %d to %d ms", name, d, least, most)
		}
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

func TestADiskWhoseProbeHangsDoesNotPassTheCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cured := make(chan struct{})
		files := vfs.Watch(vfs.Inject(vfs.NewMem(), func(op vfs.Op, name string) error {
			if op == vfs.OpSync && path.Base(name) == ProbeFile {
				<-cured
			}
			return nil
		}))
		m := NewMeter()
		defer m.Close()
		m.AddDisk("/", files)
		m.countWork(time.Now(), []string{"/"})
		m.ProbeIdleDisks()
		synctest.Wait()
		if err := files.SyncDir("/"); err != nil {
			t.Error(err)
		}
		m.tick(time.Now(), 0)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if m.CheckDisks(ctx) == nil {
			t.Error("the check has passed because another sync has ended, want an error")
		}
		close(cured)
		if err := m.CheckDisks(t.Context()); err != nil {
			t.Errorf("the check of the cured disk returned %v, want nil", err)
		}
	})
}
