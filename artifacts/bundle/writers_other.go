//go:build !linux

package bundle

func writerOf(int) writerState { return writerUnknown }

// armChangeTime reports false, because POSIX allows a write through a mapping to set the times much later.
func armChangeTime(int) bool { return false }
