package tlskeys

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// checkInterval is how often a [ListenerKeys] looks for changed files.
const checkInterval = 3 * time.Second

// ListenerKeys has the TLS configuration of one listener, and keeps it up to date with its files.
// Its methods can be called from any goroutine.
type ListenerKeys struct {
	settings Settings
	log      *slog.Logger
	now      func() time.Time // [time.Now], except in tests
	current  atomic.Pointer[serverState]
	refusal  atomic.Pointer[string] // why the present files are not used; nil: they are

	mu      sync.Mutex // guards the fields below, and is held while files are read
	used    filesSum   // the hash of the files that current was made from
	seen    filesSum   // the hash of the files at the last check
	refused filesSum   // the hash of the last files that could not be used, whose error was logged
}

// serverState is what a [ListenerKeys] has made from its settings and files. It is immutable.
type serverState struct {
	config        *tls.Config
	rules         PrincipalRules
	firstToExpire *x509.Certificate // of those that the listener shows
}

// filesSum is a hash of the files that settings name.
type filesSum [sha256.Size]byte

// NewListenerKeys reads the keys of a listener. If the configuration can be used but needs
// attention, a warning is logged. The settings must not change afterwards.
func NewListenerKeys(settings Settings, log *slog.Logger) (*ListenerKeys, error) {
	s := &ListenerKeys{settings: settings, log: log, now: time.Now}
	files, sum := readFiles(settings)
	if err := s.use(files); err != nil {
		return nil, err
	}
	s.used, s.seen = sum, sum
	return s, nil
}

// Config returns the configuration for the next connection. The caller must not change it.
func (s *ListenerKeys) Config() *tls.Config { return s.current.Load().config }

// Principal returns the name of the principal that a client's certificate stands for, by the rules
// of ssl.principal.mapping.rules.
func (s *ListenerKeys) Principal(c *x509.Certificate) (string, error) {
	return s.current.Load().rules.Principal(c)
}

// Watch checks the files every few seconds, and uses them when they have changed. It returns when
// ctx ends. worker gets the results, and may be nil.
func (s *ListenerKeys) Watch(ctx context.Context, worker *background.Worker) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for {
		worker.Expect(checkInterval)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.useChangedFiles()
		}
		var err error
		if refusal := s.refusal.Load(); refusal != nil {
			err = errors.New(*refusal)
		}
		worker.Report("", err)
	}
}

// useChangedFiles reads the files, and uses them if their content has changed. It does not compare
// a file's size and time: those of a Kubernetes secret can stay the same when its content changes.
//
// A file that is written in place may be read when it is half-written. Half of a trust store in PEM
// can be valid, and then has too few certificates. So a change is used only once two checks in a
// row have read the same content.
func (s *ListenerKeys) useChangedFiles() {
	s.mu.Lock()
	defer s.mu.Unlock()
	files, sum := readFiles(s.settings)
	before := s.seen
	s.seen = sum
	if sum == s.used {
		s.refused = filesSum{}
		s.refusal.Store(nil)
		return
	}
	if sum == before {
		_ = s.tryFiles(files, sum) // it logs the error
	}
}

// Renew reads the files, and uses them at once if their content has changed. After an error, the former
// keys stay in use.
func (s *ListenerKeys) Renew() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	files, sum := readFiles(s.settings)
	if s.seen = sum; sum == s.used {
		return nil
	}
	return s.tryFiles(files, sum)
}

// Has reports whether a setting, named without the prefix of a listener, has a value.
func (s *ListenerKeys) Has(name, value string) bool {
	return config.Lookup(config.Broker, name) != nil && subtle.ConstantTimeCompare([]byte(s.settings.value(name)), []byte(value)) == 1
}

// tryFiles uses changed files if they are valid. The caller must hold s.mu.
func (s *ListenerKeys) tryFiles(files map[string]storeFile, sum filesSum) error {
	// Files that could not be used are tried again at each check, although they have not changed. A
	// certificate that was not valid yet may have become valid.
	if err := s.use(files); err != nil {
		if sum != s.refused {
			s.log.Warn("could not use changed TLS keys; the former ones stay in use", "error", err)
		}
		s.refused = sum
		s.refusal.Store(new(err.Error()))
		return err
	}
	s.used = sum
	s.refusal.Store(nil)
	s.log.Info("changed TLS keys are in use for new connections")
	return nil
}

// use makes a configuration from files, and puts it in force for new connections. After an error,
// the former configuration stays in force.
func (s *ListenerKeys) use(files map[string]storeFile) error {
	b := &configBuilder{settings: s.settings, now: s.now(), read: func(name string) storeFile { return files[name] }}
	config, err := b.serverConfig()
	if err != nil {
		return err
	}
	rules, err := ParsePrincipalRules(s.settings.value("ssl.principal.mapping.rules"))
	if err != nil {
		return err
	}
	for _, note := range b.notes {
		s.log.Warn("TLS settings need attention", "note", note)
	}
	s.current.Store(&serverState{config, rules, firstToExpire(config.Certificates)})
	return nil
}

// readFiles reads the files that settings name. It returns them by name, and a hash of their
// contents and errors. Only regular files are read: each check reads the files again, and a pipe
// can be read only once.
func readFiles(settings Settings) (map[string]storeFile, filesSum) {
	files := map[string]storeFile{}
	h := sha256.New()
	for _, setting := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
		name := settings[setting]
		if name == "" {
			continue
		}
		if setting == "ssl.keystore.location" && isDirectory(name) {
			files[name] = readKeyDirectory(name)
		} else {
			files[name] = readRegularFile(name)
		}
		sum := sha256.Sum256(files[name].data)
		fmt.Fprintf(h, "%s %x %v\n", setting, sum, files[name].err)
	}
	return files, filesSum(h.Sum(nil))
}

// readRegularFile is readFile with an error for a pipe, a device or a directory.
func readRegularFile(name string) storeFile {
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return storeFile{err: fmt.Errorf("%s is not a regular file", name)}
	}
	return readFile(name)
}
