//go:build linux

package machines

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLimits ships programs that exhaust resources. The node must survive each and roll back. The
// test uses a qemu VM with 1 GB of memory, because containers share the host's memory and may lack
// cgroup controllers.
func TestLimits(t *testing.T) {
	out := inQemu(t, "limits.sh", 20*time.Minute, "-no-reboot")
	for what, want := range map[string]string{
		"all memory": "out of memory", "more than its limit": "out of memory", "too many tasks": "Cannot fork",
		"another device": "nvme0n1.*Operation not permitted", "a container above its limit": "memory",
	} {
		result := regexp.MustCompile("RESULT " + what + ": .*").Find(out)
		require.Regexp(t, want, string(result), "%s\n%s", what, out)
		t.Logf("%s", result)
	}
}

// TestWatchdog ships a program that starves all other processes of CPU time. The kernel's softdog
// resets the machine until the previous release runs again.
func TestWatchdog(t *testing.T) {
	out := inQemu(t, "watchdog.sh", 15*time.Minute)
	result := regexp.MustCompile("RESULT .*").Find(out)
	require.Regexp(t, "after 3 resets: .* 1 +reverted", string(result), "%s", out)
	t.Logf("%s", result)
}

// inQemu boots a VM that runs a script at each boot, and returns the console output when the script
// has finished.
func inQemu(t *testing.T, name string, within time.Duration, more ...string) []byte {
	l := New(t)
	kernel := os.Getenv("STARLING_KERNEL")
	if kernel == "" {
		t.Skip("needs qemu, and in STARLING_KERNEL a Linux for amd64 with NVMe and ext4 built in: bash .ci/long limits provides both")
	}
	m := l.Machine("r1")
	script, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	write(m, "/opt/limits", string(script))
	write(m, "/etc/systemd/system/limits.service", "[Unit]\nWants=dbus.service\nSuccessAction=poweroff-immediate\nFailureAction=poweroff-immediate\n"+
		"[Service]\nExecStart=/opt/limits\nStandardOutput=append:/dev/ttyS0\nKillSignal=SIGKILL\n")
	l.command("", "cp", "-R", filepath.Join(kernel, "../../lib/modules"), m.Path("/usr/lib"))
	l.command("", "mkfs.ext4", "-q", "-d", m.Path("/"), m.dir("disk"), "2G")
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	out, err := exec.CommandContext(ctx, "qemu-system-x86_64", append(more, "-accel", "tcg", "-m", "1024", "-nic", "none", "-nographic",
		"-drive", "if=none,id=disk,format=raw,file="+m.dir("disk"), "-device", "nvme,serial=disk,drive=disk", "-kernel", kernel,
		"-append", "root=/dev/nvme0n1 rw rootwait quiet console=ttyS0 systemd.unit=limits.service")...).CombinedOutput()
	require.NoError(t, err, string(out))
	return out
}
