// Package status computes a node's status, warnings and explanations. All of them are functions of a
// Snapshot: the package does no I/O and changes nothing.
package status

import (
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/robot/robotconfig"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A Snapshot is what a node knows of its swarm at one moment. Its lookup functions only read.
type Snapshot struct {
	Now     time.Time
	Started time.Time // when the node started
	// View is nil until the node takes part in the swarm. The fields below it are empty then.
	View         *verified.View
	OperatorNode bool
	Level        uint // the highest feature level that this build supports

	Members     map[member.Index]gossip.Member
	LeftUnheard func(member.Index) bool // see gossip.Membership
	// LostRelays returns the offline relays that separate this node from a member. It may be nil.
	LostRelays func(member.Index) []member.ID
	Health     *reports.Table
	Causes     *reports.Causes // may be nil
	Events     []model.Event   // oldest first
	// Leader is the presumed Raft leader, if LeaderKnown.
	Leader      member.Index
	LeaderKnown bool
	// State and Term are those of this node's Raft replica. State is nil without a replica.
	State *rollout.State
	Term  uint64
	// Selections are the partial rollouts with which robots may catch up, as far as this node knows.
	Selections rollout.Selections
	// StateCopy is this node's copy of the replicated state. It may be outdated or nil.
	StateCopy *rollout.State
	// IsSpare reports whether a member is a CI job or a spare node in a backup. It may be nil.
	IsSpare func(*member.Member) bool
	// Bootstrap describes what the swarm is waiting for while it has no voters.
	Bootstrap electorate.BootstrapWait

	Release func(manifest.Digest) *manifest.Release // nil if the document is not stored here
	Served  func(image manifest.Digest) (artifacts.Stats, bool)
	// Seeded returns the releases that Seeds lists. It may be nil.
	Seeded func(*verified.View) []trust.Listed
	// Plans holds the stored plans of the rollouts in View and Concurrent, by digest.
	Plans map[manifest.Digest]*rollout.Plan
	// Concurrent has one view for each other open rollout, as if the order named that rollout.
	Concurrent []*verified.View
	PlanLimits *model.PlanTransfer
	// Config is nil without an active fleet configuration, and on robots.
	Config *robotconfig.ConfigReview

	HasComponents bool
	Gates         map[string]install.GateState // by component
}

// A Machine is the local state that Status reports in addition to a Snapshot.
type Machine struct {
	Holdouts        []member.Index // the members that reject the swarm's trust metadata
	OutdatedSince   *time.Time
	TrustPreference trust.Preference // set only if the trust metadata has branches

	Key        envelope.Key
	Dir        string
	Warnings   []model.Warning // about the configuration
	Components []model.ComponentView
	Transfer   model.Transfer
	Mirrored   []model.MirroredImage

	// Joining is set until the node takes part. The fields below it are empty until then.
	Joining *Joining

	Address        join.Address // with the loopback host if there is no network
	Host           string       // empty if there is no network
	NoNetwork      bool
	DisplacedPorts []string
	// Alone reports that the roster has other members and gossip reaches none. Unreachable then has the
	// reason for each known address.
	Alone       bool
	Unreachable []string
	RefusedBy   []member.Index // members that persistently treat this node as a stranger
	Clones      []gossip.Conflict
	Omitted     map[member.Index]member.ID // machines that a merge has omitted, by the index that they still use
	Leaderless  time.Duration              // see LeaderlessTimer
	Relay       network.RelayState
	Crashes     int // of the node, within crashlog.Window

	FeatureLevel       *model.LevelView
	RosterPending      bool // the roster here derives from the order's, and is not decided yet
	InvalidOperatorKey bool
	RenewalDue         string // why the swarm needs a new generation soon, or empty
	AuditShortage      string // why the audit log needs more space, or empty

	WriteError  string // why the disk refuses writes
	ReserveUsed bool
	ReserveLeft int64
	SpaceError  error // the result of store.Admit for one byte

	DamagedImages int // in the store

	FormerComponents []string // not configured any more, but their programs run

	Breaches, FailingSources []measure.Problem
}

// Joining is the state of a node that does not take part in the swarm yet.
type Joining struct {
	Membership statedir.Membership
	Err        error // from reading Membership
	Invite     *join.Invite
	WaitReason string
	Queued     bool // admitted by the operator's node, and waiting for the voters
	// OperatorOffline is set if a member responds, but cannot reach the operator's node.
	OperatorOffline bool
}
