package netif

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Watch calls the callback whenever links or addresses may have changed, until ctx ends. It
// subscribes to kernel notifications (rtnetlink(7)). If subscribing is not permitted, it falls back
// to polling.
func Watch(ctx context.Context, changed func()) {
	f, err := subscribe()
	if err != nil {
		poll(ctx, changed)
		return
	}
	listen(ctx, f, changed)
}

func listen(ctx context.Context, f *os.File, changed func()) {
	defer f.Close()
	defer context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Unix(1, 0)) })()
	buf := make([]byte, 16<<10) // the content is ignored; any message signals a change
	for {
		_, err := f.Read(buf)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, unix.ENOBUFS) { // ENOBUFS only means that notifications were dropped
			poll(ctx, changed)
			return
		}
		changed()
	}
}

func subscribe() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "rtnetlink"), nil
}

// gateways returns the interfaces that have a default route, according to /proc.
func gateways() []string {
	var out []string
	for path, column := range map[string]struct{ dest, iface int }{"/proc/net/route": {1, 0}, "/proc/net/ipv6_route": {0, 9}} {
		data, err := os.ReadFile(path)
		if err != nil {
			continue // this IP version is disabled
		}
		for _, line := range strings.Split(string(data), "\n") {
			f := strings.Fields(line)
			if len(f) > max(column.dest, column.iface) && strings.Trim(f[column.dest], "0") == "" && f[column.iface] != "lo" {
				out = append(out, f[column.iface])
			}
		}
	}
	return out
}

// deviceType returns an interface's DEVTYPE from sysfs, "ethernet" if it has none, or "" if sysfs
// does not list the interface.
func deviceType(name string) string {
	data, err := os.ReadFile("/sys/class/net/" + name + "/uevent")
	if err != nil {
		return ""
	}
	for _, field := range strings.Fields(string(data)) {
		if device, ok := strings.CutPrefix(field, "DEVTYPE="); ok {
			return device
		}
	}
	return "ethernet"
}
