// Package filetime reads the modification times of files so that they can be ordered and compared
// with the clock on every platform.
//
// On 32-bit Linux, stat returns the low 32 bits of the seconds. Go reads them as a signed number,
// so a file that is written after January 2038 appears to date from 1901. On 32-bit Arm, time.Now
// reads the clock's seconds as unsigned, and is correct until 2106. This package does the same for
// files.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package filetime

import (
	"io/fs"
	"math/bits"
	"time"
)

// Modified returns the modification time of a file.
func Modified(info fs.FileInfo) time.Time {
	t := info.ModTime()
	return Unix(t.Unix(), int64(t.Nanosecond()))
}

// Unix is like time.Unix for a time that stat has returned.
func Unix(sec, nsec int64) time.Time {
	if bits.UintSize == 32 {
		sec = int64(uint32(sec))
	}
	return time.Unix(sec, nsec)
}
