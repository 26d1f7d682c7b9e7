package install

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/internal/inspect/logruns"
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
	return command.Run(ctx, l.Launcher.impl, command.Job{Argv: append([]string{l.Program}, args...), Quiet: true, Stdout: stdout, Stderr: stderr})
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

const (
	// keptOnFull is how many bytes of the log are kept when the disk is full.
	keptOnFull = 64 << 10
	// minLogInterval is the minimum time between size checks of the log. It is short because a
	// program can write a gigabyte per second.
	minLogInterval = 50 * time.Millisecond
	// logPollInterval is the time between size checks without inotify. logFallbackInterval is the
	// maximum time between checks with it.
	logPollInterval     = time.Second
	logFallbackInterval = time.Minute
)

// trim records when the payload writes to its log, and rotates the log whenever it reaches its
// limit, until ctx is cancelled.
func (d *DirSlot) trim(ctx context.Context) {
	watch, err := newLogWatch()
	if err != nil {
		d.log.Debug("cannot watch the program's log for changes; polling instead", "err", err)
	} else {
		defer watch.close() //nolint:errcheck // nothing was written to it
	}
	for {
		told := watch != nil && watch.arm(d.cfg.Log) == nil // fails until the log exists
		before := d.logTimes.Record()
		if err := trimLog(d.cfg.Log, d.logBytes()); err != nil {
			d.log.Warn("cannot rotate the program's log", "err", err)
		}
		if err := cmp.Or(before, d.logTimes.Record()); err != nil {
			d.log.Warn("cannot record the times of the program's output", "err", err)
		}
		pause := logPollInterval
		if told {
			watch.wait(ctx, logFallbackInterval)
			pause = minLogInterval
		}
		if !async.Sleep(ctx, pause) {
			return
		}
	}
}

// openLog opens the payload's log for appending and returns the log's size. If the log cannot be
// opened, openLog opens /dev/null instead, because the payload must run even without a log.
func (d *DirSlot) openLog() (out *os.File, at int64, err error) {
	if err := trimLog(d.cfg.Log, d.logBytes()); err != nil {
		d.log.Warn("cannot rotate the program's log", "err", err)
	}
	out, err = os.OpenFile(d.cfg.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640) // write-only, because the payload inherits it
	if err != nil {
		d.log.Warn("cannot open the program's log; its output is lost until it restarts", "err", err)
		out, err = os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		return out, 0, err
	}
	if at, err = out.Seek(0, io.SeekEnd); err != nil {
		d.log.Warn("cannot determine the size of the program's log", "err", err)
	}
	if endsMidLine(d.cfg.Log, at) { // after a power cut; the next line must not be joined to it
		n, _ := out.WriteString("\n") // fails on a full disk, as the payload's own writes will
		at += int64(n)
	}
	return out, at, nil
}

// markLog records that the output of a release starts at the current end of the log.
func (d *DirSlot) markLog(release manifest.Digest) {
	log, at, err := d.openLog()
	if err == nil {
		err = errors.Join(logruns.Record(d.cfg.Log, release, at), log.Close())
	}
	if err != nil {
		d.log.Warn("cannot record where the release's output starts", "err", err)
	}
}

// endsMidLine reports whether the last byte of a log of the given size is not a newline.
func endsMidLine(path string, size int64) bool {
	if size == 0 {
		return false
	}
	in, err := os.Open(path)
	if err != nil {
		return false
	}
	defer in.Close()
	var last [1]byte
	_, err = in.ReadAt(last[:], size-1)
	return err == nil && last[0] != '\n'
}

// appendToLog appends text to the payload's log. It is used for output that the payload does not
// write to the log directly, such as a container's.
func (d *DirSlot) appendToLog(text string) error {
	log, _, err := d.openLog()
	if err != nil {
		return err
	}
	_, err = log.WriteString(text)
	return errors.Join(err, log.Close())
}

// trimLog rotates a log that another process appends to. If the log has reached max bytes, trimLog
// copies the contents to a file with the suffix ".1" and truncates the log. Lines written between
// these steps are lost. If the disk is full, only the last keptOnFull bytes are kept.
func trimLog(path string, max int64) error {
	in, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil || st.Size() < max {
		return err
	}
	err = keepEnd(in, path+".1", max)
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		if err != nil {
			return err
		}
		return in.Truncate(0)
	}
	last := make([]byte, min(keptOnFull, max))
	n, err := in.ReadAt(last, st.Size()-int64(len(last)))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := in.Truncate(0); err != nil {
		return err
	}
	return os.WriteFile(path+".1", last[:n], 0o640)
}

// keepEnd copies the last max bytes of the open file to the file at path.
func keepEnd(in *os.File, path string, max int64) error {
	old, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	_, err = in.Seek(-max, io.SeekEnd)
	if err == nil {
		_, err = io.CopyN(old, in, max)
	}
	if err = errors.Join(err, old.Close()); err != nil {
		return errors.Join(err, os.Truncate(path, 0))
	}
	return nil
}
