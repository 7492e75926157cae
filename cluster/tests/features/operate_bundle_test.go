package features

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/bundle"
)

// A log directory that works has no error in the bundle.
func TestBundleOfAHealthyBroker(t *testing.T) {
	t.Parallel()
	wait.Long(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(kraftgotest.Start(t, nil).Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	b := bundle.Collect(t.Context(), operate.NewClient(c), bundle.Options{})
	if text := fileOfBundle(t, b, "log-directories.json"); !strings.Contains(text, `"Err": ""`) {
		t.Errorf("the log directories are %s, want one without an error", text)
	}
}

func fileOfBundle(t *testing.T, b *bundle.Bundle, name string) string {
	t.Helper()
	var zipped bytes.Buffer
	if _, err := b.WriteTo(&zipped); err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(&zipped)
	if err != nil {
		t.Fatal(err)
	}
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if err != nil {
			t.Fatalf("look for %s in the bundle: %v", name, err)
		}
		if header.Name == b.Name()+"/"+name {
			content, _ := io.ReadAll(archive) // the caller misses what is cut off
			return string(content)
		}
	}
}
