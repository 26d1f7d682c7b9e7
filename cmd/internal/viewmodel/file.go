package viewmodel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// syncEvery is the interval between syncs. It bounds how much of a recording a power cut can lose.
const syncEvery = 2 * time.Second

var (
	// ErrInUse is returned if another process is recording to the file.
	ErrInUse = errors.New("is in use by another recording")
	// ErrOtherSwarm is returned on an attempt to append to the recording of a different swarm.
	ErrOtherSwarm = errors.New("is a recording of a different swarm")
)

// A File is a recording that is open for writing.
type File struct {
	// LastFrame is the last frame in the file when it was opened, or nil for a new file.
	LastFrame *Frame

	path     string
	file     *os.File
	lock     *flock.Flock
	recorder *Recorder
	synced   time.Time
}

// Create creates a recording, or opens an existing one for appending. It never overwrites another
// kind of file or discards data. If the recording is damaged before its end, Create returns
// ErrTruncated.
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

// rewrite replaces the old recording, which may be nil, with a new file that contains the same
// changes. This is needed because data cannot be appended to a truncated gzip stream.
func (f *File) rewrite(old *os.File) error {
	empty := old == nil
	if old != nil {
		info, err := old.Stat()
		if err != nil {
			return err
		} else if !info.Mode().IsRegular() {
			return fmt.Errorf("%w: not a regular file", ErrNotRecording)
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
		if f.file, err = os.OpenFile(next.Name(), os.O_WRONLY, 0); err != nil { // durable.Replace closes next
			return err
		}
		if f.recorder, err = NewRecorder(f.file); err != nil {
			return err
		}
		if !empty {
			err = Read(old, func(c *Change) error {
				f.LastFrame = c.Apply(f.LastFrame)
				return f.recorder.Add(c)
			})
		}
		if errors.Is(err, ErrTruncated) && onlyZerosFollow(old) {
			err = nil
		}
		return errors.Join(err, f.recorder.Flush())
	})
}

// onlyZerosFollow reports whether the rest of r is empty or all zeros, as after a power cut.
func onlyZerosFollow(r io.Reader) bool {
	for buffer := make([]byte, 32<<10); ; {
		n, err := r.Read(buffer)
		if slices.ContainsFunc(buffer[:n], func(b byte) bool { return b != 0 }) {
			return false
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
		return nil, ErrInUse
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

// Record records the changes from w until ctx ends, and then closes the file. After writing each
// change, it passes the change to the given callback.
func (f *File) Record(ctx context.Context, w *Watcher, also func(*Change) error) error {
	if f.LastFrame != nil {
		w.After = f.LastFrame.Time
	}
	err := w.Run(ctx, func(c *Change) error {
		if err := f.add(c); err != nil {
			return fmt.Errorf("%s %w", f.path, err)
		}
		return also(c)
	})
	if err != nil && !errors.Is(err, ErrOtherSwarm) { // skip Close and Sync, which would repeat the error
		return errors.Join(err, f.release())
	}
	return errors.Join(err, f.recorder.Close(), f.file.Sync(), f.release())
}

func (f *File) add(c *Change) error {
	if was := f.LastFrame; was != nil && c.Head != nil && was.Head.Swarm != "" && c.Head.Swarm != "" && c.Head.Swarm != was.Head.Swarm {
		return fmt.Errorf("%w (%s)", ErrOtherSwarm, was.Head.Swarm)
	}
	var err error
	if c.KeyFrame && f.LastFrame != nil {
		lost := MarkStale(f.LastFrame, f.LastFrame.Time.Add(time.Millisecond), "the recording was stopped")
		gap := Diff(f.LastFrame, lost)
		gap.Events = DeriveEvents(f.LastFrame, lost)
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
