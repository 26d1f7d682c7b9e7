package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
)

// Passphrase encrypts the keys of the temporary swarm.
const Passphrase = "demo-only"

// demo holds a swarm of processes on this machine, and the observations made of it.
type demo struct {
	o     Options
	dir   string
	self  string // path of this executable
	out   io.Writer
	began time.Time
	// onWriteError is called when a write to out fails. It may be nil.
	onWriteError func()

	operator *process
	robots   map[string]*demoRobot
	order    []string      // robot names, in the order of their start
	changed  chan struct{} // signals a new status of any robot; has capacity 1

	printing   sync.Mutex // serializes output and guards lastLine
	lastLine   string
	progressAt time.Time // when progress was last printed
	summary    Summary
	rolledBack *node.Status      // the status after 1.2 was rolled back
	held       *node.RolloutView // the rollout of 1.2.1 when it was held
}

// A demoRobot is one robot's process and the latest status from its API.
type demoRobot struct {
	name string
	*process

	mu      sync.Mutex
	status  *node.Status
	changed chan struct{} // the channel demo.changed
}

func (r *demoRobot) latest() *node.Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// app returns the state of the robot's component, or zero before the first status.
func (r *demoRobot) app() node.ComponentView {
	s := r.latest()
	if s == nil || len(s.Here) == 0 {
		return node.ComponentView{}
	}
	return s.Here[0]
}

// open prepares an empty swarm, in a new directory whose name starts with prefix.
func (d *demo) open(prefix, purpose string) (err error) {
	d.robots, d.changed = map[string]*demoRobot{}, make(chan struct{}, 1)
	if d.self, err = os.Executable(); err != nil {
		return fmt.Errorf("find the starling executable: %w", err)
	}
	if d.dir, err = safefile.TempDir(prefix); err != nil {
		return fmt.Errorf("create a directory for %s: %w", purpose, err)
	}
	return nil
}

func (d *demo) home() string { return filepath.Join(d.dir, "home") }

// printf prints a line with the elapsed time, unless it repeats the previous line.
func (d *demo) printf(format string, args ...any) {
	d.printing.Lock()
	defer d.printing.Unlock()
	text := fmt.Sprintf(format, args...)
	if text == d.lastLine {
		return
	}
	d.lastLine = text
	d.write("%6.1fs  %s\n", time.Since(d.began).Seconds(), plain.Message(text))
}

// heading starts a section of the output.
func (d *demo) heading(text string) { d.write("\n%s\n", text) }

func (d *demo) write(format string, args ...any) {
	if _, err := fmt.Fprintf(d.out, format, args...); err != nil && d.onWriteError != nil {
		d.onWriteError()
	}
}

// process is a command that runs in the background, and can be killed and started
// again.
type process struct {
	args   []string
	env    []string
	log    string // file for its output
	socket string

	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
}

func (p *process) start(self string) error {
	f, err := os.OpenFile(p.log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	p.cmd = exec.Command(self, p.args...)
	p.cmd.Env = append(os.Environ(), p.env...)
	p.cmd.Stdout, p.cmd.Stderr = f, f
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C reaches only the demo, which then stops its children
	if err := p.cmd.Start(); err != nil {
		return errors.Join(err, f.Close())
	}
	p.done = make(chan struct{})
	go func() {
		_ = p.cmd.Wait() // its log shows why it exited
		close(p.done)
	}()
	return f.Close()
}

// requestStatus requests the status of the process's node.
func (p *process) requestStatus(ctx context.Context) (*node.Status, error) {
	c := api.Dial(p.socket)
	defer c.Close()
	return c.Status(ctx)
}

// signal sends sig and waits until the process has ended.
func (p *process) signal(sig syscall.Signal) error {
	if p == nil || p.cmd == nil {
		return nil
	}
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.done:
	case <-time.After(5 * time.Second):
		if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		<-p.done
	}
	return nil
}

// run runs a starling command to completion and returns its standard output.
func (d *demo) run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 60*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, d.self, args...)
	cmd.Env = append(os.Environ(), "STARLING_PASSPHRASE="+Passphrase, "STARLING_HOME="+d.home(), "STARLING_SWARM=", "XDG_CONFIG_HOME="+filepath.Join(d.dir, "config"))
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("starling %s: %w\n%s%s", strings.Join(args, " "), err, out.String(), errs.String())
	}
	return out.String(), nil
}

// processes returns the operator's node, followed by the robots.
func (d *demo) processes() []*process {
	return append([]*process{d.operator}, lists.Map(d.order, func(name string) *process { return d.robots[name].process })...)
}

// startOperator starts the operator's node and waits until it has joined the swarm.
func (d *demo) startOperator(ctx context.Context) error {
	if d.operator == nil {
		d.operator = &process{
			args: []string{"agent", "--dir", d.home()}, log: filepath.Join(d.dir, "operator.log"), socket: filepath.Join(d.home(), "node", "api.sock"),
			env: []string{"STARLING_PASSPHRASE=" + Passphrase},
		}
	}
	if err := d.operator.start(d.self); err != nil {
		return err
	}
	return d.awaitJoined(ctx, d.operator)
}

// awaitJoined waits until the node of a process reports that it has joined the swarm.
func (d *demo) awaitJoined(ctx context.Context, p *process) error {
	for {
		if s, err := p.requestStatus(ctx); err == nil && s.Joined {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the node at %s does not respond: %w; see %s", p.socket, context.Cause(ctx), p.log)
		case <-p.done:
			return fmt.Errorf("\"starling %s\" exited unexpectedly; see %s", strings.Join(p.args, " "), p.log)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// robotConfig is a robot's complete configuration. It limits downloads to the rate of a mesh
// network, so that their progress is visible.
const robotConfig = `dir: %[1]s
name: %[2]s
join: %[3]s
profile: local
listen: {gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}
transfer: {max_rate: {down: 2MiB}}
components:
  app:
    grace: 1s
    min_healthy: 1s
    healthy_deadline: 20s
`

// startRobot writes a robot's configuration and starts it.
func (d *demo) startRobot(ctx context.Context, name, model string) error {
	text := fmt.Sprintf(robotConfig, config.Word(filepath.Join(d.dir, name, "state")), config.Word(name), config.Word(filepath.Join(d.dir, "invite-"+model)))
	return d.startRobotWith(ctx, name, text)
}

// startRobotWith starts a robot with the configuration in text. Its "dir" must be the subdirectory
// "state" of the robot's directory.
func (d *demo) startRobotWith(ctx context.Context, name, text string) error {
	dir := filepath.Join(d.dir, name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	file := filepath.Join(dir, "robot.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return err
	}
	r := &demoRobot{name: name, changed: d.changed, process: &process{
		args: []string{"agent", "--config", file}, log: filepath.Join(dir, "log"), socket: filepath.Join(dir, "state", "api.sock"),
	}}
	d.robots[name] = r
	d.order = append(d.order, name)
	if err := r.start(d.self); err != nil {
		return err
	}
	go r.follow(ctx)
	return nil
}

// follow keeps the robot's status up to date until ctx ends. It reconnects after a restart.
func (r *demoRobot) follow(ctx context.Context) {
	for ctx.Err() == nil {
		c := api.Dial(r.socket)
		for s, err := range c.Watch(ctx) {
			if err != nil {
				break
			}
			r.mu.Lock()
			r.status = s
			r.mu.Unlock()
			async.Signal(r.changed)
		}
		c.Close()
		async.Sleep(ctx, 100*time.Millisecond)
	}
}

// cleanUp stops all nodes and the robots' programs, and removes the directory.
func (d *demo) cleanUp() error {
	errs := []error{d.operator.signal(syscall.SIGTERM)}
	for _, name := range d.order {
		if err := d.robots[name].cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			errs = append(errs, err)
		}
	}
	for _, name := range d.order {
		errs = append(errs, d.robots[name].signal(syscall.SIGTERM))
	}
	return errors.Join(append(errs, stopPrograms(d.dir), removeAll(d.dir))...)
}

// stopPrograms stops the robots' programs, which keep running after their agents exit.
func stopPrograms(dir string) error {
	roots, err := filepath.Glob(filepath.Join(dir, "*", "state", "slots"))
	if err != nil {
		return err
	}
	var errs []error
	for _, root := range roots {
		s, err := install.NewDirSlot(install.DirSlotConfig{Root: root, Component: "app", Grace: time.Second})
		if err == nil {
			_, err = s.Find(context.Background()) // cancelling the demo must not cancel its cleanup
		}
		if err == nil {
			err = s.Stop(context.Background())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// removeAll removes the demo's directory, including its read-only slots and images.
func removeAll(dir string) error {
	slots, err := filepath.Glob(filepath.Join(dir, "*", "state", "slots", "app", "[ab]"))
	if err != nil {
		return err
	}
	images, err := filepath.Glob(filepath.Join(dir, "home", "node", "images", "*"))
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range append(slots, images...) {
		if info, err := os.Lstat(s); err == nil && info.IsDir() {
			errs = append(errs, store.Remove(s))
		}
	}
	return errors.Join(append(errs, os.RemoveAll(dir))...)
}

// PIDFile is the content of the file that Run leaves for Stop.
type PIDFile struct {
	Pids []int `json:"pids"`
}

func (d *demo) writePids() error {
	data, err := json.Marshal(PIDFile{Pids: lists.Map(d.processes(), func(p *process) int { return p.cmd.Process.Pid })})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(d.dir, "pids"), data, 0o600)
}

// Stop ends a swarm that Options.Keep has left running, and removes its directory.
func Stop(dir string, out io.Writer) error {
	data, err := os.ReadFile(filepath.Join(dir, "pids"))
	if err != nil {
		return problem.Usage(fmt.Sprintf("%s is not the directory of a swarm from \"starling demo --keep\": %v", dir, err))
	}
	var p PIDFile
	if err := json.Unmarshal(data, &p); err != nil {
		return fmt.Errorf("read %s/pids: %w", dir, err)
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	name := filepath.Base(safefile.Resolve(abs))
	pids := slices.DeleteFunc(p.Pids, func(pid int) bool { return !isDemoNode(pid, name) })
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("stop process %d: %w", pid, err)
		}
	}
	for _, pid := range pids {
		for i := 0; i < 100 && isDemoNode(pid, name); i++ {
			time.Sleep(50 * time.Millisecond)
		}
	}
	if err := errors.Join(stopPrograms(dir), removeAll(dir)); err != nil {
		return err
	}
	fmt.Fprintf(out, "Stopped %s and removed %s\n", human.Count(len(pids), "node"), dir)
	return nil
}

// isDemoNode reports whether a process is a node of the demo whose directory has the given name,
// which is random. After a node has exited, or after a reboot, its PID may belong to any process.
func isDemoNode(pid int, name string) bool {
	if pid <= 1 {
		return false
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if runtime.GOOS != "linux" {
		args, err = exec.Command("ps", "-ww", "-o", "command=", "-p", strconv.Itoa(pid)).Output()
	}
	line := strings.ReplaceAll(string(args), "\x00", " ")
	return err == nil && strings.Contains(line, " agent --") && strings.Contains(line, "/"+name+"/")
}

// showLogs prints the last lines of each process after a failure.
func (d *demo) showLogs(w io.Writer) {
	logs := []string{filepath.Join(d.dir, "operator.log")}
	for _, name := range d.order {
		logs = append(logs, filepath.Join(d.dir, name, "log"))
	}
	for _, path := range logs {
		if data, err := os.ReadFile(path); err == nil {
			printTail(w, path, data, 8)
		}
	}
}

// printTail prints a title and the last n lines of a log.
func printTail(w io.Writer, title string, log []byte, n int) {
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	fmt.Fprintf(w, "--- %s\n%s\n", title, plain.Lines(strings.Join(lines[max(0, len(lines)-n):], "\n")))
}
