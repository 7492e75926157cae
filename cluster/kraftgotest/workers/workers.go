// Package workers runs the members of a queue with franz-go, and checks what the members of any library have done.
// Workers.java and workers.py in cluster/tests/e2e/clients are the same program for the other libraries.
//
// A program has the arguments of [Options.Args]. For each record it prints the key, the offset, and when the work
// began and ended, in microseconds since 1970. It does so before it acknowledges the record. On SIGTERM it finishes
// its polls and closes its members.
package workers

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The modes of a program.
const (
	Share    = "share"
	Failing  = "failing"  // like Share, but the records with this word as their key are released
	Consumer = "consumer" // a consumer group
)

// The record with the key LongKey takes LongWork.
const (
	LongKey  = "long"
	LongWork = 20 * time.Second
)

// Options say what a program does.
type Options struct {
	Bootstrap, Topic, Group, Mode string
	Members                       int
	WorkMillis, FirstWorkMillis   int // for each record; the second is that of the first member
}

// Args returns the arguments of a program.
func (o Options) Args() []string {
	return []string{o.Bootstrap, o.Topic, o.Group, o.Mode, strconv.Itoa(o.Members), strconv.Itoa(o.WorkMillis), strconv.Itoa(o.FirstWorkMillis)}
}

// RunFranz is the program for franz-go. It returns when ctx has ended. The client's options must name the brokers.
func RunFranz(ctx context.Context, o Options, out io.Writer, client ...kgo.Opt) error {
	group := kgo.ShareGroup(o.Group)
	if o.Mode == Consumer {
		group = kgo.ConsumerGroup(o.Group)
	}
	var mu sync.Mutex // guards lines
	lines := bufio.NewWriter(out)
	process := func(r *kgo.Record, work time.Duration) {
		if string(r.Key) == LongKey {
			work = LongWork
		}
		begin := time.Now()
		time.Sleep(work)
		mu.Lock()
		defer mu.Unlock()
		if fmt.Fprintln(lines, string(r.Key), r.Offset, begin.UnixMicro(), time.Now().UnixMicro()); work > 0 {
			lines.Flush()
		}
	}
	var members sync.WaitGroup
	defer members.Wait()
	for i, work := 0, o.FirstWorkMillis; i < o.Members; i, work = i+1, o.WorkMillis {
		c, err := kgo.NewClient(append([]kgo.Opt{group, kgo.ConsumeTopics(o.Topic)}, client...)...)
		if err != nil {
			return err
		}
		members.Go(func() {
			defer c.Close()
			for ctx.Err() == nil {
				for r := range c.PollFetches(ctx).RecordsAll() {
					if o.Mode == Failing && string(r.Key) == Failing {
						r.Ack(kgo.AckRelease)
					} else {
						process(r, time.Duration(work)*time.Millisecond)
						r.Ack(kgo.AckAccept) // a close would release it
					}
				}
				mu.Lock()
				lines.Flush()
				mu.Unlock()
			}
		})
	}
	return nil
}
