package sasl

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"

	"github.com/kraftgo/kraftgo/storage/base/background"
)

// keytabInterval is the shortest time between two reads of a keytab.
const keytabInterval = 3 * time.Second

// keytabFile has the broker's keys for Kerberos. When a client sends a ticket, keytabFile checks
// whether the file has changed, unless it has read the file less than keytabInterval ago.
type keytabFile struct {
	name    string
	service kerberosName // the broker, which must have a key in the file
	warn    func(error)
	worker  *background.Worker // gets the results of the reads; may be nil

	mu          sync.Mutex // guards the fields below, and is held while the file is read
	readAt      time.Time
	currentHash [sha256.Size]byte // a hash of the file that current was made from
	// reportedError is the error that the last read has returned, and "" if it has returned none.
	// The same error is not reported again.
	reportedError string
	// current has the keys in use. It is replaced and never modified, because callers of keys use
	// it without mu.
	current *keytab.Keytab
}

// openKeytab reads a keytab. It returns an error if the file has no key of the service.
func openKeytab(name string, service kerberosName, warn func(error)) (*keytabFile, error) {
	f := &keytabFile{name: name, service: service, warn: warn, readAt: time.Now()}
	return f, f.read()
}

// reportTo reports the reads to a board, which may be nil, until stop is called. The file is then
// also read without clients: otherwise a failure would neither show nor end until the next login.
func (f *keytabFile) reportTo(board *background.TaskStatuses) (stop func()) {
	if board == nil {
		return func() {}
	}
	ctx, stop := context.WithCancel(context.Background())
	f.worker = board.Start(ctx, background.Keytab, "")
	go func() {
		for {
			f.worker.Expect(keytabInterval)
			select {
			case <-ctx.Done():
				return
			case <-time.After(keytabInterval):
				f.keys()
			}
		}
	}()
	return stop
}

// keys returns the keys in the file. If the file cannot be used any more, it returns the keys that
// were read from it last.
func (f *keytabFile) keys() *keytab.Keytab {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) < keytabInterval {
		return f.current
	}
	f.readAt = time.Now()
	fault := ""
	err := f.read()
	f.worker.Report("", err)
	if err != nil {
		fault = err.Error()
	}
	if fault != "" && fault != f.reportedError {
		f.warn(fmt.Errorf("could not reload the keytab; the keys that were loaded before stay in use: %s", fault))
	}
	f.reportedError = fault
	return f.current
}

// read replaces current if the file has changed. The caller holds mu, or is openKeytab.
func (f *keytabFile) read() error {
	text, err := readFile(f.name)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(text)
	if f.current != nil && sum == f.currentHash {
		return nil
	}
	keys := keytab.New()
	if keys.Unmarshal(text) != nil { // the error is not returned, since it has the content of the file in it
		return errors.New(f.name + " is corrupt, or is not a keytab")
	}
	for _, entry := range keys.Entries {
		if entry.Principal.Realm == f.service.realm && slices.Equal(entry.Principal.Components, f.service.components) {
			f.current, f.currentHash = keys, sum
			return nil
		}
	}
	return fmt.Errorf("%s has no key of %s", f.name, f.service)
}
