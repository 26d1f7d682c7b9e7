package main

import (
	"fmt"
	"os"
	"syscall"
)

const (
	// backedBytes is how much free memory settle provides: more than a round writes to files.
	backedBytes = 1536 << 20
	// stripeBytes is less than the 2 MiB from which Linux tells a hypervisor of free memory.
	stripeBytes = 1 << 20
)

// settle brings the machine into the state in which every round begins, whoever had the one before.
//
// The disk gets what that round left in memory, which would be this one's to wait for. And there is
// free memory that exists: a virtual machine may hand free memory back to its host, and who touches
// it next waits for the host, ten times as long as a write to a file takes, on its own account of
// processor time. So the bench holds every other stripe of a region and frees those between, which are too short
// to be handed back, and the first to be given out.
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
