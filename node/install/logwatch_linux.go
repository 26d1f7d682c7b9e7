package install

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A logWatch detects writes to a file with inotify.
type logWatch struct{ events *os.File }

func newLogWatch() (*logWatch, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, err
	}
	return &logWatch{os.NewFile(uintptr(fd), "inotify")}, nil
}

// arm starts watching the file at path. The next call of logWatch.wait returns as soon as the file
// has been written to, even if the write happened between the two calls.
func (w *logWatch) arm(path string) error {
	conn, err := w.events.SyscallConn()
	if err != nil {
		return err
	}
	var asked error
	err = conn.Control(func(fd uintptr) {
		_, asked = unix.InotifyAddWatch(int(fd), path, unix.IN_MODIFY|unix.IN_ONESHOT)
	})
	if err != nil {
		return err
	}
	return asked
}

// wait returns after a write to the file, after atMost, or when ctx is cancelled.
func (w *logWatch) wait(ctx context.Context, atMost time.Duration) {
	if w.events.SetReadDeadline(time.Now().Add(atMost)) != nil {
		return
	}
	stop := context.AfterFunc(ctx, func() { _ = w.events.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	var event [unix.SizeofInotifyEvent * 8]byte
	_, _ = w.events.Read(event[:]) // the caller checks the file whatever the result
}

func (w *logWatch) close() error { return w.events.Close() }
