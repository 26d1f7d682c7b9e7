package redact

import (
	"context"
	"log/slog"
)

// Handler returns a handler that removes the known secrets from each record's message and from its
// attributes that hold text, and passes the record to next.
func (k *Known) Handler(next slog.Handler) slog.Handler { return handler{next, k} }

type handler struct {
	slog.Handler
	known *Known
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.known}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.known}
}

func (h handler) Handle(ctx context.Context, in slog.Record) error {
	r := h.known.Redactor()
	if r == nil {
		return h.Handler.Handle(ctx, in)
	}
	out := slog.NewRecord(in.Time, in.Level, r.String(in.Message), in.PC)
	in.Attrs(func(a slog.Attr) bool {
		if v := a.Value.Resolve(); v.Kind() == slog.KindString || v.Kind() == slog.KindAny || v.Kind() == slog.KindGroup {
			if text := r.String(v.String()); text != v.String() {
				a.Value = slog.StringValue(text)
			}
		}
		out.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, out)
}
