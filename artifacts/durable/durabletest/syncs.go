//go:build linux

package durabletest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// tempName matches the temporary file of durable.Replace, and captures the final name.
var tempName = regexp.MustCompile(`(^|/)\.([^/]+)\.[0-9]+$`)

// Syncs calls write, and returns the files and directories that it syncs, in order and relative to
// dir. A temporary file of package durable is listed under its final name. Unlike Battery, Syncs
// needs no privileges. It sees only the calls of the goroutine that runs write.
func Syncs(t *testing.T, dir string, write func() error) (paths []string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(dir)
	require.NoError(t, err)
	listeners, result := make(chan int, 1), make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets the filtered thread
		listener, err := interceptSyncs()
		if err != nil {
			close(listeners)
			result <- err
			return
		}
		listeners <- listener
		defer func() { result <- errors.Join(err, unix.Fsync(endOfSyncs)) }()
		err = write()
	}()
	listener, ok := <-listeners
	if !ok {
		t.Skip("system calls cannot be intercepted here: ", <-result)
	}
	defer unix.Close(listener)
	for {
		fd, path := nextSync(t, listener)
		if fd == endOfSyncs {
			require.NoError(t, <-result)
			return paths
		}
		path, err := filepath.Rel(dir, path)
		require.NoError(t, err)
		paths = append(paths, tempName.ReplaceAllString(path, "$1$2"))
	}
}

// endOfSyncs is an invalid file descriptor. Its sync marks the end of the recording.
const endOfSyncs = -1

// interceptSyncs makes each sync of this thread wait for a response on the returned descriptor. See
// seccomp_unotify(2).
func interceptSyncs() (listener int, err error) {
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: jumpIfEqual, K: unix.SYS_FSYNC, Jt: 3},
		{Code: jumpIfEqual, K: unix.SYS_FDATASYNC, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_SYNCFS, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}

// nextSync waits for an intercepted sync, and lets it succeed without effect.
func nextSync(t *testing.T, listener int) (fd int32, path string) {
	for {
		var call struct { // struct seccomp_notif
			id   uint64
			_    [3]uint64
			args [6]uint64
		}
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
		if fd = int32(call.args[0]); errno == 0 && fd != endOfSyncs {
			var err error
			path, err = os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
			require.NoError(t, err)
		}
		response := [3]uint64{call.id} // struct seccomp_notif_resp
		for retry := errno == 0; retry; retry = errno == unix.EINTR {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response)))
		}
		if errno == 0 {
			return fd, path
		}
		require.Contains(t, []unix.Errno{unix.EINTR, unix.ENOENT}, errno) // after a signal, the call is repeated
	}
}
