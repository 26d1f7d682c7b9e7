package install

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

const (
	// keptOnFull is how much of a log that has filled the disk is kept, in bytes.
	keptOnFull = 64 << 10
	// betweenLooks is the least time from one look at a running payload's log to the next: a
	// program can write a gigabyte in a second.
	minLogInterval = 50 * time.Millisecond
	// lookAtLog is how often one looks where the system does not tell who writes; lookAnyway is
	// how often where it does.
	logPollInterval     = time.Second
	logFallbackInterval = time.Minute
)

// trim keeps the payload's log within bounds while it is written.
func (d *DirSlot) trim(ctx context.Context) error {
	watch, err := newLogWatch()
	if err != nil {
		d.log.Debug("the system does not tell when the payload's log grows", "err", err)
	} else {
		defer watch.close() //nolint:errcheck // nothing was written to it
	}
	for {
		told := watch != nil && watch.arm(d.cfg.Log) == nil // not before there is a log
		if err := trimLog(d.cfg.Log, d.logBytes()); err != nil {
			d.log.Warn("payload log not trimmed", "err", err)
		}
		pause := logPollInterval
		if told {
			watch.wait(ctx, logFallbackInterval)
			pause = minLogInterval
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}

// openLog opens the file for the payload's output, and says how long it is. A payload runs
// whatever becomes of its log: what it says is lost if there is no file to put it in.
func (d *DirSlot) openLog() (out *os.File, at int64, err error) {
	if err := trimLog(d.cfg.Log, d.logBytes()); err != nil {
		d.log.Warn("payload log not trimmed", "err", err)
	}
	out, err = os.OpenFile(d.cfg.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	if err != nil {
		d.log.Warn("payload log not opened; what the payload says is lost until it is started again", "err", err)
		out, err = os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		return out, 0, err
	}
	if at, err = out.Seek(0, io.SeekEnd); err != nil {
		d.log.Warn("length of the payload log not known", "err", err)
	}
	return out, at, nil
}

// appendToLog adds output that the payload has not written to its log itself.
func (d *DirSlot) appendToLog(text string) error {
	log, _, err := d.openLog()
	if err != nil {
		return err
	}
	_, err = log.WriteString(text)
	return errors.Join(err, log.Close())
}

// trimLog bounds a log that another process appends to: at max bytes what is there
// goes to path.1 and the file begins anew. Lines written in between are lost. On a full disk,
// which the log may have filled, only the last lines are kept.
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

// keepEnd writes the last max bytes of in to path.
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
