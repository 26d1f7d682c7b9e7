// Package spool holds still what a machine gives up after an accident, while it is fetched: logs go on
// growing and rotating, and a bad link takes its time.
//
// A spool is in memory, and what does not fit there in a file without a name, of which a power cut leaves
// nothing. On a disk that takes none, memory is all there is.
package spool

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// memoryBytes of a spool are in memory: some 30 MiB of text.
	memoryBytes = 4 << 20
	// vitalBytes are kept free for names, list and signature.
	vitalBytes = 1 << 20
)

// A spool is written by one goroutine, and then read by any.
type spool struct {
	dir        string
	head, tail []byte   // before and after the file
	file       *os.File // nil while head has room
	filed      int64    // bytes in it
	room       int64    // that it may have
	full       error    // why it takes no more; then vital frames go to tail
}

// put is for evidence.NewWriter.
func (s *spool) put(frame []byte, vital bool) error {
	if s.file == nil && s.full == nil {
		if len(s.head)+len(frame) <= memoryBytes {
			s.head = append(s.head, frame...)
			return nil
		}
		s.full = s.open()
	}
	if s.full == nil && s.filed+int64(len(frame)) > s.room {
		s.full = fmt.Errorf("the machine has room for %d MiB of packed files, and no more", s.size()>>20)
	}
	if s.full == nil {
		if _, s.full = s.file.WriteAt(frame, s.filed); s.full == nil {
			s.filed += int64(len(frame))
			return nil
		}
	}
	if !vital || len(s.tail)+len(frame) > vitalBytes {
		return s.full
	}
	s.tail = append(s.tail, frame...)
	return nil
}

// open makes the file, which takes half of the free space at most: the robot's program needs some too.
func (s *spool) open() error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(s.dir, &disk); err != nil {
		return fmt.Errorf("look at the disk of %s: %w", s.dir, err)
	}
	s.room = int64(min(uint64(disk.Bavail)*uint64(disk.Bsize)/2, evidence.MaxStreamBytes-memoryBytes-vitalBytes))
	f, err := os.CreateTemp(s.dir, ".spool.*") // a name that durable.Sweep knows
	if err != nil {
		return err
	}
	s.file = f
	return os.Remove(f.Name())
}

func (s *spool) size() int64 { return int64(len(s.head)+len(s.tail)) + s.filed }

// read returns at most n bytes from an offset on; none at the end.
func (s *spool) read(at, n int64) ([]byte, error) {
	head := int64(len(s.head))
	switch {
	case at < 0 || at > s.size():
		return nil, errors.New("the offset is beyond the end")
	case at < head:
		return s.head[at:min(head, at+n)], nil
	case at < head+s.filed:
		data := make([]byte, min(n, head+s.filed-at))
		_, err := io.ReadFull(io.NewSectionReader(s.file, at-head, n), data)
		return data, err
	}
	rest := s.tail[at-head-s.filed:]
	return rest[:min(int64(len(rest)), n)], nil
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close() // it has no name: nothing is lost
	}
}
