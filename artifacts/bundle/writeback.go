package bundle

import "os"

const (
	// sendBytes is how much is written before the disk is asked to take it.
	sendBytes = 4 << 20
	// syncBytes is how much is written before the disk is asked to keep it: its own cache may hold
	// a second's work.
	syncBytes = 64 << 20
)

// A writeback brings a file to the disk while it is written, and beside whoever writes: they set the pace
// for what cannot be compressed. The file is synced at its end, and would keep everybody waiting then.
type writeback struct {
	send func(off, n int64) // does not wait for the disk
	sync func() error

	sent, synced int64      // bytes that these were called for
	working      chan error // of the calls that were started last; nil when that was heard
}

func newWriteback(f *os.File) writeback {
	return writeback{send: func(off, n int64) { startWriteback(f, off, n) }, sync: f.Sync}
}

// grown is told how long the file is now. An error is that of a sync, which no later one repeats.
func (w *writeback) grown(bytes int64) error {
	if bytes-w.sent < sendBytes || w.working != nil && len(w.working) == 0 {
		return nil
	}
	if err := w.wait(); err != nil {
		return err
	}
	from, sync, done := w.sent, bytes-w.synced >= syncBytes, make(chan error, 1)
	if w.sent, w.working = bytes, done; sync {
		w.synced = bytes
	}
	go func() {
		var err error
		if w.send(from, bytes-from); sync {
			err = w.sync()
		}
		done <- err
	}()
	return nil
}

// wait returns when nothing works on the file, with the error of the last sync.
func (w *writeback) wait() (err error) {
	if w.working != nil {
		err, w.working = <-w.working, nil
	}
	return err
}
