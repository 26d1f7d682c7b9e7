package install

import (
	"context"
	"io"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// A Logging driver says where its payload's output is kept, so that people can read it from afar.
type Logging interface {
	// Logs are the places, the one that is written now first. Any goroutine may call it.
	Logs() []Log
}

// A Log is a place that keeps output. One of File, Unit and Container is set.
type Log struct {
	// File is appended to. When it is full its end is copied to File.1, and it begins anew.
	File string
	// Unit prints to systemd's journal.
	Unit string
	// Container prints to its engine.
	Container string
	// Program is journalctl, or the engine; Launcher starts it.
	Program  string
	Launcher Launcher
}

// Run calls the log's Program, and returns when that or ctx has ended.
func (l Log) Run(ctx context.Context, stdout, stderr io.Writer, args ...string) error {
	return command.Run(ctx, l.Launcher, command.Job{Argv: append([]string{l.Program}, args...), Quiet: true, Stdout: stdout, Stderr: stderr})
}

// Logs are the container that runs, if one does, and the file: that has the last words of containers too.
func (d *DirSlot) Logs() []Log {
	file := Log{File: d.cfg.Log}
	if p := d.payload(); p != nil && p.container != "" {
		if engine, err := d.containers.EnginePath(); err == nil {
			return []Log{{Container: p.container, Program: engine, Launcher: d.cfg.Launcher}, file}
		}
	}
	return []Log{file}
}

// Logs is the unit's journal.
func (d *Unit) Logs() []Log {
	return []Log{{Unit: d.cfg.Unit, Program: "journalctl", Launcher: d.cfg.Launcher}}
}
