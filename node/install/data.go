package install

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
)

// DataConfig says where a component lies that holds no program, and who uses it.
type DataConfig struct {
	// Root holds a folder for each component.
	Root      string
	Component string
	// Reload is a command that is run when another release is there: it tells those who use the
	// data. Exit code 0 is done, 21 later, 22 unsafe now; anything else and the release goes back.
	Reload []string
	// Launcher starts that command.
	Launcher Launcher
	// Env are the robot's variables, which count more than the release's.
	Env map[string]string
	// Logger hears what the driver does; nil discards.
	Logger *slog.Logger
}

// Data keeps two directories and a link, and runs nothing: models, maps, sounds. Others read it
// at the link current, and are told when it points elsewhere.
type Data struct {
	slots
	cfg DataConfig
	log *slog.Logger
}

// NewData checks cfg and makes the component's folders.
func NewData(cfg DataConfig) (*Data, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Data{s, cfg, cfg.Logger.With("component", cfg.Component)}, nil
}

// Find reads the links. What is current is in use.
func (d *Data) Find(context.Context) (Found, error) {
	f := d.links(d.log)
	f.Running, f.Slot = f.Linked, f.Link
	return f, nil
}

// Activate moves the link, and tells those who use the data. If they refuse, the link points to
// where it was, and they are told that too.
func (d *Data) Activate(ctx context.Context, p Payload, back bool) error {
	before, linked := d.read(linkCurrent)
	if err := d.Switch(p.Slot); err != nil {
		return err
	}
	err := d.reload(ctx, p)
	if err == nil || back || !linked || before == p.Slot {
		return err
	}
	if undo := errors.Join(d.Switch(before), d.reload(ctx, Payload{Slot: before})); undo != nil {
		d.log.Warn("those who use the data may have neither release whole", "err", undo)
	}
	return err
}

// Start tells those who use the data, which lies where it is.
func (d *Data) Start(ctx context.Context, p Payload) error { return d.reload(ctx, p) }

func (d *Data) reload(ctx context.Context, p Payload) error {
	if len(d.cfg.Reload) == 0 {
		return nil
	}
	s, err := settingsIn(d.SlotDir(p.Slot), manifest.Settings{Env: d.cfg.Env})
	if err != nil {
		return err
	}
	c := command.Script{
		Name: "reload " + filepath.Base(d.cfg.Reload[0]), Argv: d.cfg.Reload, Dir: d.dir, Launcher: d.cfg.Launcher,
		Env: variables(s, []string{
			"STARLING_SLOT=" + d.SlotDir(p.Slot), "STARLING_COMPONENT=" + d.component, "STARLING_VERSION=" + p.Release.Version,
			"STARLING_VERB=reload", // else it would be taken for a payload
		}),
	}
	_, err = c.Run(ctx)
	return err
}

// Stop has nothing to do: nothing runs.
func (d *Data) Stop(context.Context) error { return nil }

// Exited never tells anything.
func (d *Data) Exited() <-chan Exit { return nil }

// Run waits until ctx ends.
func (d *Data) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

var _ Driver = (*Data)(nil)
var _ Mover = (*Data)(nil)
