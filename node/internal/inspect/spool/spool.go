// Package spool buffers a snapshot of a machine's evidence, such as logs after an accident, while a
// client downloads it. The snapshot is needed because logs keep growing and rotating during a slow
// transfer.
//
// A spool is kept in memory and overflows into an unlinked temporary file, so a power cut leaves
// nothing behind. If the file cannot be written, the spool is limited to memory.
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
	// memoryBytes is the in-memory part of a spool. It holds about 30 MiB of text after
	// compression.
	memoryBytes = 4 << 20
	// vitalBytes is reserved for the file names, the file list and the signature.
	vitalBytes = 1 << 20
)

// A spool is written by one goroutine. Afterwards any goroutine may read it.
type spool struct {
	dir          string
	head, tail   []byte   // the data before and after the file's part
	file         *os.File // nil until head is full
	fileBytes    int64    // bytes in the file
	maxFileBytes int64    // size limit of the file
	full         error    // why the file accepts no more data; vital frames then go to tail
}

// put appends a frame. It is the callback for evidence.NewWriter.
func (s *spool) put(frame []byte, vital bool) error {
	if s.file == nil && s.full == nil {
		if len(s.head)+len(frame) <= memoryBytes {
			s.head = append(s.head, frame...)
			return nil
		}
		s.full = s.open()
	}
	if s.full == nil && s.fileBytes+int64(len(frame)) > s.maxFileBytes {
		s.full = fmt.Errorf("the node has disk space for only %d MiB of compressed files", s.size()>>20)
	}
	if s.full == nil {
		if _, s.full = s.file.WriteAt(frame, s.fileBytes); s.full == nil {
			s.fileBytes += int64(len(frame))
			return nil
		}
	}
	if !vital || len(s.tail)+len(frame) > vitalBytes {
		return s.full
	}
	s.tail = append(s.tail, frame...)
	return nil
}

// open creates the spool's temporary file. The file may use at most half of the free disk space,
// because the robot's program needs space too.
func (s *spool) open() error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(s.dir, &disk); err != nil {
		return fmt.Errorf("check the free disk space in %s: %w", s.dir, err)
	}
	s.maxFileBytes = int64(min(uint64(disk.Bavail)*uint64(disk.Bsize)/2, evidence.MaxStreamBytes-memoryBytes-vitalBytes))
	f, err := os.CreateTemp(s.dir, ".spool.*") // durable.Sweep removes leftovers with this pattern
	if err != nil {
		return err
	}
	s.file = f
	return os.Remove(f.Name())
}

func (s *spool) size() int64 { return int64(len(s.head)+len(s.tail)) + s.fileBytes }

// read returns at most n bytes, starting at the given offset. At the end of the spool it returns no
// bytes.
func (s *spool) read(at, n int64) ([]byte, error) {
	head := int64(len(s.head))
	switch {
	case at < 0 || at > s.size():
		return nil, errors.New("the offset is outside the archive")
	case at < head:
		return s.head[at:min(head, at+n)], nil
	case at < head+s.fileBytes:
		data := make([]byte, min(n, head+s.fileBytes-at))
		_, err := io.ReadFull(io.NewSectionReader(s.file, at-head, n), data)
		return data, err
	}
	rest := s.tail[at-head-s.fileBytes:]
	return rest[:min(int64(len(rest)), n)], nil
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close() // the file is unlinked, so the error does not matter
	}
}
