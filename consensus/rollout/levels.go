package rollout

// The feature levels. A swarm raises its level only when all voters support the new one. Otherwise
// some voters would reject a decision that the others accept, and their states would diverge.
//
// Each level enables several rules. Code in this module compares a level with the constant of one
// rule, from the list below or from package consensus/feature.
const (
	// TransferLevel enables Plan.Transfer.
	TransferLevel = 2
	// ChoiceLevel enables a plan's Choice, concurrent rollouts, and skipping robots.
	ChoiceLevel = 3
	// MetricsLevel enables Plan.Metrics.
	MetricsLevel = 4
	// RecoveryLevel is the feature level at which waves wait for busy robots, deferred robots
	// switch as soon as they are ready, and rollbacks respect dependencies and replaced releases.
	RecoveryLevel = 5
	// WindowLevel enables Plan.Window, and makes a stage wait for robots that have an update window
	// of their own.
	WindowLevel = 6
	// IntermittentLevel is the feature level with the rules for fleets that are mostly switched off.
	IntermittentLevel = 7
	// ApartLevel is the feature level with the rules for operators who act on outdated knowledge.
	ApartLevel = 8
)

// The rules that only this package needs, each with the lowest level at which it applies. The value
// of a released rule never changes, because old logs must replay to the same state.
const (
	// longBlockList stores blocked releases in State.Blocked instead of State.Quarantine.
	longBlockList = 3
	// blocksAfterRecall blocks a rolled-back release even if its only batch was recalled.
	blocksAfterRecall = 3

	// wavesNeedEvidence makes a stage wait for its deferred robots until one has committed.
	wavesNeedEvidence = 5
	// publishesWaits shows in the order why a running rollout is waiting.
	publishesWaits = 5
	// recordsDependencies stores dependencies in State.Needs, so that rollbacks respect them.
	recordsDependencies = 5
	// rollbackIgnoresLost ends a rollback when only silent robots have the release.
	rollbackIgnoresLost = 5
	// blocksAbandoned makes an automatic rollback block the releases that its rollout replaced.
	blocksAbandoned = 5
	// partialMustComplete treats a partial rollout's release as intended only after completion.
	partialMustComplete = 5
	// keepsAbovePrevious keeps entries of State.Kept that are newer than the previous release.
	keepsAbovePrevious = 5

	// rollsBackFirstSettings lets robots return from the first settings to none.
	rollsBackFirstSettings = 6

	// excusalEndsWithBatch makes a robot that was excused while offline count in its first batch.
	excusalEndsWithBatch = 7
	// defersOfflineAtStageEnd defers the offline robots of a stage that ends.
	defersOfflineAtStageEnd = 7
	// holdsInFinalSoak requires two failures to roll back in the final soak, and ignores excused ones.
	holdsInFinalSoak = 7
	// ignoresEarlierAttempts counts a robot's failure only in the rollout in which it happened.
	ignoresEarlierAttempts = 7
	// settingsNeedExplicitFailure defers a robot that leaves new settings without reporting a failure.
	settingsNeedExplicitFailure = 7
	// storesReasonCodes stores a code with each reason, and removes control characters from its text.
	storesReasonCodes = 7
	// readsWindowCodes recognizes a closed window by the report's code instead of its text.
	readsWindowCodes = 7
	// dropsObsoleteBlocksFirst drops obsolete entries first when State.Blocked is full.
	dropsObsoleteBlocksFirst = 7
	// withdrawsPrevious keeps a withdrawal of the previous release in force until it is blocked.
	withdrawsPrevious = 7
	// recordsReinstatement stores overridden blocks in State.Reinstated.
	recordsReinstatement = 7
	// singleVoter lets a change of voters leave only one.
	singleVoter = 7

	// rejectsOvertaken rejects a withdrawal if a later rollout has replaced its release.
	rejectsOvertaken = 8

	// countsFailedUntilRolledBack counts a failed robot against the batch size while it is rolling back.
	countsFailedUntilRolledBack = 9
)

// stateFormat returns the state format for a feature level.
func stateFormat(level uint) uint {
	formats := [...]uint{0: 1, 1: 1, 2: 1, 3: 2, 4: 3, 5: 4, 6: 5, 7: 6, 8: 6, 9: StateFormat}
	return formats[min(level, uint(len(formats)-1))]
}
