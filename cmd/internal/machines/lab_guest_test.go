//go:build linux

package machines

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// guestTimeout limits each wait for a guest. Emulation on a loaded host is very slow.
const guestTimeout = 20 * time.Minute

// consoleEnv names a file that receives the console output of guests while they run.
const consoleEnv = "STARLING_CONSOLE"

var (
	bootedLine = regexp.MustCompile(`booted system (\S+) from (\S+)`)
	exitLine   = regexp.MustCompile(`exit status (\d+)$`)
)

// A guest is a QEMU machine that boots Debian's kernel with GRUB, from a disk with two system slots and
// a shared partition. The scripts in testdata/boots build and run it.
type guest struct {
	lab     *Lab
	dir     string // holds the disk, the images and the bundles
	tap     string
	console *console
	shell   net.Conn // the second serial port, which runs commands
	output  *console // of shell

	power *exec.Cmd // leads the process group of QEMU and of the disk; nil while the guest is off
}

// skipWithoutGuests skips the test if this host cannot run guests, and otherwise returns the kernel's path.
func (l *Lab) skipWithoutGuests() (kernel string) {
	l.t.Helper()
	if kernel = os.Getenv("STARLING_KERNEL"); kernel == "" {
		l.t.Skip("needs QEMU, RAUC, GRUB and STARLING_KERNEL: run bash .ci/long boots")
	}
	return kernel
}

// guest prepares the files of a guest that is plugged into a switch. It has no disk yet.
func (l *Lab) guest(yard *Switch) *guest {
	l.t.Helper()
	b := base(os.Getenv(insideEnv))
	g := &guest{lab: l, dir: filepath.Join(string(b), fmt.Sprint("guest", l.id)), tap: yard.name + "tap", console: newConsole()}
	require.NoError(l.t, os.Mkdir(g.dir, 0o755))
	l.t.Cleanup(func() {
		g.cut()
		if l.t.Failed() {
			l.t.Logf("the guest's console:\n%s", g.console.tail(150))
		}
		require.NoError(l.t, os.RemoveAll(g.dir))
	})
	l.ip("tuntap", "add", g.tap, "mode", "tap")
	l.ip("link", "set", g.tap, "master", yard.name, "up")
	l.closers = append(l.closers, func() { l.ip("link", "del", g.tap) })
	example, err := filepath.Abs("../../starling/examples/rauc")
	require.NoError(l.t, err)
	g.images("tree", l.skipWithoutGuests(), filepath.Join(b.programs(), "usr/local/bin"), example)
	return g
}

func (g *guest) path(parts ...string) string {
	return filepath.Join(append([]string{g.dir}, parts...)...)
}

// script returns a command that runs a script of testdata/boots in the guest's directory.
func (g *guest) script(name string, args ...string) *exec.Cmd {
	g.lab.t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata/boots", name))
	require.NoError(g.lab.t, err)
	cmd := exec.Command(path, args...)
	cmd.Dir = g.dir
	return cmd
}

// images runs the script that builds the guest's images.
func (g *guest) images(args ...string) {
	g.lab.t.Helper()
	out, err := g.script("images", args...).CombinedOutput()
	require.NoError(g.lab.t, err, "%s", out)
}

// powerOn returns when the guest's systemd has started the shell on the serial port.
func (g *guest) powerOn() {
	t := g.lab.t
	t.Helper()
	var log io.Writer = g.console
	if path := os.Getenv(consoleEnv); path != "" {
		file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, file.Close()) })
		log = io.MultiWriter(log, file)
	}
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	shell, port := os.NewFile(uintptr(fds[0]), "shell"), os.NewFile(uintptr(fds[1]), "port")
	defer shell.Close()
	defer port.Close()
	conn, err := net.FileConn(shell)
	require.NoError(t, err)
	output := newConsole()
	g.shell, g.output = conn, output
	go func() { _, _ = io.Copy(output, conn) }() // ends with the power cut

	from := g.console.end()
	power := g.script("power", g.tap)
	power.Stdout, power.Stderr, power.ExtraFiles = log, log, []*os.File{port}
	power.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, power.Start())
	g.power = power
	g.await(from, bootedLine)
}

// cut is a power cut. It loses the guest's page cache, and every write that the disk has not flushed.
// A flush that is in progress is applied in part. No block is torn or damaged.
func (g *guest) cut() {
	g.lab.t.Helper()
	if g.power == nil {
		return
	}
	power := g.power
	g.power = nil
	require.NoError(g.lab.t, syscall.Kill(-power.Process.Pid, syscall.SIGKILL))
	require.EqualError(g.lab.t, power.Wait(), "signal: killed") // Wait also waits until all have closed the console
	require.NoError(g.lab.t, g.shell.Close())
	fmt.Fprintln(g.console, "\n--- power cut")
}

// await waits for a line on the console from an index on, and returns the index after it.
func (g *guest) await(from int, pattern *regexp.Regexp) int {
	g.lab.t.Helper()
	next, ok := g.console.await(from, pattern, guestTimeout)
	require.True(g.lab.t, ok, "the console does not show %s", pattern)
	return next
}

// run runs one line of shell commands as root, and returns the output. The guest must not be rebooting.
func (g *guest) run(line string) string {
	t := g.lab.t
	t.Helper()
	from := g.output.end()
	_, err := fmt.Fprintln(g.shell, line)
	require.NoError(t, err)
	next, ok := g.output.await(from, exitLine, guestTimeout)
	out := ""
	for _, l := range g.output.since(from)[:next-from] {
		out += l.text + "\n"
	}
	out, succeeded := strings.CutSuffix(out, "exit status 0\n")
	require.True(t, ok && succeeded, "%s: %s", line, out)
	return strings.TrimSpace(out)
}

// system returns the version of the system that has booted last. It fails the test unless the
// system's slot on the disk is identical to the image of that version.
func (g *guest) system() string {
	t := g.lab.t
	t.Helper()
	var version, device string
	for _, line := range g.console.since(0) {
		if m := bootedLine.FindStringSubmatch(line.text); m != nil {
			version, device = m[1], m[2]
		}
	}
	image, err := os.ReadFile(g.path(version, "rootfs.ext4"))
	require.NoError(t, err)
	disk, err := os.Open(g.path("disk"))
	require.NoError(t, err)
	defer disk.Close()
	const firstSlot = 2 << 20
	slot := make([]byte, len(image))
	_, err = disk.ReadAt(slot, map[string]int64{"/dev/vda2": firstSlot, "/dev/vda3": firstSlot + int64(len(image))}[device])
	require.NoError(t, err)
	require.Equal(t, sha256.Sum256(image), sha256.Sum256(slot), "%s differs from the image of system %s", device, version)
	return version
}
