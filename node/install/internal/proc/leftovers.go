package proc

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// SoleListeners returns the processes in all that listen on a TCP port. It returns nil if any other
// process has its own listening socket on that port, or if the system has no /proc.
func SoleListeners(all []Process, port int) []Process {
	const listen = "0A" // TCP_LISTEN
	held := map[string]bool{}
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		data, _ := os.ReadFile(table) // IPv6 may be disabled
		for line := range strings.Lines(string(data)) {
			// The columns are described in the kernel's networking/proc_net_tcp.rst.
			if f := strings.Fields(line); len(f) > 9 && f[3] == listen && strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) {
				held["socket:["+f[9]+"]"] = false
			}
		}
	}
	holders := slices.DeleteFunc(slices.Clone(all), func(p Process) bool {
		holds := false
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.PID)) // fails only for a malformed pattern
		for _, file := range files {
			socket, _ := os.Readlink(file) // the file may have been closed
			if _, listens := held[socket]; listens && p.Alive() {
				held[socket], holds = true, true
			}
		}
		return !holds
	})
	for _, ours := range held {
		if !ours {
			return nil
		}
	}
	return holders
}
