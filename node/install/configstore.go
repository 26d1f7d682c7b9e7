package install

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// A configStore turns Payload.Config into the configuration of a driver's payload.
type configStore struct {
	*robotenv.Store
	robot map[string]string // the robot's own variables
	// systemd is nil unless systemd starts the payload or its commands.
	systemd systemd.VersionFunc
	log     *slog.Logger
}

func openConfigStore(component, dir string, robot map[string]string, by Launcher, log *slog.Logger) *configStore {
	s := &configStore{Store: robotenv.Open(dir, spareDir(component, dir, by), log), robot: robot, log: log}
	if command.UsesSystemd(by.impl) {
		s.systemd = systemd.Version
	}
	return s
}

// spareDir returns a directory that stays writable if the disk is full or read-only, or "" if there is
// none.
func spareDir(component, dir string, by Launcher) string {
	if !command.UsesSystemd(by.impl) {
		return ""
	}
	return filepath.Join(systemd.RunDir, "starling-"+command.InstanceName(component, dir)+".config")
}

// of returns the configuration for p. The last start supplies whatever p lacks.
func (s *configStore) of(p Payload) robotenv.Config {
	c := s.Last()
	if p.Config != nil {
		c.Values, c.Secrets, c.Overridden = p.Config.Values, p.Config.Secrets, nil
	}
	if p.Config != nil && p.Config.Robot != "" {
		c.Robot, c.Swarm, c.Labels = p.Config.Robot, p.Config.Swarm, p.Config.Labels
	}
	return c.Without(s.robot)
}

// running returns the configuration of the payload that was started last.
func (s *configStore) running() robotenv.Config { return s.of(Payload{}) }

// publish writes the settings file for a start of p, and returns p's configuration. The other
// parameters are those of the function variables.
func (s *configStore) publish(p Payload, r robotenv.Reader, settings manifest.Settings, facts []string) robotenv.Config {
	c := s.Plan(s.of(p), r)
	return s.Save(c, effective(settings, c, facts), r)
}

// redacting returns a context in which the output of commands and probes lacks the secrets of p and of
// the running payload.
func (s *configStore) redacting(ctx context.Context, p Payload) context.Context {
	return redact.NewContext(ctx, s.Redactor(s.of(p)))
}

// checkRelease defers p, which is in dir, if systemd would reject one of its variables. It never defers
// a rollback.
func (s *configStore) checkRelease(ctx context.Context, dir string, p Payload) error {
	if s.systemd == nil || p.Rollback {
		return nil
	}
	settings, _ := settingsIn(dir, manifest.Settings{Env: s.robot}) // the start or a probe reports unreadable settings
	return s.check(ctx, variables(settings, s.of(p), nil))
}

func (s *configStore) check(ctx context.Context, env []string) error {
	if _, omitted := systemd.Environment(ctx, env, s.systemd); omitted != nil {
		return outcome.Refuse(omitted.Error(), ErrUnable, ErrLater)
	}
	return nil
}

// environmentFile formats env for systemd. An installed release must start even if systemd rejects a
// variable, for example one that was added to robot.yaml, so that only causes a warning.
func (s *configStore) environmentFile(ctx context.Context, env []string) string {
	file, omitted := systemd.Environment(ctx, env, s.systemd)
	if omitted != nil {
		s.log.Warn("the program starts without some of its variables", "err", omitted)
	}
	return file
}

// CheckValues returns an error that wraps ErrLater if a driver cannot pass these values of the fleet
// configuration to its payload. The error names the variables, but quotes no value. CheckValues may be
// called from any goroutine.
func CheckValues(ctx context.Context, driver Driver, values map[string]string) error {
	d, ok := driver.(configured)
	if !ok || d.configs().systemd == nil {
		return nil
	}
	c := robotenv.Config{Values: values}.Without(d.configs().robot)
	return d.configs().check(ctx, variables(manifest.Settings{}, c, nil))
}

// variablesIn implements Configurable for the release in dir.
func (s *configStore) variablesIn(dir string) (release, robot map[string]string, err error) {
	settings, err := settingsIn(dir, manifest.Settings{})
	return settings.Env, maps.Clone(s.robot), err
}

// A configured driver has a configStore.
type configured interface{ configs() *configStore }

func (s *slots) configs() *configStore  { return s.config }
func (d *Script) configs() *configStore { return d.config }

// Variables implements Configurable.
func (s *slots) Variables(slot update.Slot) (release, robot map[string]string, err error) {
	return s.config.variablesIn(s.SlotDir(slot))
}

// Variables implements Configurable.
func (d *Script) Variables(s update.Slot) (release, robot map[string]string, err error) {
	return d.config.variablesIn(d.SlotDir(s))
}

// settingsReader describes the reader of the settings file of l.
func (d *DirSlot) settingsReader(l *launch) robotenv.Reader {
	r := robotenv.Reader{UID: l.as.UID, Container: container.NeedsEngine(l.dir)}
	if l.as.User == "" && d.service.Enabled {
		r.UID = uidOf(d.cfg.Service["User"])
	}
	return r
}

// uidOf returns the ID of a systemd service's user. It returns 0, root's ID, for an unknown name such as
// that of a DynamicUser.
func uidOf(user string) uint32 {
	as, _ := command.LookupAccount(manifest.Settings{User: user})
	return as.UID
}

// publishConfig writes the settings file of l, and updates l if the file is not at the planned path.
func (d *DirSlot) publishConfig(ctx context.Context, l *launch) error {
	if d.config.DropsSecret(l.config) {
		d.removeOutdatedCopies(l)
	}
	planned := l.config.File
	l.config = d.config.publish(l.Payload, d.settingsReader(l), l.settings, d.facts(l))
	if l.compose == nil || l.config.File == planned {
		return nil
	}
	return d.loadCompose(ctx, l)
}

// removeOutdatedCopies removes the files with variables that the start of l does not replace.
func (d *DirSlot) removeOutdatedCopies(l *launch) {
	err := errors.Join(os.RemoveAll(d.containers.RenderedDir(l.Slot.Other())), fsutil.Remove(unit.EnvironmentFile(d.dir)))
	if l.compose == nil {
		err = errors.Join(err, os.RemoveAll(d.containers.RenderedDir(l.Slot)))
	}
	if d.service.Enabled {
		err = errors.Join(err, fsutil.Remove(d.service.EnvironmentFile()))
	}
	if err != nil {
		d.log.Warn("cannot remove a file with an outdated secret", "err", err)
	}
}
