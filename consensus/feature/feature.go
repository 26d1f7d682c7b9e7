// Package feature names the rules that depend on a feature level and that concern several packages.
// Each constant is the lowest level at which its rule applies. Compare it with the level of the
// swarm, or with the highest level that a member's build supports:
//
//	if v.Order.Level >= feature.ConcurrentRollouts {
//
// The value of a released rule never changes. Rules that only the rollout state machine needs are
// in consensus/rollout/levels.go.
package feature

const (
	// TransferLimits lets a plan limit downloads (Plan.Transfer).
	TransferLimits = 2

	// RobotSelection lets a plan select robots (Plan.Choice).
	RobotSelection = 3
	// Replacement lets a rollout replace an open rollout without a rollback.
	Replacement = 3
	// SkipRobots lets an operator remove robots from an open rollout.
	SkipRobots = 3
	// ConcurrentRollouts lets each component have its own open rollout.
	ConcurrentRollouts = 3
	// KeptReleases lets a robot keep an unblocked release that is newer than the active one.
	KeptReleases = 3
	// Dependencies lets a release depend on releases of other components.
	Dependencies = 3
	// Pins guarantees that a robot respects its pin.
	Pins = 3

	// MetricComparisons lets a plan compare metrics (Plan.Metrics).
	MetricComparisons = 4

	// ExtraTurns gives a deferred robot a place in a new batch as soon as it is ready.
	ExtraTurns = 5
	// ArmedUntilLost keeps a robot that dies after arming in its batch until it is lost.
	ArmedUntilLost = 5
	// OrdersCoverConcurrent creates an order when a rollout that orders do not show changes.
	OrdersCoverConcurrent = 5

	// UpdateWindows enables Plan.Window, and makes a stage wait for a robot's own window.
	UpdateWindows = 6
	// FleetSettings guarantees that a robot can install the fleet's settings.
	FleetSettings = 6

	// BypassOffline leaves offline robots out of batches, and lets others take their places.
	BypassOffline = 7
	// OfflinePlanRules enables Plan.OnSilence and the plan's limits on substitutes.
	OfflinePlanRules = 7
	// LoggedArming permits a switch in a batch only after the log shows the robot armed.
	LoggedArming = 7
	// SoakAcrossBoots counts the healthy time that a robot reports from earlier boots.
	SoakAcrossBoots = 7
	// AwaitDependencies makes a rollout wait for another that installs its dependency.
	AwaitDependencies = 7
	// StoredSelections stores the results of partial rollouts in State.Selections.
	StoredSelections = 7
	// CarriedSettings lets a program's rollout carry settings (Plan.Settings).
	CarriedSettings = 7
	// SignedRollbacks lets the voters record a rollback that was signed without a quorum.
	SignedRollbacks = 7
	// CarriedState lets a new generation continue from a copy of the replicated state.
	CarriedState = 7
	// LongVoterChain allows many more voter changes in one generation, and stores them in pages.
	LongVoterChain = 7
	// VoterHandOver lets a voter that shuts down give its seat to another member.
	VoterHandOver = 7
	// BaseStationSeat lets a base station take the seat of a robot.
	BaseStationSeat = 7
	// FixedVoters guarantees that a member respects a fixed set of voters.
	FixedVoters = 7
	// GuardedRoles guarantees that all voters refuse a change of roles by a release key.
	GuardedRoles = 7
	// DigestSignatures guarantees that a member verifies signatures over digests.
	DigestSignatures = 7
	// NewTrustFormats guarantees that all members read trust formats 2 and 3.
	NewTrustFormats = 7

	// TrustMerging guarantees that a member accepts merged histories of trust metadata.
	TrustMerging = 8
	// PreviousSelection keeps a robot's previous selection as the target of a rollback.
	PreviousSelection = 8
	// SkipOfflineUpdate lets an operator skip a robot that went offline in the middle of its update.
	SkipOfflineUpdate = 8
	// ExtraPins lets a roster hold a member's pins in addition to member.MaxLabels labels.
	ExtraPins = 8

	// SeveralComputers keeps the computers of one robot in one batch, and gives them one voter's seat.
	SeveralComputers = 9
)
