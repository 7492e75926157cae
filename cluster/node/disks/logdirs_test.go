package disks

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/placement"
	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/node/latencyprobe"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// However often a directory is opened, one goroutine watches its disk. If the disk hangs while the
// node starts, there is no directory yet that could be taken offline, and onOtherDiskHang must not
// panic.
func TestADirectoryIsWatchedOnce(t *testing.T) {
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	d := New(Options{
		Settings: &control.Settings{Static: map[string]string{"log.dirs": second}}, Storage: settings.Storage{HangTimeout: time.Hour}, Log: slog.New(slog.DiscardHandler),
		Placement: func() *placement.Placement { return nil }, Meter: latencyprobe.NewMeter(), Rooms: NewRooms(false, nil),
	})
	defer d.EndWatching()
	o, err := d.directoryOptions(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if o.DiskOptions(second).FS != o.DiskOptions(second).FS {
		t.Error("each attempt to open a directory gets a new file system to watch, want one for all")
	}
	// This node is still starting: it has no storage and no placement.
	d.onOtherDiskHang(second, time.Second)
}

// If a directory was missing when the node began to start, it is not opened before its replicas
// were reported as missing. This is necessary because the registration of the node could not report
// whether these replicas have lost records.
func TestADirectoryIsNotOpenedWhileTheNodeStarts(t *testing.T) {
	if err := New(Options{HasBegun: func() bool { return false }}).onDirectoryOffline(t.Context(), nil); err == nil {
		t.Error("onDirectoryOffline returned nil, which allows to open the directory; want an error")
	}
}
