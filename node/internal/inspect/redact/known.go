package redact

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// maxKnownBytes bounds the values in a Known. Those that were added least recently are dropped.
const maxKnownBytes = 4 << 20

// Known holds the secrets that a process has seen. The zero value is ready to use, and a nil Known
// replaces nothing. It is safe for concurrent use.
type Known struct {
	mu     sync.Mutex // guards values
	values []string   // newest first

	redactor atomic.Pointer[Redactor]
}

// Add remembers values. Adding a value again keeps it from being dropped.
func (k *Known) Add(values ...string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var kept []string
	seen, total := map[string]bool{}, 0
	for _, v := range slices.Concat(values, k.values) {
		if seen[v] {
			continue
		}
		if total += len(v); total > maxKnownBytes {
			break
		}
		kept, seen[v] = append(kept, v), true
	}
	k.values = kept
	k.redactor.Store(New(kept...))
}

// Redactor returns the Redactor for the secrets that are known now.
func (k *Known) Redactor() *Redactor {
	if k == nil {
		return nil
	}
	return k.redactor.Load()
}

// String returns text without the known secrets.
func (k *Known) String(text string) string { return k.Redactor().String(text) }

// Error returns an error that wraps err, and whose text lacks the known secrets. It returns err itself
// if that is nil or contains no secret.
func (k *Known) Error(err error) error {
	if err == nil {
		return nil
	}
	if text := k.String(err.Error()); text != err.Error() {
		return &redactedError{text, err}
	}
	return err
}

type redactedError struct {
	text  string
	cause error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.cause }

type contextKey struct{}

// NewContext returns a context that carries r to the code that captures and truncates a command's
// output.
func NewContext(ctx context.Context, r *Redactor) context.Context {
	if r == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, r)
}

// FromContext returns the Redactor of a context, or nil if it has none.
func FromContext(ctx context.Context) *Redactor {
	r, _ := ctx.Value(contextKey{}).(*Redactor)
	return r
}
