package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
	"github.com/starling-swarm/starling/node/update"
)

// A launch holds everything needed to start a payload. It is prepared before the old payload is
// stopped.
type launch struct {
	Payload
	dir      string             // the slot's directory, with symlinks resolved
	image    *container.Image   // nil unless the payload is a container
	compose  *container.Compose // nil unless the payload is a compose file
	engine   *container.Engine  // nil unless image or compose is set
	argv     []string           // may be empty for a container
	settings manifest.Settings
	as       command.Account
	config   robotenv.Config
}

// name returns the payload's name for error messages.
func (l *launch) name() string {
	if l.image != nil {
		return "the container"
	}
	if l.compose != nil {
		return "the compose file"
	}
	if l.settings.NoProgram {
		return "the release"
	}
	return l.argv[0]
}

// prepare returns the launch for p, or the reason why p cannot be started.
func (d *DirSlot) prepare(ctx context.Context, p Payload) (*launch, error) {
	if d.Stopping(ctx) {
		return nil, outcome.Refuse(d.stopReason(), ErrStopped)
	}
	if err := unit.CheckFormerUnits(ctx, d.dir, ""); err != nil {
		return nil, err
	}
	if err := d.markEmpty(p); err != nil {
		return nil, err
	}
	l, err := d.resolve(d.withCommitted(p))
	if err != nil {
		return nil, err
	}
	l.config = d.config.Plan(l.config, d.settingsReader(l))
	if l.settings.NoProgram {
		return l, nil
	}
	if err := programsocket.CreateDirs(d.Socket()); err != nil { // a container's mount needs them
		d.log.Warn(noSocket, "err", err)
	}
	if l.argv, err = d.command(l); err != nil {
		return nil, err
	}
	if !container.NeedsEngine(l.dir) {
		return l, d.checkAccess(l)
	}
	if l.engine, err = d.containers.ReadyEngine(ctx, l.dir); err != nil || l.image != nil {
		return l, err
	}
	return l, d.loadCompose(ctx, l)
}

// loadCompose resolves the compose file of l with l's variables, and selects the tool that runs it.
func (d *DirSlot) loadCompose(ctx context.Context, l *launch) error {
	l.compose = nil // otherwise environ returns the variables of the previous load
	l.compose = d.containers.Compose(d.containerSpec(l))
	return l.compose.SelectTool(ctx, l.engine)
}

// resolve returns a launch with its directory, settings and account, but without a command.
func (d *DirSlot) resolve(p Payload) (l *launch, err error) {
	l = &launch{Payload: p, config: d.config.of(p)}
	if l.dir, err = filepath.EvalSymlinks(d.SlotDir(p.Slot)); err != nil {
		return nil, fmt.Errorf("slot %s: %w", p.Slot, err)
	}
	l.image = container.ImageIn(l.dir)
	if l.settings, err = settingsIn(l.dir, d.cfg.Settings); err != nil {
		return nil, err
	}
	if err := d.checkContents(l); err != nil {
		return nil, err
	}
	if container.ComposeFile(l.dir) != "" && l.settings.Confines() { // limits would apply to the compose tool and not to the services
		return nil, outcome.Refuse("compose releases do not support \"limits\" or \"user\" in robot.yaml", ErrUnable, ErrLater)
	}
	for _, o := range d.cfg.ContainerOptions {
		if name, _, _ := strings.Cut(o, "="); l.image != nil && l.settings.Devices != nil && (name == "--device" || name == "--privileged") {
			return nil, outcome.Refuse(name+" conflicts with \"devices\": remove it from robot.yaml", ErrUnable, ErrLater)
		}
	}
	if os.Getuid() == 0 || l.image != nil { // only root can switch users; otherwise the payload runs as the current user
		l.as, err = command.LookupAccount(l.settings)
	}
	return l, err
}

// command returns the payload's command line.
func (d *DirSlot) command(l *launch) (argv []string, err error) {
	argv = slices.Clone(l.Run)
	if len(d.cfg.Run) > 0 {
		argv = slices.Clone(d.cfg.Run)
	}
	if l.image != nil {
		return argv, nil
	}
	if container.ComposeFile(l.dir) != "" {
		return nil, nil // set later by PrepareCompose
	}
	if len(argv) == 0 || argv[0] == "" {
		return nil, fmt.Errorf("%w: set \"run\" in the release or in robot.yaml", ErrNoCommand)
	}
	if !filepath.IsAbs(argv[0]) {
		if !filepath.IsLocal(argv[0]) {
			return nil, fmt.Errorf("command %q is outside the release", argv[0])
		}
		inSlot := filepath.Join(l.dir, argv[0])
		if _, err := os.Stat(inSlot); err == nil || strings.Contains(argv[0], "/") {
			argv[0] = inSlot
		}
	}
	program := argv[0]
	if argv[0], err = exec.LookPath(program); err != nil {
		if strings.HasPrefix(program, l.dir+"/") && localfs.NoExec(program) {
			return nil, noExecError(l.dir)
		}
		return nil, fmt.Errorf("slot %s: %w", l.Slot, err)
	}
	return argv, nil
}

// prepareDirs sets the log's size limit and makes the payload's user the owner of the payload's
// directories. Failures do not block the start, because the disk may be read-only.
func (d *DirSlot) prepareDirs(l *launch) {
	d.logLimit.Store(l.settings.Limits.LogBytes)
	group := l.as.GID
	if container.NeedsEngine(l.dir) { // its accounts are not those of this machine
		group = 0
	}
	if err := d.shareSocket(group); err != nil {
		d.log.Warn(noSocket, "err", err)
	}
	owner := l.as
	if owner.User == "" && l.image != nil {
		owner = container.ImageAccount(l.dir)
	}
	if err := d.chownDirs(owner, l.Slot); err != nil {
		d.log.Warn("cannot make the program's user the owner of its directories", "user", owner.User, "err", err)
	}
}

// chownedFile is the name of an empty marker file. It exists if no payload has run as root since
// the directories were last chowned to a user. While it exists, the directories need not be chowned
// recursively at each start.
const chownedFile = "given"

// chownDirs makes the payload's user the owner of the payload's directories and log. The user must
// own the log to reopen it as /dev/stderr.
func (d *DirSlot) chownDirs(to command.Account, slot update.Slot) error {
	given := filepath.Join(d.dir, chownedFile)
	again := fsutil.Missing(given)
	switch {
	case os.Getuid() != 0, to.UID == 0 && again:
		return nil
	case to.UID == 0:
		return errors.Join(os.Remove(given), durable.SyncDir(d.dir))
	}
	err := errors.Join(to.Chown(d.cfg.Data, ".", again), to.Chown(d.cfg.Cache, ".", again))
	if err == nil && again {
		err = durable.WriteFile(given, nil, 0o644)
	}
	return errors.Join(err, pythonCache(d.cfg.Cache).chown(to, slot), to.ChownLog(d.cfg.Log))
}

// logBytes returns the size limit of the payload's log.
func (d *DirSlot) logBytes() int64 { return cmp.Or(d.logLimit.Load(), d.cfg.LogBytes) }

// unbufferedOutput makes Python and ROS write each line at once. By default they buffer output that
// does not go to a terminal, and lose it if they are killed.
var unbufferedOutput = []string{"PYTHONUNBUFFERED=1", "RCUTILS_LOGGING_BUFFERED_STREAM=0", "ROSCONSOLE_STDOUT_LINE_BUFFERED=1"}

// environ returns the payload's environment. It consists of this process's environment, the
// payload's variables, and defaults for unset variables that programs expect.
func (d *DirSlot) environ(l *launch) []string {
	if l.compose != nil {
		return l.compose.Env()
	}
	env := command.Environ(command.SystemdVariables...)
	if l.as.UID != 0 {
		env = command.Environ(append([]string{"HOME", "USER", "LOGNAME"}, command.SystemdVariables...)...)
		env = append(env, "USER="+l.as.User, "LOGNAME="+l.as.User)
	}
	env = append(env, d.variables(l)...)
	isSet := func(names ...string) bool {
		return slices.ContainsFunc(env, func(kv string) bool {
			name, value, _ := strings.Cut(kv, "=")
			return value != "" && slices.Contains(names, name)
		})
	}
	if !isSet("HOME") { // systemd sets none for system services
		env = append(env, "HOME="+d.cfg.Data)
	}
	if !isSet("PATH") {
		env = append(env, "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
	}
	if !isSet("LANG", "LC_ALL", "LC_CTYPE") {
		env = append(env, "LANG=C.UTF-8")
	}
	env = append(env, pythonCache(d.cfg.Cache).variable(l.Slot, isSet)...)
	return slices.Concat(env, command.Unset(unbufferedOutput, env), []string{"PWD=" + l.dir})
}

// variables returns the variables configured for the payload, followed by Starling's own.
func (d *DirSlot) variables(l *launch) []string {
	return slices.Concat(d.cfg.Env, variables(l.settings, l.config, d.facts(l)))
}

func (d *DirSlot) facts(l *launch) []string {
	return append(d.ownVariables(l.dir, d.cfg.Data, d.cfg.Cache, l.Release.Version), d.socketVariable())
}

// ownVariables returns the variables that give a payload its directories, component and version.
func (s *slots) ownVariables(slot, data, cache, version string) []string {
	return []string{"STARLING_SLOT=" + slot, "STARLING_DATA=" + data, "STARLING_CACHE=" + cache, "STARLING_COMPONENT=" + s.component, "STARLING_VERSION=" + version}
}
