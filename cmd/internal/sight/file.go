package sight

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// syncEvery is how much of a recording a power cut may cost.
const syncEvery = 2 * time.Second

var (
	// ErrRecorded is returned for a file that somebody else records to.
	ErrRecorded = errors.New("is being recorded to")
	// ErrOtherSwarm is returned when a recording would go on with another swarm than it began with.
	ErrOtherSwarm = errors.New("is the recording of another swarm")
)

// A File is a recording that is being written.
type File struct {
	// Earlier is the last frame that it had when it was opened; nil if it is new.
	Earlier *Frame

	path     string
	file     *os.File
	lock     *flock.Flock
	recorder *Recorder
	synced   time.Time
}

// Create begins a recording, or goes on with one. It replaces nothing else, and loses nothing: of one that
// is damaged before its end it returns ErrCutOff.
func Create(path string) (*File, error) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	f := &File{path: path}
	old, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = f.rewrite(nil)
	} else if err == nil {
		err = errors.Join(f.rewrite(old), old.Close())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s %w", path, err), f.release())
	}
	return f, nil
}

// rewrite puts a new file in the place of old, which may be nil, with all that this has: gzip cannot go
// on where it was cut off.
func (f *File) rewrite(old *os.File) error {
	empty := old == nil
	if old != nil {
		info, err := old.Stat()
		if err != nil {
			return err
		} else if !info.Mode().IsRegular() {
			return fmt.Errorf("%w: it is no file", ErrNoRecording)
		}
		before, err := lock(f.path)
		if err != nil {
			return err
		}
		defer before.Close()
		empty = info.Size() == 0
	}
	return durable.Replace(f.path, 0o600, func(next *os.File) (err error) {
		if f.lock, err = lock(next.Name()); err != nil {
			return err
		}
		if f.file, err = os.OpenFile(next.Name(), os.O_WRONLY, 0); err != nil { // next is closed when it has its name
			return err
		}
		if f.recorder, err = NewRecorder(f.file); err != nil {
			return err
		}
		if !empty {
			err = Read(old, func(c *Change) error {
				f.Earlier = c.Apply(f.Earlier)
				return f.recorder.Add(c)
			})
		}
		if errors.Is(err, ErrCutOff) && nothingFollows(old) {
			err = nil
		}
		return errors.Join(err, f.recorder.Flush())
	})
}

// nothingFollows reports whether the rest of a file is zeros at most, as a power cut leaves them.
func nothingFollows(r io.Reader) bool {
	for buffer := make([]byte, 32<<10); ; {
		n, err := r.Read(buffer)
		for _, b := range buffer[:n] {
			if b != 0 {
				return false
			}
		}
		if err != nil {
			return err == io.EOF
		}
	}
}

func lock(path string) (*flock.Flock, error) {
	l := flock.New(path)
	if held, err := l.TryLock(); err != nil {
		return nil, err
	} else if !held {
		return nil, ErrRecorded
	}
	return l, nil
}

func (f *File) release() (err error) {
	if f.file != nil {
		err = f.file.Close()
	}
	if f.lock != nil {
		err = errors.Join(err, f.lock.Close())
	}
	return err
}

// Keep records what a watcher sees until ctx ends, and closes the file. Each change then goes to also.
func (f *File) Keep(ctx context.Context, w *Watcher, also func(*Change) error) error {
	if f.Earlier != nil {
		w.After = f.Earlier.Time
	}
	err := w.Run(ctx, func(c *Change) error {
		if err := f.add(c); err != nil {
			return fmt.Errorf("%s %w", f.path, err)
		}
		return also(c)
	})
	if err != nil && !errors.Is(err, ErrOtherSwarm) { // a full disk would be named three times
		return errors.Join(err, f.release())
	}
	return errors.Join(err, f.recorder.Close(), f.file.Sync(), f.release())
}

func (f *File) add(c *Change) error {
	if was := f.Earlier; was != nil && c.Head != nil && was.Head.Swarm != "" && c.Head.Swarm != "" && c.Head.Swarm != was.Head.Swarm {
		return fmt.Errorf("%w, %q", ErrOtherSwarm, was.Head.Swarm)
	}
	var err error
	if c.Whole && f.Earlier != nil {
		lost := Lose(f.Earlier, f.Earlier.Time.Add(time.Millisecond), "nothing was recorded")
		gap := Diff(f.Earlier, lost)
		gap.Events = Happened(f.Earlier, lost)
		err = f.recorder.Add(gap)
	}
	if err = errors.Join(err, f.recorder.Add(c)); err == nil && time.Since(f.synced) >= syncEvery {
		f.synced, err = time.Now(), errors.Join(f.recorder.Flush(), f.file.Sync())
	}
	if err != nil {
		return fmt.Errorf("cannot be written: %w", err)
	}
	return nil
}
