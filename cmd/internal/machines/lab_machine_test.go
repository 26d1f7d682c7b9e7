//go:build linux

package machines

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Timeouts for systemd to boot and to shut down on a loaded host.
const (
	bootTimeout     = time.Minute
	shutdownTimeout = 2 * time.Minute
)

// A Machine has a disk and network cards. It starts powered off and can be booted repeatedly.
type Machine struct {
	Name string

	lab     *Lab
	plain   bool // runs no systemd
	id      string
	cards   []*Card
	gateway string // empty means none
	screens int    // number of terminals opened so far

	ended chan struct{} // closed when the machine stops; nil before the first boot
	pid   int           // the machine's PID 1, as seen by the test
}

// Machine creates a Debian machine, which is powered off.
func (l *Lab) Machine(name string) *Machine {
	l.t.Helper()
	m := &Machine{Name: name, lab: l, id: fmt.Sprintf("starling-%s-%d-%s", filepath.Base(os.Getenv(insideEnv)), l.id, name)}
	l.machines = append(l.machines, m)
	m.makeDisk()
	return m
}

// Plain creates a machine without systemd, which runs only what the test starts. It suits a laptop,
// or a robot in a test of the network.
func (l *Lab) Plain(name string) *Machine {
	l.t.Helper()
	m := l.Machine(name)
	m.plain = true
	return m
}

func (m *Machine) dir(parts ...string) string {
	return filepath.Join(append([]string{runDir, m.id}, parts...)...)
}

// Path converts a path on the machine to the corresponding path in the test process.
func (m *Machine) Path(path string) string { return m.dir("root", path) }

// CopyTo copies a file from the user's home directory to that on other machines, as with a USB
// stick.
func (m *Machine) CopyTo(name string, to ...*Machine) {
	m.lab.t.Helper()
	data, err := os.ReadFile(m.Path("/home/user/" + name))
	m.must(err)
	for _, other := range to {
		path := other.Path("/home/user/" + name)
		other.must(os.WriteFile(path, data, 0o600))
		other.must(os.Chown(path, userID, userID))
	}
}

// userID is the first UID that useradd assigns.
const userID = 1000

// makeDisk mounts the machine's root file system as an overlay. The lower layers are Debian and the
// programs built from this checkout, and the upper layer holds the machine's own files.
func (m *Machine) makeDisk() {
	m.lab.t.Helper()
	b := base(os.Getenv(insideEnv))
	for _, d := range []string{"over", "work", "root", "containers"} {
		m.must(os.MkdirAll(m.dir(d), 0o755))
	}
	layers := fmt.Sprintf("lowerdir=%s:%s,upperdir=%s,workdir=%s", b.programs(), b.tree(), m.dir("over"), m.dir("work"))
	m.must(syscall.Mount("overlay", m.dir("root"), "overlay", 0, layers))
	id := make([]byte, 16)
	_, err := rand.Read(id)
	m.must(err)
	for name, text := range map[string]string{
		"hostname": m.Name + "\n", "machine-id": fmt.Sprintf("%x\n", id),
		"hosts": "127.0.0.1 localhost\n127.0.1.1 " + m.Name + "\n::1 localhost ip6-localhost\n",
	} {
		m.must(os.WriteFile(m.Path("/etc/"+name), []byte(text), 0o644))
	}
}

// Disk mounts an additional disk of the given size, which a test can fill. The machine must be off.
func (m *Machine) Disk(at string, bytes int) {
	m.lab.t.Helper()
	m.must(os.MkdirAll(m.Path(at), 0o711))
	m.must(syscall.Mount("tmpfs", m.Path(at), "tmpfs", 0, fmt.Sprintf("size=%d,mode=711", bytes)))
}

func (m *Machine) must(err error) {
	m.lab.t.Helper()
	if err != nil {
		m.lab.t.Fatalf("%s: %v", m.Name, err)
	}
}

// Boot starts the machines concurrently and returns when each accepts commands. Services may still
// be starting.
func (l *Lab) Boot(all ...*Machine) {
	l.t.Helper()
	for _, m := range all {
		m.powerOn()
	}
	for _, m := range all {
		l.Until(bootTimeout, m.Name+" has booted", m.booted)
	}
}

func (m *Machine) powerOn() {
	m.lab.t.Helper()
	if m.on() {
		m.lab.t.Fatalf("%s is on already", m.Name)
	}
	m.connect()
	roots, err := cgroupRoots()
	m.must(err)
	group := filepath.Join(roots[0], base(os.Getenv(insideEnv)).group(), m.id)
	m.must(os.MkdirAll(group, 0o755))
	in, err := os.Open(group)
	m.must(err)
	defer in.Close()
	console, err := os.OpenFile(m.dir("console"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	m.must(err)
	defer console.Close()
	args := []string{
		"--quiet", "--directory=" + m.dir("root"), "--machine=" + m.id, "--hostname=" + m.Name, "--register=no", "--keep-unit",
		"--resolv-conf=off", "--timezone=off", "--network-namespace-path=" + m.netns(),
		// Allow nested containers. Their overlays cannot be stored on another overlay.
		"--capability=CAP_NET_ADMIN", "--system-call-filter=@keyring bpf", "--bind=" + m.dir("containers") + ":/var/lib/containers",
	}
	if m.plain {
		args = append(args, "--as-pid2", "sleep", "infinity")
	} else {
		args = append(args, "--boot")
	}
	cmd := exec.Command("systemd-nspawn", args...)
	// On a hybrid cgroup system, systemd otherwise does not see the processes of a unit.
	cmd.Env = append(os.Environ(), "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1")
	cmd.Env = append(cmd.Env, "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network") // makes network sysctls writable
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(in.Fd())}
	m.must(cmd.Start())
	ended := make(chan struct{})
	m.ended, m.pid = ended, 0
	go func() {
		_ = cmd.Wait() // the console log shows why it exited
		close(ended)
	}()
}

func (m *Machine) on() bool {
	if m.ended == nil {
		return false
	}
	select {
	case <-m.ended:
		return false
	default:
		return true
	}
}

// booted finds PID 1 and checks that systemd accepts requests.
func (m *Machine) booted() error {
	if !m.on() {
		return errors.New("it has ended")
	}
	if m.pid == 0 {
		if m.pid = m.findInit(); m.pid == 0 {
			return errors.New("no PID 1 yet")
		}
	}
	if m.plain {
		return nil
	}
	out, _ := m.rootCommand(context.Background(), "systemctl", "is-system-running").Output() // fails in every state except running
	switch s := strings.TrimSpace(string(out)); s {
	case "", "offline", "unknown":
		return errors.New("systemd does not answer")
	case "initializing":
		return errors.New("systemd still makes the machine's folders") // this also empties /tmp
	}
	return nil
}

var firstOf = regexp.MustCompile(`(?m)^NSpid:\t\d+\t1$`)

// findInit returns the machine's PID 1 as seen by the test, or 0 if it does not exist yet. It is
// the process in the machine's network namespace that has PID 1 in its own PID namespace.
func (m *Machine) findInit() int {
	for pid := range strings.FieldsSeq(m.lab.command("", "ip", "netns", "pids", m.id)) {
		status, err := os.ReadFile("/proc/" + pid + "/status")
		if err == nil && firstOf.Match(status) {
			n, err := strconv.Atoi(pid)
			m.must(err)
			return n
		}
	}
	return 0
}

// Cut simulates a power cut: all processes are killed, and the disk keeps its contents. It has no
// effect on a machine that is off.
func (m *Machine) Cut() {
	m.lab.t.Helper()
	if !m.on() {
		return
	}
	if m.pid == 0 {
		m.pid = m.findInit()
	}
	if m.pid != 0 {
		m.must(syscall.Kill(m.pid, syscall.SIGKILL))
	}
	m.off()
}

// PowerOff shuts the machine down cleanly through systemd.
func (m *Machine) PowerOff() {
	m.lab.t.Helper()
	m.Run("sudo systemctl poweroff")
	m.off()
}

func (m *Machine) off() {
	m.lab.t.Helper()
	select {
	case <-m.ended:
	case <-time.After(shutdownTimeout):
		m.lab.t.Fatalf("%s does not end", m.Name)
	}
	m.disconnect()
}

// logs returns the log tails of the machine's services and of the programs that the test started.
func (m *Machine) logs() string {
	var b strings.Builder
	journal := exec.Command("journalctl", "--directory="+m.Path("/var/log/journal"), "--lines=40", "--facility=daemon,user", "--no-pager", "--output=short-precise", "--no-hostname")
	if !m.plain {
		if out, err := journal.CombinedOutput(); err != nil {
			fmt.Fprintf(&b, "journalctl: %v\n", err)
		} else {
			b.Write(out)
		}
	}
	if said, err := os.ReadFile(m.Path("/var/lib/starling/slots/app/log")); err == nil {
		b.WriteString("its program:\n" + lastLines(string(said), 20))
	}
	for i := range m.screens {
		text, err := os.ReadFile(m.screen(i))
		if err != nil {
			fmt.Fprintln(&b, err)
		}
		fmt.Fprintf(&b, "%s:\n%s", filepath.Base(m.screen(i)), lastLines(string(text), 40))
	}
	return b.String()
}

// screen returns the path of the file that holds a terminal's output.
func (m *Machine) screen(terminal int) string { return m.dir(fmt.Sprintf("screen-%d", terminal)) }

func lastLines(text string, n int) string {
	lines := strings.SplitAfter(text, "\n")
	return strings.Join(lines[max(len(lines)-n, 0):], "")
}
