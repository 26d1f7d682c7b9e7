// Package assign decides which release each component of a robot should run now.
//
// Decide is a pure function from a snapshot of Facts to the Decision for the whole robot. Package
// targets takes the snapshot and carries the decision out. Other members lack most of these facts, so
// status, reports and base stations use Swarm.Course, which is the first half of the same rules.
// ARCHITECTURE.md lists the rules in their order of precedence.
//
// The moment of a switch is decided later, by the update lock, the update window and a voter's permission.
package assign

// A Rule is the code of the rule that has decided a component's target.
type Rule string

// The rules that need only the swarm's state.
const (
	Frozen          Rule = "frozen"           // a freeze or an alarm prevents all but a rollback
	NoOrder         Rule = "no_order"         // the swarm has not been bootstrapped
	OutdatedBuild   Rule = "outdated_build"   // the robot does not support the feature level
	ReplacesBlocked Rule = "replaces_blocked" // it cannot roll back, so it takes part in a rollout instead
	Rollback        Rule = "rollback"         // its release is blocked
	Stays           Rule = "stays"            // no other release is due
	Pinned          Rule = "pinned"
	Withdrawn       Rule = "withdrawn" // the owners have withdrawn the target
	Blocked         Rule = "blocked"   // this node has seen the target rolled back in a discarded history
	InRollout       Rule = "rollout"
	CatchUp         Rule = "catch_up" // with the active release, or with a partial rollout
)

// The rules that also need the robot's own facts.
const (
	MissingDocument Rule = "missing_document"
	Intermediate    Rule = "intermediate" // the target can only be installed over another release
	NoUpgradePath   Rule = "no_upgrade_path"
	NoVariant       Rule = "no_variant"
	FailedHere      Rule = "failed_here" // package update decides whether and when to retry
	AwaitsComponent Rule = "awaits_component"
	AwaitsSettings  Rule = "awaits_settings"
	AwaitsProgram   Rule = "awaits_program"   // a program switches first, and tries the settings
	FollowsProgram  Rule = "follows_program"  // a program has committed a release with these settings
	Carried         Rule = "carried"          // the rollout of a program carries these settings
	PairsUnwritable Rule = "pairs_unwritable" // the values of the target cannot be stored
	Concurrent      Rule = "concurrent"       // an update continues while the order shows another rollout
)

// The rules for the manual rollback of one robot. Withdrawn and Blocked can refuse it too.
const (
	ManualRollback   Rule = "manual_rollback"
	NoRollbackTarget Rule = "no_rollback_target"
	BelowFloor       Rule = "below_floor" // the owners' security floor
)

// FrozenPrefix is the prefix of the reported reason while updates are frozen.
const FrozenPrefix = "updates are frozen: "
