package bundle

import "os"

const (
	// sendBytes is the amount of data after which writeback to the disk is started.
	sendBytes = 4 << 20
	// syncBytes is the amount of data after which the file is synced. The disk's own cache can hold
	// about a second of writes.
	syncBytes = 64 << 20
)

// A writeback flushes a file to disk in the background while the file is being written. For
// incompressible data the disk is the bottleneck, and the final sync would otherwise take long.
type writeback struct {
	send func(off, n int64) // does not wait for the disk
	sync func() error

	sent, synced int64      // file sizes at the last calls of send and sync
	pending      chan error // result of the background calls; nil once it has been received
}

func newWriteback(f *os.File) writeback {
	return writeback{send: func(off, n int64) { startWriteback(f, off, n) }, sync: f.Sync}
}

// notifySize informs w of the file's current size. If enough new data has been written, it starts
// writeback in the background. If an earlier background sync failed, notifySize returns that error,
// because later syncs would not report it again.
func (w *writeback) notifySize(bytes int64) error {
	if bytes-w.sent < sendBytes || w.pending != nil && len(w.pending) == 0 {
		return nil
	}
	if err := w.wait(); err != nil {
		return err
	}
	from, sync, done := w.sent, bytes-w.synced >= syncBytes, make(chan error, 1)
	if w.sent, w.pending = bytes, done; sync {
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

// wait blocks until the background calls have finished, and returns the error of the last sync.
func (w *writeback) wait() (err error) {
	if w.pending != nil {
		err, w.pending = <-w.pending, nil
	}
	return err
}
