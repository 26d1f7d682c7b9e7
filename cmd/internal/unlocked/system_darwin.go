package unlocked

import "golang.org/x/sys/unix"

// untraceable keeps debuggers out of this process: PT_DENY_ATTACH in ptrace(2).
func untraceable() error { return unix.PtraceDenyAttach() }

// peer is the user at the other end of a socket.
func peer(fd int) (int, error) {
	cred, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(cred.Uid), nil
}
