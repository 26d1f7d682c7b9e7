package daemon

import (
	"os"

	"golang.org/x/sys/unix"
)

// queryClock reports whether the kernel considers the clock synchronized.
func queryClock() (bool, error) {
	if underSystemd(os.Environ()) { // the unit's system call filter excludes adjtimex
		return queryTimedated()
	}
	state, err := unix.Adjtimex(&unix.Timex{}) // a zero Timex only reads the state
	return state != unix.TIME_ERROR, err
}
