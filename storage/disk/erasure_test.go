package disk

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

func TestValuesLeaveTheWriteAheadLog(t *testing.T) {
	for _, how := range []string{"deletion", "clean stop"} {
		synctest.Test(t, func(t *testing.T) {
			fs := newFS(t)
			o := compactedOptions(fs)
			o.Now = time.Now
			d, _ := mustOpen(t, o)
			defer d.Close()
			if err := d.Add(firstReplica); err != nil {
				t.Fatal(err)
			}
			hasValues := func() bool {
				names, _ := fs.List("/d")
				for _, name := range names {
					if b, _ := vfs.ReadFile(fs, "/d/"+name, 1<<30); strings.HasPrefix(name, format.WALPrefix) && bytes.Contains(b, []byte("value ")) {
						return true
					}
				}
				return false
			}
			for range 5 { // the first records create the files
				appendKeyed(t, d.Log(firstReplica.Key()), map[string]string{}, 1)
				synctest.Wait()
			}
			if !hasValues() {
				t.Fatal("the write-ahead log has no value to begin with")
			}
			var err error
			if how == "deletion" {
				err = d.Delete(firstReplica.Key())
				time.Sleep(30 * time.Second)
			} else {
				err = d.Close()
			}
			if err != nil || hasValues() {
				t.Errorf("the write-ahead log has values after a %s (error: %v)", how, err)
			}
		})
	}
}
