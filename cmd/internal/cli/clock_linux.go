package cli

import "golang.org/x/sys/unix"

func init() {
	clockSynchronized = func() bool {
		state, err := unix.Adjtimex(&unix.Timex{}) // a zero Timex only reads the state
		return err == nil && state != unix.TIME_ERROR
	}
}
