package consensus

import (
	"context"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// bridge adapts Raft's hclog output to slog. Everything is logged at debug level or below, because
// Raft logs several errors per second while a voter is offline. This package logs the events that
// users need to see.
type bridge struct {
	hclog.Logger // a null logger, for the methods that Raft does not call
	log          *slog.Logger
}

func newBridge(l *slog.Logger) hclog.Logger { return &bridge{hclog.NewNullLogger(), l} }

func (b *bridge) Debug(msg string, args ...any) {
	b.log.Log(context.Background(), slog.LevelDebug-4, "raft: "+msg, args...) // hclog passes no context
}

func (b *bridge) Info(msg string, args ...any)  { b.log.Debug("raft: "+msg, args...) }
func (b *bridge) Warn(msg string, args ...any)  { b.Info(msg, args...) }
func (b *bridge) Error(msg string, args ...any) { b.Info(msg, args...) }

func (b *bridge) With(args ...any) hclog.Logger { return newBridge(b.log.With(args...)) }
