package netif

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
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

// gateways returns the interfaces that have a default route, according to /proc. The preferred route
// comes first.
func gateways() []string {
	// An error means that the IP version is disabled.
	v4, _ := os.ReadFile("/proc/net/route")
	v6, _ := os.ReadFile("/proc/net/ipv6_route")
	return append(defaultRoutes(string(v4), 1, 0, 6, 10), defaultRoutes(string(v6), 0, 9, 5, 16)...)
}

// defaultRoutes returns the interfaces of the default routes in a routing table, by ascending metric.
// The integers are the columns of the destination, the interface and the metric, and the metric's base.
func defaultRoutes(table string, dest, iface, metric, base int) (names []string) {
	metrics := map[string]uint64{}
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) <= max(dest, iface, metric) || strings.Trim(f[dest], "0") != "" || f[iface] == "lo" {
			continue
		}
		m, _ := strconv.ParseUint(f[metric], base, 32) // an invalid metric only affects the order
		if lowest, known := metrics[f[iface]]; known {
			m = min(m, lowest)
		} else {
			names = append(names, f[iface])
		}
		metrics[f[iface]] = m
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(metrics[a], metrics[b]) })
	return names
}

// deviceType returns an interface's DEVTYPE from sysfs, "ethernet" if it has none, or "" if sysfs
// does not list the interface.
func deviceType(name string) string {
	data, err := os.ReadFile("/sys/class/net/" + name + "/uevent")
	if err != nil {
		return ""
	}
	for field := range strings.FieldsSeq(string(data)) {
		if device, ok := strings.CutPrefix(field, "DEVTYPE="); ok {
			return device
		}
	}
	return "ethernet"
}
