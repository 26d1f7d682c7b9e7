package netsim

import (
	"context"
	"log/slog"
)

// nodeLog returns the logger of a machine's node. It also shows the checker the node's view at each warning.
//
// The observer polls once a second, but a node can adopt a genesis and discard it a millisecond later. It warns
// before it does so. A goroutine that followed all views would draw random values, and so change the runs.
func (w *World) nodeLog(m *machine) *slog.Logger {
	observe := onWarning(func() { m.checked.NoteGenesis() })
	return slog.New(slog.NewMultiHandler(w.log.Handler(), observe)).With("me", m.name)
}

// onWarning is a slog.Handler that calls itself for each warning or error, on the goroutine that logs it.
type onWarning func()

func (f onWarning) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (f onWarning) WithAttrs([]slog.Attr) slog.Handler               { return f }
func (f onWarning) WithGroup(string) slog.Handler                    { return f }

func (f onWarning) Handle(context.Context, slog.Record) error {
	f()
	return nil
}
