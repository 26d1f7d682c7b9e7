package install

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
)

// DataConfig configures a Data driver.
type DataConfig struct {
	// Root contains one directory per component.
	Root      string
	Component string
	// Reload is a command that notifies the users of the data after a switch. Exit code 0 means
	// success, 21 retry later and 22 unsafe now. Any other code rolls the release back.
	Reload []string
	// Launcher starts the Reload command.
	Launcher Launcher
	// Env holds the robot's variables, which override the release's.
	Env map[string]string
	// Started, if not zero, is when the reader of the data was started. A file probe ignores older files.
	Started time.Time
	// Logger receives the driver's log; nil discards it.
	Logger *slog.Logger
}

// Data is the driver for components without a program, such as models, maps or sounds. It keeps two
// slots. Other programs read the files through the link "current" and are notified when it changes.
type Data struct {
	slots
	cfg DataConfig
	log *slog.Logger
}

// NewData validates cfg and creates the component's directories.
func NewData(cfg DataConfig) (*Data, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	log := cfg.Logger.With("component", cfg.Component)
	s.config = openConfigStore(s.component, s.dir, cfg.Env, cfg.Launcher, log)
	return &Data{s, cfg, log}, nil
}

// Capabilities reports that the driver needs no program.
func (d *Data) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	c.NoProgram = true
	return c
}

// Find reads the links. It reports the current slot as running.
func (d *Data) Find(context.Context) (Found, error) {
	f := d.links(d.log)
	f.Running, f.Slot = f.Linked, f.Link
	return f, nil
}

// Install prepares p's slot, and checks that its variables can reach the reload command and the probes.
func (d *Data) Install(ctx context.Context, p Payload) error {
	if err := d.slots.Install(ctx, p); err != nil {
		return err
	}
	return d.config.checkRelease(ctx, d.SlotDir(p.Slot), p)
}

// Activate points the link "current" to p's slot and runs the reload command. If the command fails,
// Activate restores the link and runs the command again.
func (d *Data) Activate(ctx context.Context, p Payload, back bool) error {
	before, linked := d.read(linkCurrent)
	if err := d.checkSwitch(p.Slot); err != nil {
		return err
	}
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	err := d.reload(ctx, p)
	if err == nil || back || !linked || before == p.Slot {
		return err
	}
	if undo := errors.Join(d.Switch(before), d.reload(ctx, Payload{Slot: before})); undo != nil {
		d.log.Warn("cannot undo the switch; the installed data may be incomplete", "err", undo)
	}
	return err
}

// Start runs the reload command without moving the link.
func (d *Data) Start(ctx context.Context, p Payload) error { return d.reload(ctx, p) }

func (d *Data) reload(ctx context.Context, p Payload) error {
	ctx = d.config.redacting(ctx, p)
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env})
	facts := []string{
		"STARLING_SLOT=" + d.SlotDir(p.Slot), "STARLING_COMPONENT=" + d.component, "STARLING_VERSION=" + p.Release.Version,
		"STARLING_VERB=reload", // so that the process is not mistaken for a payload
	}
	config := d.config.publish(p, robotenv.Reader{}, s, facts) // the probes need it even without a reload command
	if len(d.cfg.Reload) == 0 {
		return nil // a probe reports unreadable settings
	}
	if err != nil {
		return err
	}
	c := command.Script{
		Name: "reload " + filepath.Base(d.cfg.Reload[0]), Argv: d.cfg.Reload, Dir: d.dir, Launcher: d.cfg.Launcher.impl,
		Env: variables(s, config, facts),
	}
	_, err = c.Run(ctx)
	return err
}

// Environment returns the variables for a program that the caller starts from p's slot, as NAME=value
// pairs. It creates the directories and the settings file that they name.
func (d *Data) Environment(p Payload) ([]string, error) {
	at := d.probePlace()
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env})
	if err = errors.Join(err, durable.MkdirAll(at.Data, 0o700), durable.MkdirAll(at.Cache, 0o700)); err != nil {
		return nil, err
	}
	facts := d.ownVariables(d.SlotDir(p.Slot), at.Data, at.Cache, p.Release.Version)
	return variables(s, d.config.publish(p, robotenv.Reader{}, s, facts), facts), nil
}

// Stop does nothing, because nothing runs.
func (d *Data) Stop(context.Context) error { return nil }

// Exited returns a nil channel, because nothing runs.
func (d *Data) Exited() <-chan Exit { return nil }

// Run blocks until ctx is cancelled.
func (d *Data) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

var _ Driver = (*Data)(nil)
var _ Mover = (*Data)(nil)
