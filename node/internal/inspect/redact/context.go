package redact

import "context"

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
