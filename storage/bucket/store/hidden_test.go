package store

import (
	"slices"
	"testing"
)

// A backup begins only in an empty store, and the Finder leaves a file in each folder that it shows.
func TestHiddenFilesAreNoObjects(t *testing.T) {
	d := Directory(t.TempDir())
	for _, name := range []string{".DS_Store", ".Trashes/501", "logs/.DS_Store", "logs/._1", "logs/1"} {
		if err := d.Put(t.Context(), name, nil); err != nil {
			t.Fatal(err)
		}
	}
	if names, err := list(t.Context(), d, "", ""); err != nil || !slices.Equal(names, []string{"logs/1"}) {
		t.Errorf("listed %q (%v), want only logs/1", names, err)
	}
}
