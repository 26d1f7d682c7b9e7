package bundle

import "os"

const (
	// sendBytes is how much is written before the disk is asked to take it.
	sendBytes = 4 << 20
	// syncBytes is how much is written before the disk is asked to keep it: its own cache may hold
	// a second's work.
	syncBytes = 64 << 20
)

// A writeback brings a file to the disk while it is written. The file is synced at its end, and
// would keep everybody waiting then.
type writeback struct {
	send func(off, n int64) // returns at once
	sync func() error

	sent, synced int64      // bytes that these were called for
	syncing      chan error // of the sync that was started last; nil when that was heard
}

func newWriteback(f *os.File) writeback {
	return writeback{send: func(off, n int64) { startWriteback(f, off, n) }, sync: f.Sync}
}

// grown is told how long the file is now. An error is that of a sync, which no later one repeats.
func (w *writeback) grown(bytes int64) error {
	if bytes-w.sent < sendBytes {
		return nil
	}
	w.send(w.sent, bytes-w.sent)
	w.sent = bytes
	if bytes-w.synced < syncBytes || w.syncing != nil && len(w.syncing) == 0 {
		return nil
	}
	if err := w.wait(); err != nil {
		return err
	}
	done := make(chan error, 1)
	w.synced, w.syncing = bytes, done
	go func() { done <- w.sync() }()
	return nil
}

// wait returns when no sync runs, with the error of the last one.
func (w *writeback) wait() (err error) {
	if w.syncing != nil {
		err, w.syncing = <-w.syncing, nil
	}
	return err
}
