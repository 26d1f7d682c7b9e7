package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

const (
	ramDisk = "/dev/shm"
	// minRAMDisk excludes the small RAM disk that a container gets by default.
	minRAMDisk = 4 << 30
)

// A machine describes the computer on which the steps run.
type machine struct {
	debianRoot       bool // steps can install packages and mount file systems
	cores, memoryGiB int  // memoryGiB is 0 if unknown
	ramDisk          string
}

func thisMachine() machine {
	_, err := exec.LookPath("apt-get")
	m := machine{debianRoot: err == nil && os.Geteuid() == 0, cores: runtime.NumCPU()}
	if text, err := os.ReadFile("/proc/meminfo"); err == nil {
		var kib int
		if _, err := fmt.Sscanf(string(text), "MemTotal: %d kB", &kib); err == nil {
			m.memoryGiB = kib >> 20
		}
	}
	var fs syscall.Statfs_t
	if syscall.Statfs(ramDisk, &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= minRAMDisk {
		m.ramDisk = ramDisk
	}
	return m
}

// lacks returns why the machine cannot run a step with these needs, or "" if it can.
func (m machine) lacks(n needs) string {
	switch {
	case n.cores > m.cores:
		return fmt.Sprintf("needs %d cores; this machine has %d", n.cores, m.cores)
	case n.memoryGiB > m.memoryGiB:
		return fmt.Sprintf("needs %d GiB of memory; this machine has %d", n.memoryGiB, m.memoryGiB)
	case n.root && !m.debianRoot:
		return "needs root on Debian"
	}
	return ""
}

// tempDir creates a step's temporary directory. It prefers the RAM disk, because the tests sync a
// lot. The name is short, because the path of a Unix socket is limited to about 100 bytes.
func (m machine) tempDir(n needs) (string, error) {
	parent := m.ramDisk
	if n.disk {
		parent = ""
	}
	dir, err := os.MkdirTemp(parent, "ci.")
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755) // some tests run programs as another user
}
