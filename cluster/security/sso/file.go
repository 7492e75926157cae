package sso

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// File is the path of a file with an access token alone, as Kafka's clients read it. Beside it are
// PATH.login, with a [Login] as JSON, and PATH.lock. Only their owner can read them.
//
// Several processes may use a File. One at a time changes it, so no refresh token is used twice.
type File string

const (
	loginSuffix = ".login"
	lockSuffix  = ".lock"
	lockPause   = 20 * time.Millisecond
)

// Login is what a [File] keeps.
type Login struct {
	Profile string  `json:"profile"` // with which 'kraftgo login' repeats it
	Client  Options `json:"client"`
	Tokens  Tokens  `json:"tokens"` // zero after a logout
}

// Read returns the login. The error is [fs.ErrNotExist] if there is none.
func (f File) Read() (l Login, _ error) {
	text, err := os.ReadFile(string(f) + loginSuffix)
	if err == nil && json.Unmarshal(text, &l) != nil { // that error could quote a token
		return Login{}, fmt.Errorf("%s is corrupt; remove it, and run 'kraftgo login'", string(f)+loginSuffix)
	}
	return l, err
}

// Write replaces the login.
func (f File) Write(ctx context.Context, l Login) error {
	if err := os.MkdirAll(filepath.Dir(string(f)), 0o700); err != nil {
		return err
	}
	return f.withLock(ctx, func() error { return f.writeLocked(l) })
}

func (f File) writeLocked(l Login) error {
	text, err := json.Marshal(l)
	if err == nil {
		err = replaceFile(string(f)+loginSuffix, text)
	}
	if err != nil {
		return err
	}
	return replaceFile(string(f), []byte(l.Tokens.Access))
}

// AccessToken returns a token that is valid now, and renews the login if that is due. The parameter
// authorities is for [Options]. The error is [fs.ErrNotExist] if there is no login.
func (f File) AccessToken(ctx context.Context, authorities []byte) (string, error) {
	l, err := f.Read()
	if err != nil || time.Now().Before(l.Tokens.RenewAt) && time.Now().Before(l.Tokens.Expires) {
		return l.Tokens.Access, err
	}
	err = f.withProvider(ctx, authorities, func(p *Provider, stored Login) (err error) {
		if l = stored; l.Tokens.Access == "" {
			return ErrEnded
		}
		if l.Tokens, err = p.Renew(ctx, stored.Tokens); err != nil || l.Tokens == stored.Tokens {
			return err
		}
		return f.writeLocked(l)
	})
	if errors.Is(err, ErrEnded) {
		err = fmt.Errorf("%w; run 'kraftgo login %s'", err, escape.Argument(l.Profile))
	}
	return l.Tokens.Access, err
}

// LogOut removes the tokens, and then revokes them. It keeps the client for the next login. If the
// provider could not be told, the first result says why.
func (f File) LogOut(ctx context.Context, authorities []byte) (notRevoked, err error) {
	err = f.withProvider(ctx, authorities, func(p *Provider, l Login) error {
		if err := f.writeLocked(Login{Profile: l.Profile, Client: l.Client}); err != nil {
			return err
		}
		notRevoked = p.Revoke(ctx, l.Tokens)
		return nil
	})
	return notRevoked, err
}

// Remove deletes all files of the login, if there are any.
func (f File) Remove() error {
	for _, suffix := range []string{"", loginSuffix, lockSuffix} {
		if err := os.Remove(string(f) + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// withProvider calls do with the lock held, and with the login as it is then.
func (f File) withProvider(ctx context.Context, authorities []byte, do func(*Provider, Login) error) error {
	return f.withLock(ctx, func() error {
		l, err := f.Read()
		if err != nil {
			return err
		}
		l.Client.Authorities = authorities
		p, err := New(l.Client)
		if err != nil {
			return err
		}
		return do(p, l)
	})
}

// withLock calls do while no other caller has the lock. The system releases it if the process dies.
func (f File) withLock(ctx context.Context, do func() error) error {
	lock, err := os.OpenFile(string(f)+lockSuffix, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	for {
		if isLocked, err := tryLock(lock); err != nil {
			return fmt.Errorf("lock %s: %w", lock.Name(), err)
		} else if isLocked {
			return do()
		}
		if !backoff.Sleep(ctx, lockPause) {
			return fmt.Errorf("another command is renewing the login; try again: %w", ctx.Err())
		}
	}
}

// replaceFile writes a file atomically.
func replaceFile(name string, text []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), ".new-*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
