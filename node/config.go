package node

import (
	"crypto/ed25519"
	"log/slog"
	"time"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Config is what a Node is made of.
type Config struct {
	// Dir holds all state; DESIGN.md lists its files. One node at a time runs in it.
	Dir string
	// Name is what the robot wishes to be called when it joins; empty is "robot". Named
	// says that somebody chose it: then it counts afterwards, too, and if the roster calls
	// the robot otherwise an operator's node is asked to change that.
	Name  string
	Named bool
	// FormerName is another reading of Name, or empty. A member with that name is not renamed.
	FormerName string
	// Invite lets the node join if Dir belongs to no swarm yet.
	Invite *join.Invite
	// Network is the way to other machines; nil is the operating system's.
	Network Network
	// Gossip, Bulk and Control are the addresses to listen at, "host:port". Port 0
	// picks a free one at the first start and keeps it.
	Gossip, Bulk, Control string
	// AnyPort has the node listen at another port where one of these is taken, until its
	// next start, and Status say so: a robot's program must run, whoever has its port.
	AnyPort bool
	// Advertise is the IP address that others reach this machine at; empty is found out,
	// and found out anew whenever the machine's addresses change.
	Advertise string
	// Warnings come first in Status: what a person should know of how this Config was made.
	Warnings []Warning
	// Amend adds to each Status what runs beside the node; it must not block. Nil adds nothing.
	Amend func(*Status)
	// Profile is "lan" (the default), "mesh", "narrow" or "local"; the same in a whole swarm.
	Profile string
	// Components are the parts of the robot's software; none for a machine that
	// runs no payload.
	Components []Component
	// UploadBytesPerSec and DownloadBytesPerSec limit bulk transfers; 0 is no limit.
	// PeerBytesPerSec limits what is sent to any one member.
	UploadBytesPerSec, DownloadBytesPerSec, PeerBytesPerSec int64
	// ControlBytesPerSec limits what is sent beside images and documents: reports,
	// certificates and whatever else members ask of each other wait for their turn. Gossip,
	// Raft, answers and the stop are counted and never wait. Zero is no limit.
	ControlBytesPerSec int64
	// Interfaces are the network interfaces by which image bytes may leave and enter;
	// none is all. What else the node says uses any.
	Interfaces []string
	// CongestionControl selects the TCP congestion control for connections to other members.
	// Empty or "auto" is BBR, "system" is the host's default, and any other value is the name of a
	// Linux algorithm, such as "cubic". If the kernel refuses the algorithm, connections use the
	// host's default, and Status reports the reason.
	CongestionControl string
	// OnlyWhen must all hold for images to be fetched. While one does not, the robot
	// still serves others, at a tenth of its upload rate.
	OnlyWhen []Condition
	// ReserveBytes of disk space are never used for images.
	ReserveBytes int64
	// StoreHigh and StoreLow are the watermarks of images beside the slots: above the
	// one, those that nobody needs are removed, the oldest first, until below the other.
	// A zero StoreHigh never removes any.
	StoreHigh, StoreLow Watermark
	// Measure says what the machine measures of itself, and its sources and thresholds.
	Measure Measure
	// NoReserve does without the file of 1 MiB in Dir that holds space for what must be
	// written on a full disk.
	NoReserve bool
	// AtOnce has New start what the components have committed, and only then open anything
	// else: a robot's program waits for nothing, and runs whatever comes of the rest. Else Run
	// starts it. New then starts goroutines, which Close ends.
	AtOnce bool
	// OperatorKey, on an operator's node, signs rosters, genesis and publishing.
	OperatorKey ed25519.PrivateKey
	// FailPoint is called at named steps of an update, so that a test can end the
	// process there; nil is never. A step is a phase ("app/armed"), when the record
	// of it is on disk and nothing else has begun, or "app/activated", when a slot
	// runs and the record does not know yet.
	FailPoint func(step string)
	// Log takes what happens; nil discards.
	Log *slog.Logger
}

// Installer writes nothing itself: it switches the slots of one component and
// supervises what runs from them. Package install has several.
type Installer = install.Driver

// Prober says whether the payload is well: nil if it is.
type Prober = install.Prober

// A Component is one part of the robot's software, and how it is installed and
// watched here.
type Component struct {
	// Name is what releases call it; empty is manifest.DefaultComponent.
	Name string
	// Installer switches slots and supervises the payload.
	Installer Installer
	// Watches are the probes; without any the payload is well as long as it runs.
	Watches []install.Watch
	// Gate is the interlock with the application; nil is always open.
	Gate *install.Gate
	// Hooks are scripts that are asked or told around a switch.
	Hooks install.Hooks
	// MinHealthy and HealthyDeadline bound a trial that no plan rules: the first
	// install, and catching up. Zero means those of package update.
	MinHealthy, HealthyDeadline time.Duration
	// Update tunes the machine; its zero value is good.
	Update update.Config
}
