package keyagent

import "golang.org/x/sys/unix"

// disableTracing prevents the user's other processes from reading this process's memory; see
// PR_SET_DUMPABLE in prctl(2).
func disableTracing() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// peerUID returns the user ID at the other end of a socket.
func peerUID(fd int) (int, error) {
	cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(cred.Uid), nil
}
