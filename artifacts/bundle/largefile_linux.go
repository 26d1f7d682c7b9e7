package bundle

import "golang.org/x/sys/unix"

// largeFile is the flag without which a 32-bit program cannot open a file of 2 GiB or more.
// os.OpenFile and unix.Openat add it themselves, but os.Root does not.
const largeFile = unix.O_LARGEFILE
