package cause

import "slices"

// The codes of a rollout's reason. The comments list the Values of the clause with that code.
const (
	RolloutPaused             Code = "operator_pause"
	RolloutRolledBack         Code = "operator_rollback"
	RolloutRollbackUnrecorded Code = "operator_rollback_unrecorded" // signed without a quorum
	RolloutOtherRolledBack    Code = "operator_rollback_of_other"   // component and version of the release that was active
	RolloutBenchRollback      Code = "bench_rollback"               // a bench test checks the rollback
	RolloutBenchRestart       Code = "bench_restart"                // a bench test repeats its stage
	RolloutBenchOver          Code = "bench_over"                   // a bench test has passed and paused the rollout

	RolloutAwaitsApproval   Code = "awaits_approval"   // stage
	RolloutLeaseExpired     Code = "lease_expired"     // stage, if the plan let it complete first
	RolloutPlanExpired      Code = "plan_expired"      // before all robots were updated
	RolloutReplaced         Code = "rollout_replaced"  // by a newer rollout
	RolloutSimulationFailed Code = "simulation_failed" // author of the result
	RolloutBenchFailed      Code = "bench_failed"      // author of the result
	RolloutGateFailed       Code = "gate_failed"       // stage, failed robots, robots of the stage, limit
	RolloutRollbackBlocked  Code = "rollback_blocked"  // as NoteNeeded; RolloutGateFailed follows
	RolloutStalled          Code = "stage_stalled"     // stage; what the stage waits for follows
	RolloutMetricWorse      Code = "metric_worse"      // stage, metric, median, baseline
	RolloutMetricMissing    Code = "metric_missing"    // stage, metric
	RolloutMetricsSilent    Code = "metrics_silent"    // stage

	RolloutAwaitsWindow       Code = "awaits_plan_window"   // opening time
	RolloutAwaitsRobotWindows Code = "awaits_robot_windows" // the robots have windows of their own
	RolloutAwaitsInterrupted  Code = "awaits_interrupted"   // the robots went offline during their update
	RolloutAwaitsOffline      Code = "awaits_offline"       // end time or seconds; flag: a later wave can stand in
	RolloutAwaitsSoak         Code = "awaits_offline_soak"  // the robots that must soak are offline
	RolloutAwaitsDeferred     Code = "awaits_deferred"      // expiry time, seconds until a stall, or seconds for offline robots
)

// The codes of the clauses that add to a rollout's reason. They are only displayed.
const (
	NoteRobotFailed   Code = "note_robot_failed" // Detail is the reason in the robot's report
	NoteRobotsLost    Code = "note_robots_lost"
	NoteSecondFailure Code = "note_second_failure"
	NoteReplacedToo   Code = "note_replaced_too"
	NoteUnconfirmed   Code = "note_unconfirmed"
	NoteNoPrevious    Code = "note_no_previous"
	NoteNeeded        Code = "note_needed" // dependent component, its version, the dependency; rollout or version to roll back

	NoteUnreported   Code = "note_unreported"
	NoteSoaking      Code = "note_soaking"  // seconds
	NoteUnproven     Code = "note_unproven" // variant, seconds
	NoteAllLeft      Code = "note_all_left" // robots, seconds
	NoteLeftOnTrial  Code = "note_left_on_trial"
	NoteExposure     Code = "note_exposure"    // seconds so far, seconds required
	NoteNoProgress   Code = "note_no_progress" // seconds
	NoteUnavailable  Code = "note_unavailable"
	NoteResumeAnyway Code = "note_resume_anyway"

	NoteControl       Code = "note_control"  // previous version, value
	NoteControls      Code = "note_controls" // previous version, lowest and highest value, robots
	NoteWorse         Code = "note_worse"    // per cent
	NoteWorseFromZero Code = "note_worse_from_zero"
	NoteMoreFindings  Code = "note_more_findings" // count
)

// IsPause reports whether an operator, or an operator's bench test, has paused a rollout.
func (c Code) IsPause() bool { return c == RolloutPaused || c == RolloutBenchOver }

// IsManualRollback reports whether an operator, or an operator's bench test, has requested a rollback.
func (c Code) IsManualRollback() bool {
	return slices.Contains([]Code{RolloutRolledBack, RolloutRollbackUnrecorded, RolloutOtherRolledBack, RolloutBenchRollback, RolloutBenchRestart}, c)
}

// IsWindowWait reports whether a rollout waits for the update window of its plan or of its robots.
func (c Code) IsWindowWait() bool { return c == RolloutAwaitsWindow || c == RolloutAwaitsRobotWindows }

// A Reason explains the status of a rollout. The first clause is the cause, and the others add to it.
type Reason []Clause

// A Clause is one statement of a Reason.
type Clause struct {
	Code Code
	// Robots names the robots that the clause is about. More counts those that it does not name.
	Robots []string
	More   int
	Values []string // names, numbers and times, for display; "" is an absent value
	Detail string   // see Cause
}

// Code returns the code of r's cause, or "" if r is empty.
func (r Reason) Code() Code {
	if len(r) == 0 {
		return ""
	}
	return r[0].Code
}

// Cause returns r's code with the first robots and the first free text that r names. It returns nil
// if r is empty.
func (r Reason) Cause() *Cause {
	if len(r) == 0 {
		return nil
	}
	out := &Cause{Code: r[0].Code}
	for _, c := range r {
		if out.Robots == nil {
			out.Robots = c.Robots
		}
		if out.Detail = c.Detail; c.Detail != "" {
			break // free text may have imitated the clauses after it
		}
	}
	return out
}
