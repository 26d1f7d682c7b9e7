package exact

import (
	"bytes"
	"errors"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePageBytes = 2 << 20

// moveToHugePages puts a copy of the program's code and constants, on huge pages, in their place. Nodes take
// turns every few microseconds, each in another corner of 25 MB: more small pages than a processor remembers.
// After an error the program is as it was.
func moveToHugePages() error {
	var maps [8 << 10]byte // of one size wherever the program's file lies: see Env
	fd, err := unix.Open("/proc/self/maps", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	n, err := unix.Read(fd, maps[:])
	if err := errors.Join(err, unix.Close(fd)); err != nil {
		return err
	}
	from, to := readOnlyImage(maps[:n])
	if from == to {
		return errors.New("the program's code is not the first thing in its memory")
	}
	image, size := unsafe.Add(nil, from), to-from
	room, err := unix.MmapPtr(-1, 0, nil, size+hugePageBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	// Huge pages move whole only between places that lie alike in them.
	start := unsafe.Add(room, (from-uintptr(room))%hugePageBytes)
	copied := unsafe.Slice((*byte)(start), size)
	if err = unix.Madvise(copied, unix.MADV_HUGEPAGE); err == nil {
		copy(copied, unsafe.Slice((*byte)(image), size))
		err = unix.Mprotect(copied, unix.PROT_READ|unix.PROT_EXEC)
	}
	if err != nil {
		return errors.Join(err, unix.MunmapPtr(room, size+hugePageBytes))
	}
	_, err = unix.MremapPtr(start, size, image, size, unix.MREMAP_FIXED|unix.MREMAP_MAYMOVE)
	return err
}

// readOnlyImage reads the first lines of a process's maps: code, and the constants if they follow without a gap.
func readOnlyImage(maps []byte) (from, to uintptr) {
	for i, mode := range []string{"r-xp ", "r--p "} {
		span, rest, _ := bytes.Cut(maps, []byte(" "))
		first, last, _ := bytes.Cut(span, []byte("-"))
		start, err := strconv.ParseUint(string(first), 16, 64)
		end, err2 := strconv.ParseUint(string(last), 16, 64)
		if err != nil || err2 != nil || !bytes.HasPrefix(rest, []byte(mode)) || i > 0 && uintptr(start) != to {
			break
		}
		if to = uintptr(end); i == 0 {
			from = uintptr(start)
		}
		_, maps, _ = bytes.Cut(rest, []byte("\n"))
	}
	return from, to
}
