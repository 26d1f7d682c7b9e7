// Package install carries out the decisions of the state machine in package update. It switches
// slots, starts and monitors payloads, and runs hooks and probes. A payload is whatever a release
// runs.
//
// A Driver implements one way to install a component:
//
//   - DirSlot keeps two slots and runs their contents: a program (as a process or a systemd
//     service), a container image, or a compose file with its images.
//   - Unit keeps two slots and lets the user's systemd unit run the payload.
//   - Data keeps two slots and runs nothing. Other programs read the files.
//   - Script delegates everything to the user's script.
//
// With every driver the payload outlives this process, and the next process adopts it. A payload
// that was stopped manually stays stopped until it is started manually or the robot reboots (see
// Attended).
//
// A release may include settings (manifest.Settings), which drivers read from its slot. A Launcher
// starts all processes, under systemd as transient services.
//
//	d, err := install.NewDirSlot(install.DirSlotConfig{Root: root, Component: "app"})
//	go d.Run(ctx)                       // monitors the payload
//	p := install.Payload{Slot: update.B, Run: []string{"bin/nav"}}
//	err = d.Activate(ctx, p, false)     // stops, moves the link, starts
//	exit := <-d.Exited()                // the payload exited on its own
//
// Hooks are scripts that can defer a switch. Probes check the payload's health. Gate is the update
// lock that the application controls.
package install

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

var (
	// ErrLater is wrapped when an operation should be retried later. The update is deferred and
	// does not count as failed.
	ErrLater = outcome.ErrLater
	// ErrUnsafe is wrapped when a script reports that the robot is not in a safe state. The update
	// is deferred and the operator is informed.
	ErrUnsafe = outcome.ErrUnsafe
	// ErrStopped is wrapped when the payload was stopped manually. The driver starts nothing until
	// it is started manually.
	ErrStopped = outcome.ErrStopped
	// ErrUnable is wrapped when this robot cannot start any release, for example because the unit
	// is missing or masked. The release is not at fault, and an operator must act.
	ErrUnable = outcome.ErrUnable
	// ErrNoCommand is returned by Start when neither the release nor the configuration has a
	// command.
	ErrNoCommand = outcome.ErrNoCommand
)

// Capabilities describes what a driver supports. Plans and variants may require capabilities by
// name.
type Capabilities struct {
	Atomic bool // a switch is all-or-nothing, even across a power cut
	AB     bool // the old release stays intact next to the new one
	Revert bool // the driver can roll back
	Reboot bool // a switch requires a reboot
	// Container is set if the driver runs container images.
	Container bool
	// Compose is set if the driver runs compose files.
	Compose bool
	// Agent is set if the driver runs only releases of Starling itself.
	Agent bool
	// FleetConfig is set if the driver applies only releases of the fleet configuration.
	FleetConfig bool
	// Settings is set if the driver applies a release's settings. Limits is set if the kernel
	// enforces their resource limits.
	Settings, Limits bool
	// RestoreData is set if the driver backs up and restores the data of a release that requests it.
	RestoreData bool
	// NoProgram is set if the driver installs a release that has no program.
	NoProgram bool
	// SpaceFactor is how many copies of an image are on disk during installation, not counting the
	// running release.
	SpaceFactor int
}

// Missing returns the first requirement in the list that c does not support, or "" if c supports
// them all. Requirements include "atomic", "ab", "revert", "no-reboot", "limits", "container" and
// "compose". An unknown requirement is unsupported. Every driver meets the requirements that
// concern only the version of Starling.
func (c Capabilities) Missing(names []string) string {
	can := map[string]bool{
		"atomic": c.Atomic, "ab": c.AB, "revert": c.Revert, "no-reboot": !c.Reboot, "limits": c.Limits,
		manifest.ContainerDriver: c.Container, manifest.ComposeDriver: c.Compose, manifest.AgentDriver: c.Agent,
		manifest.BackslashRequirement: true, manifest.SettingsRequirement: c.Settings, manifest.ThresholdsRequirement: c.Settings,
		manifest.StopSignalRequirement: c.Settings, manifest.IdentityRequirement: c.Settings, fleetconfig.Component: c.FleetConfig,
		fleetconfig.LargeRequirement: c.FleetConfig, syspkg.Requirement: true,
		manifest.UpdateRulesRequirement: c.Settings, manifest.RestoreDataRequirement: c.RestoreData,
		manifest.AddRequirement: true, manifest.NoProgramRequirement: c.NoProgram,
	}
	return lists.First(names, func(n string) bool { return !can[n] })
}

// A Payload describes what to run, and from which slot.
type Payload struct {
	Slot      update.Slot
	Release   manifest.Ref
	Manifest  manifest.Digest
	Component string
	Run       []string // relative to the slot; empty uses the configured command
	// Rollback tells Install that the release is not newer than the committed one. A driver
	// should then install it if at all possible.
	Rollback bool
	// Config holds the robot's identity and the payload's values from the fleet configuration. It is
	// nil if the values cannot be read; a driver should then use those of its last start.
	Config *RobotConfig
}

// An Attended driver is a driver whose payload users can also stop and start manually, for example
// with systemctl. After a manual stop, Start and Activate return ErrStopped until the payload is
// started manually. A manual stop during Start or Activate is reported afterwards, on the channel
// that Turns returns.
type Attended interface {
	Driver
	// Turns reports manual starts and stops while Run is active. The channel is never closed.
	Turns() <-chan Turn
	// Stopping reports whether a manual stop is in progress or in effect. If so, a failing probe is
	// not the release's fault.
	Stopping(ctx context.Context) bool
	// Allow clears a manual stop at an operator's request, so that Start and Activate work again.
	Allow(ctx context.Context) error
}

// A Mover is a driver that can switch to a slot without starting it.
type Mover interface {
	// Move makes p.Slot current. The payload is stopped before and after.
	Move(ctx context.Context, p Payload) error
}

// Found is the state of the links and the payload, as returned by Driver.Find.
type Found struct {
	Linked  bool
	Link    update.Slot // the current slot, if Linked
	Marked  bool
	Mark    update.Slot // the slot of the last Commit, if Marked
	Running bool
	Slot    update.Slot // the slot that the payload was started from, if Running
	// Anew is set if something other than the driver started the running payload, such as systemd
	// at boot.
	Anew bool
	// Stopped is the Turn.Reason of a manual stop that is still in effect in this boot.
	Stopped string
}

// Event converts f to the first event for the update state machine. The parameter lost is true if
// the component's update record could not be read.
func (f Found) Event(lost bool) update.Restarted {
	return update.Restarted{
		Linked: f.Linked, Link: f.Link, Marked: f.Marked, Mark: f.Mark,
		Running: f.Running, Slot: f.Slot, Anew: f.Anew, Stopped: f.Stopped, Lost: lost,
	}
}

// A Driver switches the slots of one component and supervises its payload. It does not write
// images; the store writes them into SlotDir. One goroutine calls its methods, except that Run and
// Exited may be called from others. Errors may wrap ErrLater or ErrUnsafe.
type Driver interface {
	Capabilities() Capabilities
	// SlotDir returns the directory that a slot's image is written to.
	SlotDir(s update.Slot) string
	// Find reads the links and adopts a payload that is already running. It is called once, before
	// all other methods.
	Find(ctx context.Context) (Found, error)
	// Install prepares the verified image in SlotDir to run.
	Install(ctx context.Context, p Payload) error
	// Activate stops the payload, makes p.Slot current and starts it. back is set for a rollback.
	// Activate returns once the process exists; probes decide whether it is healthy. After an error
	// it is unknown what runs, so call Start.
	Activate(ctx context.Context, p Payload, back bool) error
	// Start stops any running payload and starts the one in p.Slot. It does not move a link.
	Start(ctx context.Context, p Payload) error
	// Stop returns when no process of the payload is left. It succeeds if nothing was running. The
	// stop is not reported on Exited.
	Stop(ctx context.Context) error
	// Commit marks the slot as the one to run if all update records are lost. It is idempotent.
	Commit(ctx context.Context, p Payload) error
	// Exited reports payloads that exit on their own while Run is active. The channel holds one
	// Exit and is never closed.
	Exited() <-chan Exit
	// Run monitors the payload until ctx is cancelled. The payload keeps running afterwards.
	Run(ctx context.Context) error
}

const (
	// ByHand is the prefix of the reason for every manual stop, so that remote readers of a report can
	// recognize it.
	ByHand = outcome.ByHand
	// MaxSaid is the length, in bytes, up to which Exit.Said is guaranteed to hold a whole line.
	MaxSaid = outcome.MaxSaid
)

// A RobotConfig holds what the swarm passes to a program: the robot's identity, and the program's
// values from the fleet configuration. Drivers must not modify it.
type RobotConfig struct {
	// Robot, Swarm and Labels identify the robot. They are empty if they cannot be read.
	Robot, Swarm string
	Labels       map[string]string
	// Values are environment variables. They override the release's variables, and the robot's own
	// variables override them. References to other variables are not expanded.
	Values map[string]string
	// Secrets lists the names in Values whose values must not be logged, or be readable by other users.
	Secrets []string
}

// A Configurable driver reports the other sources of its payload's variables. The node uses them to
// show where each value comes from, and to avoid restarts that would change nothing.
type Configurable interface {
	// Variables returns the variables of the release in a slot, and the robot's own variables. It may
	// be called from any goroutine.
	Variables(s update.Slot) (release, robot map[string]string, err error)
}
