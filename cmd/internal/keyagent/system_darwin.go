package keyagent

import "golang.org/x/sys/unix"

// disableTracing prevents debuggers from attaching to this process; see PT_DENY_ATTACH in
// ptrace(2).
func disableTracing() error { return unix.PtraceDenyAttach() }

// peerUID returns the user ID at the other end of a socket.
func peerUID(fd int) (int, error) {
	cred, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(cred.Uid), nil
}
