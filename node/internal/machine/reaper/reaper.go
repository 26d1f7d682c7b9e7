// Package reaper removes the zombies of orphaned processes, which is the duty of process 1.
package reaper

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
)

// Delay is how long a zombie is left to the code that has started it. Waiting for any child at once would take
// the exit status from package os/exec.
const Delay = 10 * time.Second

// Run reaps each child of this process that has been a zombie for the given delay, until ctx ends.
func Run(ctx context.Context, delay time.Duration) {
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	defer signal.Stop(exits)
	for {
		if before := zombies(); len(before) > 0 && async.Sleep(ctx, delay) {
			for _, pid := range zombies() {
				if slices.Contains(before, pid) {
					_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // it fails only if the zombie is gone
				}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-exits:
		}
	}
}

// zombies returns the children of this process that have exited.
func zombies() (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		stat, err := os.ReadFile(file)
		if err != nil { // the process is gone
			continue
		}
		afterName := string(stat[strings.LastIndexByte(string(stat), ')')+1:])
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil && strings.HasPrefix(afterName, fmt.Sprintf(" Z %d ", os.Getpid())) {
			pids = append(pids, pid)
		}
	}
	return pids
}
