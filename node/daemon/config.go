// Package daemon runs a node as its own process. It converts a configuration file to a node.Config,
// serves the local API, reports to systemd, and leaves the swarm gracefully on shutdown.
//
// The commands starlingd and "starling agent" are thin wrappers around it.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/join"
)

// Config converts a loaded configuration to a node.Config. If the state directory does not belong
// to a swarm yet, Config reads the invite. It creates the probes, update locks, hooks and drivers,
// and the drivers create their directories.
//
// After an error, the result still has the valid components, so that installed programs can run
// (see node.StartPrograms). Errors wrap config.ErrConfig or join.ErrInvite, or come from the file
// system.
func Config(c *config.Config, log *slog.Logger) (node.Config, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	out := node.Config{
		Dir: c.Dir, Name: name(c), Named: c.Name != "", Gossip: c.Listen.Gossip, Bulk: c.Listen.Bulk, Control: c.Listen.Control,
		Network: node.OSNetwork{Unmarked: c.Network.Unmarked, Hidden: c.Network.Hidden}, Advertise: c.Advertise, Profile: c.Profile, ReserveBytes: int64(c.Reserve), Log: log,
		UploadBytesPerSec: int64(c.Transfer.MaxRate.Up), DownloadBytesPerSec: int64(c.Transfer.MaxRate.Down),
		PeerBytesPerSec: int64(c.Transfer.MaxRate.Peer), ControlBytesPerSec: int64(c.Transfer.MaxRate.Control), Interfaces: c.Transfer.Interfaces,
		CongestionControl: c.Transfer.CongestionControl, FormerName: c.FormerName(),
		OutboundOnly: c.Network.OutboundOnly, Metered: c.Network.Metered.Always(), MeteredInterfaces: c.Network.Metered.Interfaces(),
		Addresses: c.Network.Addresses.Items(), InterfaceKinds: interfaceKinds(c.Network.Interfaces),
	}
	out.StoreHigh, out.StoreLow = node.Watermark(c.Store.High), node.Watermark(c.Store.Low)
	out.AuditBytes, out.AuditKeep = int64(c.Audit.Size), c.Audit.Keep
	out.Measure, out.Window = measure(c, log), c.Window
	if !c.TrustClock {
		out.ClockSynchronized = clockSynchronized(queryClock, log)
	}
	for _, w := range c.Transfer.OnlyWhen {
		out.OnlyWhen = append(out.OnlyWhen, node.Condition(w))
	}
	invite, err := Invite(c)
	if err != nil && !exists(filepath.Join(c.Dir, "state")) {
		return out, err // no program is installed
	}
	out.Invite = invite
	if c.Base {
		return out, err
	}
	out.AddComponent = addedComponent(c, log)
	errs := []error{err}
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		comp, err := component(c, name, c.Components[name], install.ProgramsOnly, log)
		if err != nil {
			errs = append(errs, fmt.Errorf("%w: components.%s: %w", config.ErrConfig, name, err))
			continue
		}
		out.Components = append(out.Components, comp)
		allowTraversal(c.Dir, c.Components[name].Dir)
	}
	return out, errors.Join(errs...)
}

// Invite reads the invite that the configuration names. It returns nil if there is none, or if the
// directory has already joined a swarm. If the configuration names a swarm, the invite must match
// it.
func Invite(c *config.Config) (*join.Invite, error) {
	swarm, err := node.SwarmOf(c.Dir)
	switch {
	case err == nil && !allowsSwarm(c, swarm):
		return nil, fmt.Errorf("%w: %s belongs to swarm %q, but the configuration specifies swarm %q", config.ErrConfig, c.Dir, swarm, c.Swarm)
	case err == nil:
		return nil, nil
	case !errors.Is(err, node.ErrNotJoined):
		return nil, nil // node.New reports the error after starting the components
	case c.Join == "":
		return nil, nil // node.New reports how to join
	}
	in, err := os.Open(c.Join)
	if err != nil {
		return nil, fmt.Errorf("%w: %w; to create an invite, run on the operator's laptop: starling invite", config.ErrConfig, err)
	}
	defer in.Close()
	data, err := bounded.Read(in, c.Join, "an invite", join.MaxInviteBytes)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, fmt.Errorf("%w: %w", join.ErrInvite, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the invite %s: %w", c.Join, err)
	}
	i, err := join.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Join, err)
	}
	return i, checkSwarm(c, i)
}

// checkSwarm returns an error if the configuration and the invite name different swarms.
func checkSwarm(c *config.Config, i *join.Invite) error {
	if allowsSwarm(c, i.Swarm) {
		return nil
	}
	return fmt.Errorf("%w: the invite %s is for swarm %q, but the configuration specifies swarm %q", config.ErrConfig, cmp.Or(c.Join, i.ID), i.Swarm, c.Swarm)
}

// allowsSwarm reports whether the configuration names no swarm, or the one with this ID. It may omit
// the ID's random suffix, as --swarm and $STARLING_SWARM on a laptop do.
func allowsSwarm(c *config.Config, id string) bool {
	return c.Swarm == "" || c.Swarm == id || c.Swarm == strings.TrimSuffix(id, path.Ext(id))
}

// name returns the member name that the robot requests. If no name is configured, it returns the
// host name, or "robot" if the host name is not a valid member name.
func name(c *config.Config) string {
	if c.Name != "" {
		return c.Name
	}
	host, err := os.Hostname()
	if err != nil {
		return "robot"
	}
	host, _, _ = strings.Cut(strings.ToLower(host), ".")
	if len(host) > 32 {
		host = host[:32]
	}
	if !manifest.ValidName(host) {
		return "robot"
	}
	return host
}

// place holds the directories of a component.
type place struct {
	root    string // holds <component>/{a,b,current,…}
	current string // the current slot
	data    string // $STARLING_DATA
	cache   string // $STARLING_CACHE
}

// placeOf returns the directories of the named component. The slots are in <dir>/<name>. If the
// last element of dir is already the component's name, which is the default, the slots are in dir
// itself.
func placeOf(name, dir string) place {
	root := dir
	if filepath.Base(dir) == name {
		root = filepath.Dir(dir)
	}
	dir = filepath.Join(root, name)
	return place{root, filepath.Join(dir, "current"), filepath.Join(dir, "data"), filepath.Join(dir, "cache")}
}

func component(c *config.Config, name string, cc config.Component, contents install.Contents, log *slog.Logger) (node.Component, error) {
	by := launcher(name, cc.Dir, log.With("component", name))
	if by == (install.Launcher{}) && len(cc.Service) > 0 {
		log.Warn("the program does not run under systemd, so its service properties are ignored", "component", name)
	}
	out := node.Component{Name: name, Hooks: install.Hooks{Dir: cc.Hooks, Launcher: by}, MinHealthy: cc.MinHealthy, HealthyDeadline: cc.HealthyDeadline}
	p := placeOf(name, cc.Dir)
	var err error
	switch {
	case cc.Driver == "exec":
		// The script tracks the current slot itself, so there is no link "current".
		p = place{root: cc.Dir, current: cc.Dir, data: filepath.Join(cc.Dir, "data"), cache: filepath.Join(cc.Dir, "cache")}
		can := install.Capabilities{Atomic: slices.Contains(cc.Can, "atomic"), AB: slices.Contains(cc.Can, "ab"), Reboot: slices.Contains(cc.Can, "reboot")}
		out.Installer, err = install.NewScript(install.ScriptConfig{Path: cc.Script, Root: cc.Dir, Component: name, Can: can, Launcher: by, Settings: new(cc.Settings()), Logger: log})
	case cc.Driver == "data":
		out.MinHealthy = cmp.Or(cc.MinHealthy, time.Second) // there is no program to observe for longer
		out.Installer, err = install.NewData(install.DataConfig{Root: p.root, Component: name, Reload: cc.Reload, Env: cc.Env, Launcher: by, Logger: log})
	case cc.Unit != "":
		out.Installer, err = install.NewUnit(install.UnitConfig{Root: p.root, Component: name, Unit: cc.Unit, Env: cc.Env, StopSignal: cc.Settings().StopSignal, Launcher: by, Logger: log})
	default:
		out.Installer, err = install.NewDirSlot(install.DirSlotConfig{
			Root: p.root, Component: name, Run: cc.Run, Contents: contents, Data: p.data, Cache: p.cache,
			Launcher: by, Service: cc.Service, Settings: cc.Settings(),
			Engine: cc.Container.Engine, ContainerOptions: cc.Container.Options, Logger: log,
		})
	}
	if err != nil {
		return out, err
	}
	out.Watches = install.ProbePlace{Component: name, Slot: p.current, Data: p.data, Cache: p.cache, Launcher: by}.Watches(cc.Settings())
	if out.Gate, err = gate(c, name, cc.Gate.Mode, log); err != nil {
		return out, err
	}
	return out, nil
}

// systemdTimeout limits the requests to systemd that precede starting programs.
const systemdTimeout = 10 * time.Second

// launcher returns the Launcher for a component's processes. If this node runs as root under a
// recent enough systemd, the processes run as systemd services. Otherwise they run as child
// processes. An unresponsive systemd does not cause a fallback to child processes, because a child
// process would inherit the node's sandbox.
func launcher(component, dir string, log *slog.Logger) install.Launcher {
	if !underSystemd(os.Environ()) || os.Getuid() != 0 || !exists("/run/systemd/system") { // sd_booted(3)
		return install.Launcher{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), systemdTimeout) // Config takes no context
	defer cancel()
	if err := install.CheckSystemd(ctx); errors.Is(err, install.ErrOldSystemd) {
		log.Info("running programs as child processes instead of systemd services", "err", err)
		return install.Launcher{}
	}
	l := install.SystemdLauncher(component, dir)
	if err := l.Sweep(ctx); err != nil {
		log.Warn("scripts started by the previous daemon may still be running", "err", err)
	}
	return l
}

// gate returns a component's update lock. The application's holds on the lock are stored in the
// component's state directory.
func gate(c *config.Config, name, mode string, log *slog.Logger) (*install.Gate, error) {
	path := gatePath(c, name)
	switch mode {
	case "":
		return install.NewReleaseGate(install.GateNone, path), nil
	case manifest.NoLock:
		return install.NewGate(install.GateNone, "")
	case string(install.GateHold):
		if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil { // the installed release must run regardless
			log.Warn("cannot store the update lock; it will be lost at a restart", "component", name, "err", err)
		}
	}
	return install.NewGate(install.GateMode(mode), path)
}

func gatePath(c *config.Config, component string) string {
	return filepath.Join(c.Dir, "state", component, "gate")
}

// Logger returns a logger that writes to w as configured, in a more readable format if w is the
// systemd journal. Repeated warnings are rate-limited, except at level debug. An invalid
// configuration yields an error that wraps config.ErrConfig.
func Logger(c config.Log, w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.Level)); err != nil {
		return nil, fmt.Errorf("%w: log.level %q: expected debug, info, warn or error", config.ErrConfig, c.Level)
	}
	opts := &slog.HandlerOptions{Level: level}
	var to slog.Handler
	switch {
	case c.Format == "json":
		to = slog.NewJSONHandler(w, opts)
	case c.Format == "text" && isJournal(w):
		to = newJournal(w, level)
	case c.Format == "text":
		to = slog.NewTextHandler(w, opts)
	default:
		return nil, fmt.Errorf("%w: log.format %q: expected text or json", config.ErrConfig, c.Format)
	}
	to, ring := withRing(to, level)
	if level > slog.LevelDebug {
		to = newDedupHandler(to)
	}
	secrets := &redact.Known{}
	return slog.New(logs.Handler{Handler: secrets.Handler(to), Ring: ring, Secrets: secrets}), nil
}

func interfaceKinds(k config.InterfaceKinds) map[string]node.InterfaceKind {
	out := map[string]node.InterfaceKind{}
	for kind, names := range map[node.InterfaceKind]config.List{
		node.InterfaceWired: k.Wired, node.InterfaceWireless: k.Wireless, node.InterfaceTunnel: k.Tunnel, node.InterfaceCellular: k.Cellular,
	} {
		for _, name := range names.Items() {
			out[name] = kind
		}
	}
	return out
}

// measure returns the node's metric settings: the machine's built-in metrics and the configured
// sources. The commands of the sources are started like probes, outside the node's sandbox.
func measure(c *config.Config, log *slog.Logger) node.Measure {
	m := c.Measure.Manifest()
	if m.Every == 0 && c.Profile == "local" { // local experiments have soak times of seconds
		m.Every = time.Second
	}
	var by install.Launcher
	if slices.ContainsFunc(m.Sources, func(s manifest.Source) bool { return len(s.Exec) > 0 }) {
		by = launcher("measure", c.Dir, log)
	}
	return node.Measure{Root: "/", Measures: install.MachineMeasures(m, "/", by)}
}
