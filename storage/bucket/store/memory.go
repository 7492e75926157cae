package store

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Memory is a store in memory, for tests. The zero value is an empty one.
type Memory struct {
	// IsWriteOnce makes the store refuse to replace or delete objects.
	IsWriteOnce atomic.Bool

	mu      sync.Mutex
	objects map[string][]byte
}

func (m *Memory) checkMutableLocked(name string) error {
	if _, exists := m.objects[name]; exists && m.IsWriteOnce.Load() {
		return fmt.Errorf("%s: %w", name, ErrImmutable)
	}
	return nil
}

// Clone returns a store that has the objects that m has now.
func (m *Memory) Clone() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Memory{objects: maps.Clone(m.objects)}
}

// Put implements [Store].
func (m *Memory) Put(_ context.Context, name string, content []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkMutableLocked(name); err != nil {
		return err
	}
	if m.objects == nil {
		m.objects = map[string][]byte{}
	}
	m.objects[name] = slices.Clone(content)
	return nil
}

// Get implements [Store].
func (m *Memory) Get(_ context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	content, ok := m.objects[name]
	if !ok {
		return nil, fmt.Errorf("%s: %w", name, ErrNotFound)
	}
	return append(buffer, content[:min(limit, len(content))]...), nil
}

// List implements [Store].
func (m *Memory) List(_ context.Context, folder, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		m.mu.Lock()
		names := slices.Sorted(maps.Keys(m.objects))
		m.mu.Unlock()
		for _, name := range names {
			if strings.HasPrefix(name, folder) && name > after && !yield(name, nil) {
				return
			}
		}
	}
}

// Delete implements [Store].
func (m *Memory) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.checkMutableLocked(name); err != nil {
		return err
	}
	delete(m.objects, name)
	return nil
}
