//go:build synctests

package simnodes

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// eraseUnderPowerLoss deletes a topic, and lets a node lose power at about the time when its write-ahead
// log is erased. That costs no record of another topic, and the deleted values leave all nodes.
func eraseUnderPowerLoss(h *historyRun) {
	const topic, value = "erased", "a value to forget"
	client := h.newClient()
	defer client.Close()
	ctx, cancel := contextFor(3 * time.Minute)
	defer cancel()
	h.administer(func(ctx context.Context, c *kadm.Client) error {
		_, err := c.CreateTopic(ctx, 1, 3, nil, topic)
		return err
	})
	for try := 0; h.findInWAL(value) == ""; try++ { // the first records of a log bypass it
		if try == 100 {
			h.must(fmt.Errorf("no write-ahead log has got %q", value))
		}
		h.must(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	h.administer(func(ctx context.Context, c *kadm.Client) error {
		_, err := c.DeleteTopic(ctx, topic)
		return err
	})
	deletedAt := time.Now()
	h.write(3)
	h.pause(h.between(0, 10*time.Second))
	x, _, _ := h.drawOrder()
	h.interrupt(x)
	h.awaitInSync()
	h.pause(max(0, time.Until(deletedAt.Add(30*time.Second))))
	if name := h.findInWAL(value); name != "" {
		h.must(fmt.Errorf("%s has a value of a topic that was deleted %s ago", name, time.Since(deletedAt)))
	}
}

// findInWAL returns a file of any node's write-ahead log that has a text, or "".
func (h *historyRun) findInWAL(text string) string {
	for _, x := range h.nodes {
		files := x.disk.CurrentFiles()
		for _, dir := range x.logDirs() {
			names, _ := files.List(dir)
			for _, name := range names {
				if !strings.HasPrefix(name, format.WALPrefix) {
					continue
				}
				if content, _ := vfs.ReadFile(files, dir+"/"+name, 1<<30); bytes.Contains(content, []byte(text)) {
					return dir + "/" + name
				}
			}
		}
	}
	return ""
}
