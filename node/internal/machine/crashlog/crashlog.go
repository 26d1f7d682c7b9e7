// Package crashlog records the crashes of the node's process in its state directory. Nothing depends on a
// journal, which may be in memory.
package crashlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

const (
	// outputFile has the machine's boot ID in its first line while the node runs. The Go runtime appends the
	// stack trace of a crash. A clean exit empties the file.
	outputFile = "crash-output"
	timesFile  = "crashes"
	// TraceFile holds the stack trace of the last crash.
	TraceFile = "crash-trace"

	// Window is how long a crash is reported.
	Window = 24 * time.Hour
	// maxCrashes bounds the stored times, and so the reported count. The oldest are dropped.
	maxCrashes = 999
	// maxTraceBytes bounds TraceFile. The goroutine that has crashed comes first, so the end is cut.
	maxTraceBytes = 1 << 20
)

// killed stands for the trace of a process that could not write one.
const killed = "The process ended without a stack trace. It was killed, for example because the machine ran out of memory.\n"

// A Recorder captures a crash of this process. The zero value is not started.
type Recorder struct{ output *os.File }

// Start records how the previous process in dir has ended, and captures a crash of this one. It does nothing if
// r has started, if dir does not exist, or if another process uses it. If a service manager runs the node, any
// end without Stop in the same boot counts as a crash. Otherwise only one with a stack trace does.
func (r *Recorder) Start(dir statedir.Dir, managed bool) error {
	if r.output != nil {
		return nil
	}
	f, err := os.OpenFile(dir.Path(outputFile), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return f.Close()
	}
	r.output = f
	if err := errors.Join(collect(dir, f, managed), f.Truncate(0)); err != nil {
		return errors.Join(err, debug.SetCrashOutput(f, debug.CrashOptions{}))
	}
	_, err = fmt.Fprintln(f, statedir.BootID())
	return errors.Join(err, debug.SetCrashOutput(f, debug.CrashOptions{}))
}

// Stop records that this process ends on purpose.
func (r *Recorder) Stop() error {
	f := r.output
	if f == nil {
		return nil
	}
	r.output = nil
	return errors.Join(debug.SetCrashOutput(nil, debug.CrashOptions{}), f.Truncate(0), f.Close())
}

// collect stores the crash that the previous process has left in output, if there is one.
func collect(dir statedir.Dir, output *os.File, managed bool) error {
	data, err := io.ReadAll(io.LimitReader(output, maxTraceBytes))
	if err != nil {
		return err
	}
	boot, trace, started := bytes.Cut(data, []byte("\n"))
	at := time.Now()
	switch info, err := output.Stat(); {
	case err != nil:
		return err
	case len(bytes.Trim(trace, "\x00")) > 0: // a power cut may leave zeros
		at = info.ModTime()
	case started && managed && string(boot) == statedir.BootID():
		trace = []byte(killed)
	default:
		return nil
	}
	times := append(Load(dir), at.UTC().Truncate(time.Second))
	trace = fmt.Appendf(nil, "The node crashed at %s.\n\n%s", at.UTC().Format(time.RFC3339), trace)
	return errors.Join(durable.WriteFile(dir.Path(TraceFile), trace, 0o600), statedir.Save(dir.Path(timesFile), times[max(0, len(times)-maxCrashes):]))
}

// Crashes lists the times of crashes, oldest first.
type Crashes []time.Time

// Load returns the recorded crashes. A damaged file counts as empty, and the next crash replaces it.
func Load(dir statedir.Dir) Crashes {
	times, _, err := statedir.Load[Crashes](dir.Path(timesFile))
	if err != nil {
		return nil
	}
	return times
}

// Recent counts the crashes within Window of now. A robot's clock may have jumped in either direction.
func (c Crashes) Recent(now time.Time) int {
	return lists.Count(c, func(at time.Time) bool { return now.Sub(at).Abs() < Window })
}
