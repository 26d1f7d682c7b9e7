package node

import (
	"crypto/ed25519"
	"log/slog"
	"time"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Config configures a Node.
type Config struct {
	// Dir is the state directory; DESIGN.md lists its files. Only one node can use it at a time.
	Dir string
	// Name is the name that the robot requests when it joins. The default is "robot". Set Named if
	// a person chose the name. The name then also applies after joining: if the roster has a
	// different name, the node asks an operator's node to rename it.
	Name  string
	Named bool
	// FormerName is an optional alternative spelling of Name. A member with that name is not
	// renamed.
	FormerName string
	// Invite is used to join a swarm if Dir does not belong to one yet.
	Invite *join.Invite
	// Applicant, if not nil, is sent to the node that admits this node. It is for an operator's invite.
	Applicant *join.Applicant
	// Network connects the node to other machines. The default is OSNetwork.
	Network Network
	// Gossip, Bulk and Control are the listen addresses, as "host:port". The default ports are
	// 7946, 7947 and 7948. Port 0 selects a free port at the first start and reuses it afterwards.
	Gossip, Bulk, Control string
	// AnyPort lets the node use another port until its next start if a configured port is in use.
	// Status then shows a warning. This way a port conflict cannot keep the robot's program from
	// running.
	AnyPort bool
	// Advertise is the IP address at which other members reach this machine. If it is empty, the
	// node detects the address, and detects it again whenever the machine's addresses change.
	Advertise string
	// Addresses are up to four further DNS names or IP addresses at which members can reach this
	// machine, such as that of a router that forwards the node's ports. They have no port.
	Addresses []string
	// InterfaceKinds overrides the detected kinds of network interfaces, by name.
	InterfaceKinds map[string]InterfaceKind
	// OutboundOnly declares that other members cannot connect to this machine, for example because
	// of NAT. The node then uses relays from the start. Otherwise it detects this within seconds.
	OutboundOnly bool
	// Metered marks the link to the swarm as metered. The node then minimises its idle traffic, and
	// other members avoid it as a source. With MeteredInterfaces instead, the link is metered only
	// while the route to the swarm uses one of the named network interfaces.
	Metered           bool
	MeteredInterfaces []string
	// Warnings are warnings about the configuration. Status lists them first.
	Warnings []Warning
	// Amend, if not nil, is called with each Status, so that the embedding program can add its own
	// information. It must not block.
	Amend func(*Status)
	// Profile is the network profile: "lan" (the default), "mesh", "narrow" or "local". All members
	// of a swarm must use the same profile.
	Profile string
	// Components are the parts of the robot's software. The list is empty on a machine that runs no
	// managed program.
	Components []Component
	// AddComponent, if not nil, lets signed releases add components to a machine that has some. It is called
	// when a release adds one, and again whenever the node is opened.
	AddComponent func(name string) (Component, error)
	// Former lists components that are not configured any more, but whose programs may still run.
	// Only Name and Installer are used. Status warns about such a program, and SetProgram stops it.
	// It is also stopped before a component of the same name starts its program.
	Former []Component
	// UploadBytesPerSec and DownloadBytesPerSec limit bulk transfers. PeerBytesPerSec limits the
	// upload to any one member. Zero means no limit.
	UploadBytesPerSec, DownloadBytesPerSec, PeerBytesPerSec int64
	// ControlBytesPerSec limits outgoing traffic other than images and documents. Reports,
	// certificates and other requests are delayed to meet the limit. Gossip, Raft, responses and
	// freeze tokens count towards it, but are never delayed. Zero means no limit.
	ControlBytesPerSec int64
	// Interfaces restricts image transfers to the named network interfaces. An empty list allows
	// all interfaces. Other traffic is not restricted.
	Interfaces []string
	// CongestionControl selects the TCP congestion control for connections to other members.
	// Empty or "auto" is BBR, "system" is the host's default, and any other value is the name of a
	// Linux algorithm, such as "cubic". If the kernel refuses the algorithm, connections use the
	// host's default, and Status reports the reason.
	CongestionControl string
	// OnlyWhen lists the conditions that must all hold for the node to download images. While one
	// of them does not hold, the node still serves other members, at a tenth of its upload rate.
	OnlyWhen []Condition
	// Window is the robot's update window, in the syntax of window.Parse. Outside it, the node
	// downloads releases and rolls back, but activates no update. The default is always open.
	Window string
	// ClockSynchronized reports whether the system clock is synchronized. While it returns false, no
	// update window opens. If it is nil, the node only compares the clock with the swarm's signed time.
	ClockSynchronized func() bool
	// ReserveBytes is the amount of free disk space that is never used for images.
	ReserveBytes int64
	// StoreHigh and StoreLow are the watermarks of the image store, which holds the images outside
	// the slots. When usage exceeds StoreHigh, unused images are removed, oldest first, until it is
	// below StoreLow. A zero StoreHigh disables automatic removal.
	StoreHigh, StoreLow Watermark
	// AuditBytes is the size of the audit log, beyond which its oldest records are deleted. Zero selects
	// 5% of the disk, and at least 64 MiB. Status warns six months before records younger than
	// AuditKeep are deleted. Zero is ten years.
	AuditBytes int64
	AuditKeep  time.Duration
	// Measure configures the machine's built-in metrics, metric sources and thresholds.
	Measure Measure
	// NoReserve disables the 1 MiB file in Dir that reserves space for essential writes on a full
	// disk.
	NoReserve bool
	// AtOnce makes New start the committed release of each component before it opens anything else.
	// The robot's programs then start without delay, even if the rest of New fails. With AtOnce,
	// New starts goroutines, which Close stops. Without it, Run starts the programs.
	AtOnce bool
	// OperatorKey makes this node an operator's node. The key signs rosters, the genesis and
	// publications.
	OperatorKey ed25519.PrivateKey
	// FailPoint, if not nil, is called at named steps of an update, so that a test can kill the
	// process there. Most steps are named after a phase, such as "app/armed": the phase is recorded
	// on disk, and no later work has begun. At "app/activated" the new slot is running, but that is
	// not recorded yet.
	FailPoint func(step string)
	// Log receives the node's log records. If it is nil, they are discarded.
	Log *slog.Logger
}

// An Installer switches between the slots of one component and supervises the program that runs
// from them. It does not write images; the node does. Package install has several implementations.
type Installer = install.Driver

// A Prober checks the health of a program. A nil error means healthy.
type Prober = install.Prober

// A Component describes how one part of the robot's software is installed and monitored on this
// machine.
type Component struct {
	// Name is the component's name in releases. The default is manifest.DefaultComponent.
	Name string
	// Installer switches slots and supervises the program.
	Installer Installer
	// Watches are the health probes. Without probes, the program is healthy as long as it runs.
	Watches []install.Watch
	// Gate is the update lock, with which the application delays a switch. If it is nil, each release
	// declares the mode.
	Gate *install.Gate
	// Hooks are scripts that run before and after a switch.
	Hooks install.Hooks
	// MinHealthy and HealthyDeadline apply to a trial without a rollout plan, that is, to the first
	// install and to catching up. Zero selects the defaults of package update.
	MinHealthy, HealthyDeadline time.Duration
	// Update tunes the update state machine. The zero value selects the defaults.
	Update update.Config
}
