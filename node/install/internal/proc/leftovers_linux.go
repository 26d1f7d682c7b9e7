package proc

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// tick is the unit of process start times (USER_HZ).
const tick = 10 * time.Millisecond

// Leftovers returns the processes of a component that started before the given time. A process
// belongs to the component if it runs from or in one of the slot directories, has such a directory
// in its environment, or is in the control group of unit, which may be empty. The process root, if
// not 0, is always included, as are the descendants of every included process.
func Leftovers(before time.Time, slots []string, unit string, root int) []Process {
	var uptime unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime); err != nil {
		return nil
	}
	last := int64((time.Duration(uptime.Nano()) - time.Since(before)) / tick)
	all, above, found := listAll(), ancestors(), map[int]bool{}
	var out []Process
	for _, s := range all {
		started, err := strconv.ParseInt(s.start, 10, 64)
		if s.pid == root || err == nil && started < last && !above[s.pid] && belongs(s.pid, slots, unit) {
			out, found[s.pid] = append(out, s.process()), true
		}
	}
	for i := 0; i < len(out); i++ {
		for _, s := range all {
			if s.parent == out[i].PID && !found[s.pid] {
				out, found[s.pid] = append(out, s.process()), true
			}
		}
	}
	return out
}

// belongs treats the entries of /proc that it cannot read as empty.
func belongs(pid int, slots []string, unit string) bool {
	dir := "/proc/" + strconv.Itoa(pid) + "/"
	if unit != "" {
		if group, _ := os.ReadFile(dir + "cgroup"); strings.Contains(string(group), "/"+unit+"\n") {
			return true
		}
	}
	cwd, _ := os.Readlink(dir + "cwd")
	exe, _ := os.Readlink(dir + "exe")
	env, _ := os.ReadFile(dir + "environ")
	return slices.ContainsFunc(slots, func(slot string) bool {
		return strings.HasPrefix(strings.TrimSuffix(cwd, " (deleted)")+"/", slot+"/") || strings.HasPrefix(exe, slot+"/") ||
			strings.Contains("\x00"+string(env), "\x00STARLING_SLOT="+slot+"\x00")
	})
}
