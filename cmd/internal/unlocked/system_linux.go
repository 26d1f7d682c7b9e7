package unlocked

import "golang.org/x/sys/unix"

// untraceable keeps other processes of the user out of this one's memory: PR_SET_DUMPABLE in prctl(2).
func untraceable() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// peer is the user at the other end of a socket.
func peer(fd int) (int, error) {
	cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(cred.Uid), nil
}
