package install

import (
	"context"
	"io"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// A Logging driver reports where its payload's output is stored, so that it can be read remotely.
type Logging interface {
	// Logs returns the locations, starting with the one being written. It is safe for concurrent
	// use.
	Logs() []Log
}

// A Log is a location of output. Exactly one of File, Unit and Container is set.
type Log struct {
	// File is a log file. When it is full, its end is copied to File.1 and it is truncated.
	File string
	// Unit is a systemd unit whose output is in the journal.
	Unit string
	// Container is a container whose output the engine stores.
	Container string
	// Program is journalctl or the engine. Launcher starts it.
	Program  string
	Launcher Launcher
}

// Run runs the log's Program until it exits or ctx is cancelled.
func (l Log) Run(ctx context.Context, stdout, stderr io.Writer, args ...string) error {
	return command.Run(ctx, l.Launcher, command.Job{Argv: append([]string{l.Program}, args...), Quiet: true, Stdout: stdout, Stderr: stderr})
}

// Logs returns the sources of the payload's output: the running container, if any, and the log
// file. The file also has the last output of removed containers.
func (d *DirSlot) Logs() []Log {
	file := Log{File: d.cfg.Log}
	if p := d.payload(); p != nil && p.container != "" {
		if engine, err := d.containers.EnginePath(); err == nil {
			return []Log{{Container: p.container, Program: engine, Launcher: d.cfg.Launcher}, file}
		}
	}
	return []Log{file}
}

// Logs returns the unit's journal.
func (d *Unit) Logs() []Log {
	return []Log{{Unit: d.cfg.Unit, Program: "journalctl", Launcher: d.cfg.Launcher}}
}
