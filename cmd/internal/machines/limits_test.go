//go:build linux

package machines

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLimits ships programs that take too much to a machine with a kernel and a gigabyte of its own, in qemu: other
// machines share this computer's memory, and may have no controller of cgroups. The node lives through each, and the
// release before comes back.
func TestLimits(t *testing.T) {
	l := New(t)
	kernel := os.Getenv("STARLING_KERNEL")
	if kernel == "" {
		t.Skip("needs qemu, and in STARLING_KERNEL a Linux for amd64 with NVMe and ext4 built in: .ci/limits sees to both")
	}
	m := l.Machine("r1")
	script, err := os.ReadFile("testdata/limits.sh")
	require.NoError(t, err)
	write(m, "/opt/limits", string(script))
	write(m, "/etc/systemd/system/limits.service", "[Unit]\nWants=dbus.service\nSuccessAction=poweroff-immediate\nFailureAction=poweroff-immediate\n"+
		"[Service]\nExecStart=/opt/limits\nStandardOutput=append:/dev/ttyS0\nKillSignal=SIGKILL\n")
	l.command("", "mkfs.ext4", "-q", "-d", m.Path("/"), m.dir("disk"), "2G")
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nic", "none", "-nographic", "-no-reboot",
		"-drive", "if=none,id=disk,format=raw,file="+m.dir("disk"), "-device", "nvme,serial=disk,drive=disk", "-kernel", kernel,
		"-append", "root=/dev/nvme0n1 rw rootwait quiet panic=-1 console=ttyS0 systemd.unit=limits.service").CombinedOutput()
	require.NoError(t, err, string(out))
	for what, want := range map[string]string{
		"all memory": "more memory than it may have", "more than its limit": "more memory than it may have", "too many tasks": "Cannot fork",
		"another device": "nvme0n1.*Operation not permitted", "a container above its limit": "memory",
	} {
		result := regexp.MustCompile("RESULT " + what + ": .*").Find(out)
		require.Regexp(t, want, string(result), "%s\n%s", what, out)
		t.Logf("%s", result)
	}
}
