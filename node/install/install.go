// Package install carries out what the machine in package update decides: it
// switches slots, starts and watches payloads, runs scripts, and asks probes and
// gates.
//
// A Driver knows one way to install a component. DirSlot keeps two directories and a
// link, and runs what lies there: a program, as a process or a service of systemd's; a
// container image, or a compose file with its images, by podman or docker. Unit has a
// systemd unit of the user's run it. Data runs nothing: others use what lies there.
// Script hands everything to a program of the user's. Whatever the driver, the payload
// outlives this process: its death is not the payload's, and the next process adopts it.
// What a person has stopped stays stopped until they start it, or switch the robot on
// anew (Attended).
//
// A release may bring settings (manifest.Settings), which drivers read in its slot. A
// Launcher starts whatever runs, under systemd as a service of PID 1.
//
//	d, err := install.NewDirSlot(install.DirSlotConfig{Root: root, Component: "app"})
//	go d.Run(ctx)                       // watches what Start starts
//	p := install.Payload{Slot: update.B, Run: []string{"bin/nav"}}
//	err = d.Activate(ctx, p, false)     // stops, flips the link, starts
//	exit := <-d.Exited()                // it ended, and nobody had stopped it
//
// Hooks, Probes and Gate are what surrounds a switch: scripts that may say later
// or unsafe, questions that say whether the payload is well, and the interlock
// with the application.
package install

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

var (
	// ErrLater is wrapped when a script asks to be called again: defer, and blame
	// nobody.
	ErrLater = outcome.ErrLater
	// ErrUnsafe is wrapped when a script says that the robot is in no state for
	// this: defer, and say so to a person.
	ErrUnsafe = outcome.ErrUnsafe
	// ErrStopped is wrapped when somebody has stopped the payload by hand. Nothing was
	// started, and nothing is before they start it.
	ErrStopped = outcome.ErrStopped
	// ErrUnable is wrapped when this robot cannot start the payload, whatever the release:
	// its unit is missing, or masked. Blame nobody, and tell a person.
	ErrUnable = outcome.ErrUnable
	// ErrNoCommand is returned by Start when neither the release nor the
	// configuration says what to run.
	ErrNoCommand = outcome.ErrNoCommand
)

// Capabilities are what a driver can do. A plan may demand some of them, and a
// variant may require them by name.
type Capabilities struct {
	Atomic bool // a switch happens whole or not at all, through any loss of power
	AB     bool // the old release stays whole beside the new one
	Revert bool // it can go back
	Reboot bool // a switch takes a reboot
	// Container says that it runs container images.
	Container bool
	// Compose says that it runs compose files.
	Compose bool
	// Agent says that it runs releases of Starling itself, and no others.
	Agent bool
	// Settings says that it heeds the settings of a release; Limits, that it has the kernel enforce their limits.
	Settings, Limits bool
	// SpaceFactor is how many copies of an image lie on disk while it is installed,
	// beside the one that runs.
	SpaceFactor int
}

// Missing returns the first of the names that c cannot do ("atomic", "ab",
// "revert", "no-reboot", "limits", "container", "compose"), or empty. An unknown name cannot be done. What a release requires of
// starling itself every driver can.
func (c Capabilities) Missing(names []string) string {
	can := map[string]bool{
		"atomic": c.Atomic, "ab": c.AB, "revert": c.Revert, "no-reboot": !c.Reboot, "limits": c.Limits,
		manifest.ContainerDriver: c.Container, manifest.ComposeDriver: c.Compose, manifest.AgentDriver: c.Agent,
		manifest.BackslashRequirement: true, manifest.SettingsRequirement: c.Settings, manifest.ThresholdsRequirement: c.Settings,
	}
	for _, n := range names {
		if !can[n] {
			return n
		}
	}
	return ""
}

// A Payload says what to run, from which slot.
type Payload struct {
	Slot      update.Slot
	Release   manifest.Ref
	Manifest  manifest.Digest
	Component string
	Run       []string // relative to the slot; empty: what the configuration says
	// Rollback tells Install that the release is not newer than the committed one. A driver
	// should then install it if at all possible.
	Rollback bool
}

// An Attended driver has a payload that others stop and start too. What they have stopped
// stays stopped: Start and Activate return ErrStopped until they have started it. Who stops it
// while either is at work is told by Turns, after it.
type Attended interface {
	Driver
	// Turns tells what others did, while Run runs. It is never closed.
	Turns() <-chan Turn
	// Stopping reports whether somebody is stopping the payload just now, or has: then a
	// probe that fails says nothing of the release.
	Stopping(ctx context.Context) bool
	// Allow lets Start and Activate start what somebody else has stopped: a person at the
	// robot has said so.
	Allow(ctx context.Context) error
}

// A Mover is a driver that can go back to a slot and start nothing.
type Mover interface {
	// Move makes p.Slot current. Nothing runs before and after.
	Move(ctx context.Context, p Payload) error
}

// A Found is what a driver sees when it looks.
type Found struct {
	Linked  bool
	Link    update.Slot // what the link points to
	Marked  bool
	Mark    update.Slot // what the last Commit marked
	Running bool
	Slot    update.Slot // where the payload was started from
	// Anew says that somebody else has started it since the driver did: systemd, when the
	// machine was booted.
	Anew bool
	// Stopped is the Reason of a Turn that nobody has taken back in this boot.
	Stopped string
}

// Event is what the machine wants to hear of f first.
func (f Found) Event(lost bool) update.Restarted {
	return update.Restarted{
		Linked: f.Linked, Link: f.Link, Marked: f.Marked, Mark: f.Mark,
		Running: f.Running, Slot: f.Slot, Anew: f.Anew, Stopped: f.Stopped, Lost: lost,
	}
}

// A Driver switches the slots of one component and supervises its payload. It
// does not write images: the store does, into SlotDir. Its methods are called by
// one goroutine, Run and Exited by others. Errors may wrap ErrLater or ErrUnsafe.
type Driver interface {
	Capabilities() Capabilities
	// SlotDir is where the image of a slot is written.
	SlotDir(s update.Slot) string
	// Find looks at the links, and adopts a payload that runs already. It is called
	// once, before everything else.
	Find(ctx context.Context) (Found, error)
	// Install makes an image that was verified in SlotDir ready to run.
	Install(ctx context.Context, p Payload) error
	// Activate stops the payload, makes p.Slot current and starts what is there. back
	// says that it is the way back. It returns once the process exists; whether it is
	// well is for probes to say. After an error, what runs is unknown: Start again.
	Activate(ctx context.Context, p Payload, back bool) error
	// Start starts the payload in p.Slot, after stopping one that still runs, and
	// moves no link.
	Start(ctx context.Context, p Payload) error
	// Stop returns when nothing of the payload runs any more; it is no error if
	// nothing ran. Its end is not told on Exited.
	Stop(ctx context.Context) error
	// Commit marks the slot as the one to trust when all records are lost. It is
	// idempotent.
	Commit(ctx context.Context, p Payload) error
	// Exited tells of payloads that ended by themselves, while Run runs. It holds
	// one Exit; it is never closed.
	Exited() <-chan Exit
	// Run watches the payload until ctx ends. The payload goes on.
	Run(ctx context.Context) error
}

// An Exit describes a payload that exited although no stop was requested. Its fields hold the slot,
// the exit code (-1 if unknown), a readable reason, a diagnosis and the last significant log line.
type Exit = outcome.Exit

// A Turn reports that an operator or the system started (On) or stopped a payload, bypassing the
// driver.
type Turn = outcome.Turn

const (
	// ByHand is the prefix of the reason for every manual stop, so that remote readers of a report can
	// recognize it.
	ByHand = outcome.ByHand
	// MaxSaid is the maximum length of Exit.Said, in bytes.
	MaxSaid = outcome.MaxSaid
)
