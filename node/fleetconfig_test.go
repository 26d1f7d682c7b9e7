package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/update"
)

// A configuredRobot is the only robot of a swarm. It has the fake programs app and maps, and app has an
// update lock and hooks. A program is unhealthy while its variable MODE is "bad".
type configuredRobot struct {
	*swarm
	app, maps *fakeProgram
	lock      *install.Gate
	hookLog   string
	hooks     string // directory
}

type fakeProgram struct {
	*installtest.Driver
	robotYAML map[string]string
	// starting, if not nil, pauses a start that has values: Start sends on it, and then receives.
	starting chan struct{}
}

func (p *fakeProgram) Start(ctx context.Context, payload install.Payload) error {
	if p.starting != nil && len(payload.Config.Values) > 0 {
		p.starting <- struct{}{}
		<-p.starting
	}
	return p.Driver.Start(ctx, payload)
}

func (p *fakeProgram) Variables(update.Slot) (release, robot map[string]string, err error) {
	return nil, p.robotYAML, nil
}

func (p *fakeProgram) values() map[string]string {
	if payload, running := p.Running(); running && payload.Config != nil {
		return payload.Config.Values
	}
	return nil
}

func (p *fakeProgram) Probe(context.Context) error {
	if p.values()["MODE"] == "bad" {
		return errors.New("no such mode")
	}
	return nil
}

func newConfiguredRobot(t *testing.T) *configuredRobot {
	slowtest.Skip(t)
	t.Parallel()
	r := &configuredRobot{swarm: &swarm{t: t, secondComponent: "maps"}, hookLog: filepath.Join(t.TempDir(), "log")}
	r.begin(3*time.Minute, 1, "1.0.0", "maps/1.0.0")
	r.wait("the robot has joined", func() bool { return r.op.Status().Members.Alive == 2 })
	var err error
	r.lock, err = install.NewGate(install.GateHold, filepath.Join(t.TempDir(), "gate"))
	require.NoError(t, err)
	hooks := t.TempDir()
	r.hooks = hooks
	for _, point := range []string{"quiesce", "pre-activate", "commit"} {
		require.NoError(t, os.Mkdir(filepath.Join(hooks, point), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(hooks, point, "10-log"), fmt.Appendf(nil, "#!/bin/sh\necho %s >> %s\n", point, r.hookLog), 0o755))
	}
	slots := filepath.Join(r.robots[0].cfg.Dir, "slots")
	r.app = &fakeProgram{Driver: installtest.New(filepath.Join(slots, "app"), nil)}
	r.maps = &fakeProgram{Driver: installtest.New(filepath.Join(slots, "maps"), nil), robotYAML: map[string]string{"MODE": "local"}}
	r.restartNode(func(cfg *Config) {
		of := func(name string, p *fakeProgram) Component {
			watch := install.Watch{Name: "health", Prober: p, Every: 50 * time.Millisecond, FailAfter: 1}
			return Component{Name: name, Installer: p, MinHealthy: time.Second, HealthyDeadline: time.Minute, Watches: []install.Watch{watch}}
		}
		cfg.Components = []Component{of("app", r.app), of("maps", r.maps)}
		cfg.Components[0].Gate, cfg.Components[0].Hooks, cfg.Components[1].Watches = r.lock, install.Hooks{Dir: hooks}, nil
	})
	require.NoError(t, r.op.Begin(r.ctx, 1))
	r.wait("1.0.0 runs", r.all("1.0.0"))
	return r
}

// restartNode stops the robot's node, calls the function, and starts the node again.
func (r *configuredRobot) restartNode(meanwhile func(*Config)) {
	old := r.robots[0]
	r.wait("the robot is ready", old.cluster.IsReady)
	old.stop()
	<-old.gone
	cfg := old.cfg
	cfg.Invite = nil
	meanwhile(&cfg)
	r.robots[0] = r.start(cfg)
	r.wait("the robot is ready again", r.robots[0].cluster.IsReady)
}

// apply starts the rollout of a configuration with one setting and one secret.
func (r *configuredRobot) apply(mode string) manifest.Ref {
	password, err := fleetconfig.NewSecret("hunter2", []envelope.Key{envelope.KeyOf(r.owner)})
	require.NoError(r.t, err)
	entries := []fleetconfig.Entry{{Name: "MODE", Value: mode}, {Name: "PASSWORD", Secret: password, Component: "app"}}
	doc, err := fleetconfig.New(entries, r.op.cluster.ReadyView().Roster.Robots())
	require.NoError(r.t, err)
	require.NoError(r.t, doc.Seal(func(s *fleetconfig.Secret) (string, error) { return s.Open(r.owner) }))
	data, err := doc.Encode()
	require.NoError(r.t, err)
	dir, star := r.t.TempDir(), filepath.Join(r.t.TempDir(), "config.star")
	require.NoError(r.t, os.WriteFile(filepath.Join(dir, fleetconfig.File), data, 0o644))
	r.counter++
	rel, err := bundle.Build(r.ctx, bundle.Spec{
		Component: fleetconfig.Component, Version: fmt.Sprint(r.counter), Counter: r.counter,
		Variants: []bundle.VariantSpec{{Name: "all", Path: dir, Driver: fleetconfig.Component, Requires: []string{fleetconfig.Component}}},
	}, r.owner, star, nil)
	require.NoError(r.t, err)
	r.publish(rel, star)
	r.rollOut(rel)
	return rel.Ref()
}

func (r *configuredRobot) awaitRollout(release manifest.Ref, status order.Status) *order.Rollout {
	var last *order.Rollout
	r.wait("the rollout is "+status.String(), func() bool {
		last = r.op.cluster.ReadyView().Order.Rollout
		return last != nil && last.Release == release && last.Status == status
	})
	return last
}

func (r *configuredRobot) awaitConfig(what string, cond func(component.Snapshot) bool) {
	r.wait(what, func() bool {
		c := r.robots[0].programs.Config.Load()
		return c != nil && cond(c.Status())
	})
}

func (r *configuredRobot) awaitMode(mode string) {
	r.wait("app runs in mode "+mode, func() bool { return r.app.values()["MODE"] == mode })
}

func TestSettingsRestartOnlyAffectedProgramsUnderTheirLock(t *testing.T) {
	r := newConfiguredRobot(t)
	require.NoDirExists(t, filepath.Join(r.robots[0].cfg.Dir, "slots", fleetconfig.Component), "a swarm without settings stores none")
	require.Equal(t, &install.RobotConfig{Robot: "r01", Swarm: "orchard-3", Labels: r.robots[0].cluster.View().Me().Labels}, r.app.Starts()[0].Config)
	require.NoError(t, r.lock.Hold("mission", time.Hour, "airborne"))

	first := r.apply("fast")
	r.awaitConfig("the settings wait", func(s component.Snapshot) bool { return s.Phase == member.Staged && s.Held })
	require.Equal(t, "app: held by mission: airborne", r.robots[0].programs.Config.Load().Lock().Reason)
	require.Len(t, r.app.Starts(), 1)

	require.NoError(t, os.Remove(r.hookLog))
	require.NoError(t, r.lock.Release("mission"))
	r.awaitRollout(first, order.Finished)
	require.Equal(t, map[string]string{"MODE": "fast", "PASSWORD": "hunter2"}, r.app.values())
	require.Equal(t, []string{"PASSWORD"}, r.app.Starts()[1].Config.Secrets)
	require.Len(t, r.app.Starts(), 2)
	require.Len(t, r.maps.Starts(), 1, "its robot.yaml overrides the only value")
	hooks, err := os.ReadFile(r.hookLog)
	require.NoError(t, err)
	require.Equal(t, []string{"quiesce", "pre-activate", "commit"}, strings.Fields(string(hooks)))

	require.Contains(t, r.awaitRollout(r.apply("bad"), order.Reverted).Reason, "no such mode")
	r.awaitMode("fast")
	require.Equal(t, "1.0.0", r.robots[0].programs.Named("app").Status().Committed.Version)
	require.Len(t, r.maps.Starts(), 1)
}

// holdHook makes a hook block. It returns functions that wait until the hook runs, and that end it.
func (r *configuredRobot) holdHook(point string) (await, end func()) {
	running, hook := filepath.Join(r.t.TempDir(), "running"), filepath.Join(r.hooks, point, "20-slow")
	require.NoError(r.t, os.WriteFile(hook, fmt.Appendf(nil, "#!/bin/sh\ntouch %[1]s\nwhile [ -e %[1]s ]; do sleep 0.05; done\n", running), 0o755))
	await = func() { r.wait("the hook runs", func() bool { _, err := os.Stat(running); return err == nil }) }
	return await, func() { require.NoError(r.t, errors.Join(os.Remove(hook), os.Remove(running))) }
}

func TestSettingsWaitForALockThatClosesDuringTheHooks(t *testing.T) {
	r := newConfiguredRobot(t)
	awaitHook, endHook := r.holdHook("pre-activate")
	r.apply("fast")
	awaitHook()
	require.NoError(t, r.lock.Hold("mission", time.Hour, "airborne"))
	endHook()
	r.awaitConfig("the switch has ended", func(s component.Snapshot) bool { return s.Phase != member.Trial })
	require.Len(t, r.app.Starts(), 1)
	require.NoError(t, r.lock.Release("mission"))
	r.awaitMode("fast")
}

func TestSettingsWaitForAWindowThatClosesDuringTheHooks(t *testing.T) {
	r := newConfiguredRobot(t)
	var closed atomic.Bool
	r.restartNode(func(cfg *Config) {
		cfg.Window, cfg.ClockSynchronized = "00:00-24:00 UTC", func() bool { return !closed.Load() }
	})
	awaitHook, endHook := r.holdHook("pre-activate")
	r.apply("fast")
	awaitHook()
	closed.Store(true)
	endHook()
	r.awaitConfig("the switch has ended", func(s component.Snapshot) bool { return s.Phase != member.Trial })
	require.Len(t, r.app.Starts(), 1)
}

func TestSettingsAndRemoteCommandsTakeTurns(t *testing.T) {
	r := newConfiguredRobot(t)
	app := r.robots[0].programs.Named("app")
	r.app.starting = make(chan struct{})
	awaitHook, endHook := r.holdHook("quiesce")
	restarted := make(chan error, 1)
	go func() { restarted <- app.Control(r.ctx, control.Restart, cause.Cause{}) }()
	awaitHook()
	r.apply("fast")
	r.awaitConfig("the settings wait", func(s component.Snapshot) bool { return s.Phase == member.Staged && s.Held })
	endHook()
	require.NoError(t, <-restarted)

	<-r.app.starting
	require.ErrorIs(t, app.Control(r.ctx, control.Stop, cause.Cause{Code: cause.StoppedRemotely}), component.ErrSwitching)
	r.app.starting <- struct{}{}
	r.awaitMode("fast")
}

func TestANewRobotWaitsForItsSecretsButNotForItsWindow(t *testing.T) {
	r := newConfiguredRobot(t)
	first := r.apply("fast")
	r.awaitRollout(first, order.Finished)
	opens := time.Now().UTC().Add(6 * time.Hour)
	r.window = opens.Format("15:04-") + opens.Add(time.Hour).Format("15:04 UTC")
	added := r.addRobot("r02")
	app := added.programs.Named("app")
	r.wait("the program waits", func() bool { return app.Status().Cause.Code == cause.AwaitsSecrets })
	r.wait("the settings are installed", func() bool { return added.programs.Config.Load().Status().Committed == first })
	r.wait("the program without secrets is installed", func() bool { return !added.programs.Named("maps").Status().Committed.IsZero() })
	require.Zero(t, app.Status().Running)

	sealed := r.apply("fast")
	r.wait("1.0.0 runs", r.all("1.0.0"))
	r.wait("the settings follow", func() bool { return added.programs.Config.Load().Status().Committed == sealed })
}

func TestSettingsSurviveRestartsAndDamage(t *testing.T) {
	r := newConfiguredRobot(t)
	r.awaitRollout(r.apply("fast"), order.Finished)
	dir := r.robots[0].cfg.Dir
	settled := func(s component.Snapshot) bool { return s.Program == member.ProgramRunning }

	r.restartNode(func(*Config) {})
	r.awaitConfig("the settings are adopted", settled)
	require.Len(t, r.app.Starts(), 2, "a restart of the node restarts no program")

	r.restartNode(func(*Config) { r.app.PowerOff() })
	r.awaitConfig("the settings are adopted after a power cut", settled)
	r.awaitMode("fast")
	require.Len(t, r.app.Starts(), 3)
	require.Equal(t, "r01", r.app.Starts()[2].Config.Robot)

	// Without the record of the last start, the node must assume that a switch was interrupted.
	require.NoError(t, r.lock.Hold("mission", time.Hour, "airborne"))
	r.restartNode(func(*Config) {
		require.NoError(t, os.Remove(filepath.Join(dir, "state", fleetconfig.Component, "programs")))
	})
	r.awaitConfig("the restart waits", func(s component.Snapshot) bool { return strings.Contains(s.Stopped, "airborne") })
	require.Len(t, r.app.Starts(), 3)
	require.NoError(t, r.lock.Release("mission"))
	r.awaitConfig("the switch is complete", settled)
	require.Len(t, r.app.Starts(), 4)

	r.restartNode(func(*Config) {
		path := filepath.Join(dir, "slots", fleetconfig.Component, "current", fleetconfig.File)
		data, err := os.ReadFile(path)
		require.NoError(t, errors.Join(err, os.Chmod(path, 0o644)))
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(data), `"fast"`, `"fist"`, 1)), 0o644))
		r.app.PowerOff()
	})
	require.Equal(t, redact.Mask, r.robots[0].cluster.Secrets.String("hunter2"), "the secret is known without the slot")
	r.awaitConfig("the image is repaired", func(s component.Snapshot) bool { return settled(s) && s.Committed != update.Packaged })
	for _, start := range r.app.Starts()[4:] {
		require.True(t, start.Config == nil || start.Config.Values["MODE"] == "fast", "a program got a damaged value")
	}
	r.app.Crash()
	r.awaitMode("fast")
}

func TestCrashLoopRollsBackTheSettingsAndNotTheRelease(t *testing.T) {
	r := newConfiguredRobot(t)
	r.awaitRollout(r.apply("fast"), order.Finished)
	second := r.apply("slow")
	r.awaitRollout(second, order.Finished)
	for i := range uint16(3) {
		starts := len(r.app.Starts())
		r.app.Crash()
		// Exits in quick succession count as one.
		r.awaitConfig("the exit is counted", func(s component.Snapshot) bool { return s.Crashes > i })
		r.wait("app runs again", func() bool { return len(r.app.Starts()) > starts })
	}
	r.awaitMode("fast")
	r.awaitConfig("the failure is reported", func(s component.Snapshot) bool { return s.Release == second && s.Result == member.Failed })
	require.NotEqual(t, member.Failed, r.robots[0].programs.Named("app").Status().Result)
}

func TestOperatorRollsBackCompletedSettings(t *testing.T) {
	r := newConfiguredRobot(t)
	r.awaitRollout(r.apply("fast"), order.Finished)
	second := r.apply("slow")
	id := r.awaitRollout(second, order.Finished).ID
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: "orchard-3", Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbRollback, Rollout: id}
	require.NoError(t, r.op.Propose(r.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(r.operator).Encode()}))
	r.awaitMode("fast")

	// The next apply reads the blocked version, so the collector must leave its image alone.
	r.awaitRollout(second, order.Reverted)
	_, err := r.op.Collect(r.ctx, false)
	require.NoError(t, err)
	removed, err := r.op.RemoveRelease(r.ctx, fleetconfig.Component, second.Version)
	require.NoError(t, err, "the image is still stored")
	cache, image, protected := r.op.images.Cache, removed.Removed[0].Image, false
	defer cache.Watch(image, func() { protected = cache.Refs.InUse(image) })()
	_, err = r.op.FleetConfig(r.ctx, second.Version)
	require.NoError(t, err)
	require.True(t, protected, "a downloaded image is protected until it has been read")
}

func TestSettingsThatSystemdRejectsAreDeferred(t *testing.T) {
	r := newConfiguredRobot(t)
	r.restartNode(func(cfg *Config) {
		unit, err := install.NewUnit(install.UnitConfig{
			Root: filepath.Join(cfg.Dir, "slots"), Component: "nav", Unit: "nav.service", UnitDirs: []string{t.TempDir()},
			Systemctl: func(context.Context, ...string) ([]byte, error) {
				return []byte("Version=245.4\nLoadState=loaded\nActiveState=inactive\n"), nil
			},
		})
		require.NoError(t, err)
		cfg.Components = append(cfg.Components, Component{Name: "nav", Installer: unit})
	})
	starts := len(r.app.Starts())
	r.apply("fast\r\n")
	r.awaitConfig("the settings are deferred", func(s component.Snapshot) bool { return s.Result == member.Deferred || s.Phase == member.Trial })
	require.Contains(t, r.robots[0].programs.Config.Load().Status().Reason, "MODE has a carriage return")
	require.Len(t, r.app.Starts(), starts)
}
