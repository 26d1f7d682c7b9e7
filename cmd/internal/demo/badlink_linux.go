package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// parentNetnsEnv is the environment variable in which reexecInNamespace passes the parent's network
// namespace to the child. It holds the namespace instead of a boolean so that a stale value cannot
// make openBadLink modify the host's network.
const parentNetnsEnv = "STARLING_BADLINK"

// currentNetns returns the process's network namespace, such as "net:[4026531840]".
func currentNetns() string {
	name, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		return ""
	}
	return name
}

// inNamespace reports whether this process runs in a network namespace created by reexecInNamespace.
func inNamespace() bool {
	from, now := os.Getenv(parentNetnsEnv), currentNetns()
	return strings.HasPrefix(from, "net:") && now != "" && now != from
}

// reexecInNamespace re-executes this program with the same arguments in a new network namespace, and returns
// its exit code.
func reexecInNamespace(ctx context.Context) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, self, os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), parentNetnsEnv+"="+currentNetns())
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets the child clean up
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), nil
	}
	if err != nil {
		return 0, fmt.Errorf("create a network namespace: %w", err)
	}
	return 0, nil
}

// openBadLink assigns addresses to the given number of members and connects them with the link l until ctx
// ends. It fails outside a namespace created by reexecInNamespace.
func openBadLink(ctx context.Context, members int, l badLink) error {
	if !inNamespace() || members > maxLinkMembers {
		return fmt.Errorf("cannot emulate links for %d members: a private network namespace is required, and the limit is %d members", members, maxLinkMembers)
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq("air")
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("create a TUN device: %w", err), unix.Close(fd))
	}
	tun := os.NewFile(uintptr(fd), "air")
	var commands strings.Builder
	commands.WriteString("link set lo up\nlink set air up\n")
	for i := 1; i <= members; i++ {
		fmt.Fprintf(&commands, "addr add %s/32 dev air\n", listenAddr(i))
	}
	commands.WriteString("route add " + advertisedAddr(0) + "/24 dev air src " + listenAddr(1) + "\n")
	ip := exec.CommandContext(ctx, "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(commands.String())
	if out, err := ip.CombinedOutput(); err != nil {
		return errors.Join(fmt.Errorf("ip: %w: %s", err, out), tun.Close())
	}
	context.AfterFunc(ctx, func() { _ = tun.Close() }) // stops forward
	go forward(tun, l)
	return nil
}

// forward forwards packets until the device is closed.
func forward(tun *os.File, l badLink) {
	for {
		p := make([]byte, 1<<16)
		n, err := tun.Read(p)
		if err != nil {
			return
		}
		if p = p[:n]; !reflectPacket(p) || rand.Float64() < l.Loss {
			continue
		}
		time.AfterFunc(l.Delay, func() { _, _ = tun.Write(p) }) // a failed write counts as packet loss
	}
}
