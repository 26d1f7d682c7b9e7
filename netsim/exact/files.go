package exact

import "unsafe"

// These variables are defined by the patched package syscall.
var (
	//go:linkname sysHooked syscall.exactHooked
	sysHooked uint32
	//go:linkname sysTraps syscall.exactTraps
	sysTraps [512]uint8
	//go:linkname sysFiles syscall.exactFiles
	sysFiles FileHook
)

// A FileHook handles a file system call, or returns false for done to pass it to the kernel. p and
// q are the arguments that Pointers marks. The hook runs on the calling goroutine, and may call the
// kernel only through syscall.RawSyscall6.
type FileHook = func(trap, a1, a2, a3, a4, a5, a6 uintptr, p, q unsafe.Pointer) (r, errno uintptr, done bool)

// Pointers marks which of the first four arguments of a system call are pointers. At most two may
// be.
type Pointers [4]bool

// HasFiles reports whether this program supports HookFiles.
func HasFiles() bool { return sysHooked != 0 }

// HookFiles routes the given system calls to h from now on. It intercepts calls through
// syscall.Syscall and syscall.Syscall6, which includes those of packages os and
// golang.org/x/sys/unix.
func HookFiles(h FileHook, calls map[uintptr]Pointers) error {
	if !HasFiles() {
		return ErrPlain
	}
	for trap, ptrs := range calls {
		marks := uint8(1)
		for i, is := range ptrs {
			if is {
				marks |= 2 << i
			}
		}
		sysTraps[trap] = marks
	}
	sysFiles = h
	return nil
}
