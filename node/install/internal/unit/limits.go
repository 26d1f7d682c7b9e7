package unit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
)

// limitsFile is the drop-in with the release's limits. It sorts after override.conf, which
// "systemctl edit" writes.
const limitsFile = "zz-starling-limits.conf"

// SetLimits applies each of a release's resource limits that is lower than the unit's own limit.
// The unit must be stopped. SetLimits first removes the previous release's limits, so that it can
// read the unit's own limits from systemd.
//
// It also sets the unit's KillSignal to stopSignal. If that is empty, fallback replaces only
// systemd's default, SIGTERM. Both may be empty.
func (u *Supervisor) SetLimits(ctx context.Context, want manifest.Limits, stopSignal, fallback string) error {
	name := filepath.Join(unitName(u.Name)+".d", limitsFile)
	for _, dir := range u.UnitDirs {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err != nil {
			continue
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		if _, err := u.Systemctl(ctx, "daemon-reload"); err != nil {
			return err
		}
	}
	if len(LimitProperties(want)) == 0 && stopSignal == "" && fallback == "" {
		return nil
	}
	out, err := u.Systemctl(ctx, "show", "--property=MemoryMax,CPUQuotaPerSecUSec,TasksMax,KillSignal", u.Name)
	if err != nil {
		return err
	}
	s := ParseState(string(out))
	own := manifest.Limits{MemoryBytes: s.Number("MemoryMax"), Tasks: s.Number("TasksMax")}
	if quota, err := time.ParseDuration(strings.ReplaceAll(s["CPUQuotaPerSecUSec"], " ", "")); err == nil { // fails for "infinity"
		own.CPUPercent = int64(100 * quota / time.Second)
	}
	text := "# Kept by starlingd. Sets the release's limits, or the unit's own limits if they are lower.\n[Service]\n" + strings.Join(LimitProperties(want.Narrow(own)), "\n") + "\n"
	if stopSignal == "" && s.Number("KillSignal") == int64(syscall.SIGTERM) {
		stopSignal = fallback
	}
	if stopSignal != "" {
		text += "KillSignal=" + stopSignal + "\n"
	}
	if command := noSwapCommand(want.Narrow(own), memoryCgroupV1); command != "" {
		text += "ExecStartPre=-+" + command + "\n"
	}
	return u.writeUnits(ctx, [][2]string{{name, text}})
}

// LimitProperties converts limits to systemd properties (systemd.resource-control(5)).
func LimitProperties(l manifest.Limits) (out []string) {
	if l.MemoryBytes > 0 { // without the swap limit, the payload would swap and slow down the machine
		out = append(out, fmt.Sprintf("MemoryMax=%d", l.MemoryBytes), "MemorySwapMax=0")
	}
	if l.CPUPercent > 0 {
		out = append(out, fmt.Sprintf("CPUQuota=%d%%", l.CPUPercent))
	}
	if l.Tasks > 0 {
		out = append(out, fmt.Sprintf("TasksMax=%d", l.Tasks))
	}
	return out
}

// memoryCgroupV1 is where systemd mounts the memory controller of cgroup v1.
const memoryCgroupV1 = "/sys/fs/cgroup/memory"

// noSwapCommand returns an ExecStartPre command line that keeps a service from swapping at its
// memory limit, or "" if none is needed. The parameter mount is the mount point of the cgroup v1
// memory controller (memoryCgroupV1). The command must run as root.
//
// The command is needed because systemd ignores MemorySwapMax under cgroup v1. It sets the
// service's swappiness to 0, which has the same effect at the limit. Unlike
// memory.memsw.limit_in_bytes, swappiness needs no swap accounting in the kernel. The service sets
// its own swappiness, because cgroups are read-only in the node's sandbox.
func noSwapCommand(limits manifest.Limits, mount string) string {
	if limits.MemoryBytes <= 0 || fsutil.Missing(mount+"/memory.swappiness") {
		return ""
	}
	return `/bin/sh -c 'g=$$(grep -x "[0-9]*:memory:.*[.]service" /proc/self/cgroup)` +
		` && echo 0 >"` + mount + `$${g#*:memory:}/memory.swappiness"` +
		` || echo "starling: cannot disable swap under cgroup v1, so this program may swap at its` +
		` memory limit: turn swap off, or boot with cgroup v2" >&2'`
}
