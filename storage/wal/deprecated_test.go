package wal

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// The deprecated fields of Options take effect, unless their successors are set too.
func TestDeprecatedOptionsTakeEffect(t *testing.T) {
	o := Options{FS: vfs.NewMem(), Dir: "/", Directory: wire.UUID{7}, Limit: 1 << 20, Smallest: 8 << 10, Largest: 16 << 10, Clients: 3}
	l := Open(o)
	defer l.Close()
	if got := l.options; got.DirectoryID != o.Directory || got.MaxBytes != 1<<20 || got.MinFileBytes != 8<<10 || got.MaxFileBytes != 16<<10 || got.MaxClients != 3 {
		t.Errorf("the log has the options %+v, want the values of the deprecated fields", got)
	}
	o.DirectoryID, o.MaxBytes, o.MinFileBytes, o.MaxFileBytes, o.MaxClients = wire.UUID{8}, 2<<20, 12<<10, 20<<10, 4
	if got := o.withDefaults(); got.DirectoryID != o.DirectoryID || got.MaxBytes != 2<<20 || got.MinFileBytes != 12<<10 || got.MaxFileBytes != 20<<10 || got.MaxClients != 4 {
		t.Errorf("got the options %+v, want the values of the new fields", got)
	}
}
