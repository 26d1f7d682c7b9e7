//go:build !linux

package daemon

// queryClock fails unless the system provides timedatectl.
func queryClock() (bool, error) { return queryTimedated() }
