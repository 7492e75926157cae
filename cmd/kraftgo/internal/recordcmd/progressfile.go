package recordcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync"
)

// ackCounter counts the acknowledged records of an input. Records may be acknowledged in any order.
// At all times
//
//	prefix <= total
//
// and the acknowledged records are those with the numbers in [0, prefix) and those with the numbers
// in later.
type ackCounter struct {
	mu     sync.Mutex         // no other lock is taken while it is held
	prefix int64              // records from the start of the input up to the first that is not acknowledged
	total  int64              // acknowledged records
	later  map[int64]struct{} // numbers of acknowledged records; each number is above prefix
}

// add counts the record with this number as acknowledged. The first record has the number 0. It
// returns the new prefix.
func (a *ackCounter) add(number int64) (prefix int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.total++
	if number != a.prefix {
		if a.later == nil {
			a.later = map[int64]struct{}{}
		}
		a.later[number] = struct{}{}
		return a.prefix
	}
	for a.prefix++; len(a.later) > 0; a.prefix++ {
		if _, ok := a.later[a.prefix]; !ok {
			break
		}
		delete(a.later, a.prefix)
	}
	return a.prefix
}

func (a *ackCounter) counts() (prefix, total int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.prefix, a.total
}

// progressFile stores durably how many records of an input were acknowledged, up to the first one
// that was not. The file has this number and a line feed. Each write replaces the file, so that
// after a crash there is either the old file or the new one.
//
// A goroutine of its own writes the file, so that the callbacks for acknowledged records do not
// wait for the two syncs of each write. Of the numbers that are requested during a write, only the
// highest is written next.
type progressFile struct {
	name  string
	wake  chan struct{} // has one element if wanted or closed may have changed
	ended chan struct{} // closed when the goroutine has ended

	mu struct {
		sync.Mutex       // no other lock is taken while it is held
		wanted     int64 // the number that the file is to have
		closed     bool
		err        error // the first one; nothing is written after it
	}
}

// openProgressFile opens a file, or creates it. It returns the number of acknowledged records in
// the file, which is 0 for a new one.
func openProgressFile(name string) (*progressFile, int64, error) {
	var noted int64
	text, err := os.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, 0, fmt.Errorf("--progress-file: %w", err)
	default:
		noted, err = strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err != nil || noted < 0 {
			return nil, 0, fmt.Errorf("--progress-file %s holds no number of records", name)
		}
	}
	p := &progressFile{name: name, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	p.mu.wanted = noted
	// The file is written now. If that fails, the command ends before it has sent a record.
	if err := p.write(noted); err != nil {
		return nil, 0, fmt.Errorf("--progress-file: %w", err)
	}
	go p.run(noted)
	return p, noted, nil
}

// requestWrite requests that the goroutine write n, and does not wait for the write.
func (p *progressFile) requestWrite(n int64) {
	p.mu.Lock()
	p.mu.wanted = max(p.mu.wanted, n)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// close waits until the highest number is on disk, and ends the goroutine. It returns the first
// error of a write.
func (p *progressFile) close() error {
	p.mu.Lock()
	p.mu.closed = true
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	<-p.ended
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.err != nil {
		return fmt.Errorf("--progress-file: %w", p.mu.err)
	}
	return nil
}

// run is the goroutine that writes the file. The parameter written is the number in the file.
func (p *progressFile) run(written int64) {
	defer close(p.ended)
	for range p.wake {
		p.mu.Lock()
		wanted, closed := p.mu.wanted, p.mu.closed
		p.mu.Unlock()
		if wanted > written {
			if err := p.write(wanted); err != nil {
				p.mu.Lock()
				p.mu.err = err
				p.mu.Unlock()
				return
			}
			written = wanted
		}
		if closed {
			return
		}
	}
}

// write replaces the file by one with the number n.
func (p *progressFile) write(n int64) error {
	return replaceFile(p.name, fmt.Appendln(nil, n))
}
