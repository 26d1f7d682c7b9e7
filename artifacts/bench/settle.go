package main

import (
	"fmt"
	"os"
	"syscall"
)

const (
	// backedBytes is how much free memory settle provides. It exceeds what a round writes to files.
	backedBytes = 1536 << 20
	// stripeBytes is below 2 MiB, the block size from which Linux reports free memory to a
	// hypervisor.
	stripeBytes = 1 << 20
)

// settle puts the machine into the same state before every measurement, whichever system ran
// before.
//
// First, it syncs the disk, so that this measurement does not wait for the dirty pages of the
// previous measurement.
//
// Second, it prepares free memory that stays backed by the host of the virtual machine. A virtual
// machine may return free memory to its host. The next process to touch that memory then takes ten
// times as long to write a file, and the delay counts as its CPU time. To avoid this, settle
// allocates a large region, divides it into stripes, and frees every second stripe. The freed
// stripes are too small to be returned to the host, and are the first memory to be reused.
func (b *bench) settle() (err error) {
	syscall.Sync()
	if b.stripes == nil {
		b.stripes, err = syscall.Mmap(-1, 0, 2*backedBytes/b.scale&^(2*stripeBytes-1), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
		if err != nil {
			return fmt.Errorf("map memory: %w", err)
		}
	}
	for at := 0; at < len(b.stripes); at += os.Getpagesize() {
		b.stripes[at] = 1
	}
	for at := 0; at < len(b.stripes); at += 2 * stripeBytes {
		if err := syscall.Madvise(b.stripes[at:at+stripeBytes], syscall.MADV_DONTNEED); err != nil {
			return fmt.Errorf("free memory: %w", err)
		}
	}
	return nil
}
