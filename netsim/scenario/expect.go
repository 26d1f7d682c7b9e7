package scenario

import (
	"slices"
	"time"
)

// Expect holds the assertions of a scenario. Safety is checked throughout the run, and the other
// fields at its end. Expect does not influence the run.
type Expect struct {
	// Safety lists the invariants to check by name, or is "all" or "none".
	Safety []string `yaml:"safety,one" default:"all"`
	// Except lists invariants to exclude from "all". Scenario.About should give the reason for
	// each.
	Except []string `yaml:"except,one"`
	// ConvergeWithin is the time by which every reachable robot must have reached a stable state.
	ConvergeWithin time.Duration `yaml:"converge_within"`
	// Active lists releases that must be committed and running on every robot that they target.
	Active []Ref `yaml:"active,one"`
	// Reverted lists releases that must have been rolled out and rolled back, so that no robot runs
	// them.
	Reverted []Ref `yaml:"reverted,one"`
	// RevertedRanOn is the maximum number of robots that may have run each release in Reverted.
	RevertedRanOn *Amount `yaml:"reverted_ran_on"`
	// MaxOutOfService is the maximum number of robots that may be switching releases at the same
	// time.
	MaxOutOfService *Amount `yaml:"max_out_of_service"`
	// Untouched selects robots that must never run anything except the initial releases and values.
	Untouched *Pick `yaml:"untouched"`
	// LeftBehind is the maximum number of robots that may end on a different release than the
	// others.
	LeftBehind Amount `yaml:"left_behind" default:"0"`
	// AtOnce is the minimum number of rollouts that must have been in progress concurrently.
	AtOnce int `yaml:"at_once" max:"8"`
	// Holds is a substring of the reason for which the last rollout must be held at the end.
	Holds string `yaml:"holds"`
	// Says is a substring of the reason with which the last rollout must have ended.
	Says string `yaml:"says"`
	// SeedSends limits the operator's upload, as a multiple of the release's image size. Zero
	// disables the check.
	SeedSends float64 `yaml:"seed_sends" min:"0" max:"1000"`
	// SafeToLeaveWithin limits how long the operator is needed after a ship step. Zero disables the
	// check.
	SafeToLeaveWithin time.Duration `yaml:"safe_to_leave_within"`
	// LinkCopies limits the copies of the shipped images that cross the uplink of any site, in both
	// directions together. Zero disables the check.
	LinkCopies float64 `yaml:"link_copies" min:"0" max:"10000"`
	// AirtimeRatio limits the airtime of the shipped images, as a multiple of the airtime of one
	// single-hop copy per robot. Zero disables the check.
	AirtimeRatio float64 `yaml:"airtime_ratio" min:"0" max:"10000"`
	// MeteredPerMonth limits what each metered machine sends and receives in 30 days, at the rate of
	// the last ten minutes of the run. Zero disables the check.
	MeteredPerMonth Bytes `yaml:"metered_per_month"`
	// FreezeWithin limits the time from each halt step until every running robot has the freeze. Zero
	// disables the check.
	FreezeWithin time.Duration `yaml:"freeze_within"`
	// QuorumWithin limits how long the swarm may lack a quorum or a leader while four members that
	// may be voters are on. Zero disables the check.
	QuorumWithin time.Duration `yaml:"quorum_within"`
	// Warnings lists the codes of the only warnings that a node may show for a minute or longer, or
	// is "none". Empty disables the check. It requires World.RecordWarnings.
	Warnings []string `yaml:"warnings,one"`
	// NoProgramStops requires that no program stops, restarts or rolls back. Switching to a new
	// release does not count.
	NoProgramStops bool `yaml:"no_program_stops"`
}

// An Invariant is a property that the simulator checks against ground truth.
type Invariant struct {
	Name  string
	Means string
	// Live marks a liveness property, which must eventually hold among the connected machines after
	// the faults have ended. The other invariants are safety properties, which must always hold.
	Live bool
}

// Invariants returns all invariants, in the order in which reports show them.
//
// The simulator does not check the memory and goroutine use per node, because all nodes of a run
// share one heap. A report contains the total memory and goroutine use of the run instead.
func Invariants() []Invariant {
	return []Invariant{
		{"one-leader", "there is at most one leader per Raft term, and one command per log index", false},
		{"one-order", "there is at most one certified swarm state per index, and the states form one chain", false},
		{"one-active-rollout", "at most one rollout per component is in progress", false},
		{"only-agreed-bytes", "a robot runs only images of releases that the owner signed for its model", false},
		{"verified-first", "no data is run or served to a peer before it is verified", false},
		{"permitted-switch", "a robot activates a release only if a certified swarm state allows it and the robot is not blocked", false},
		{"never-backwards", "a robot's state index, generation, member list version and counters never decrease", false},
		{"enough-in-service", "no more robots are out of service than the plan allows", false},
		{"gate-first", "a stage starts only after signed reports show that the previous stage passed", false},
		{"stop-stops", "a robot that has received a freeze or a stop starts no new update", false},
		{"one-generation", "a node that has seen a newer generation applies nothing from an older one", false},
		{"quorum-kept", "restarts for updates never cost the voters their quorum", false},
		{"good-slot", "after a failed boot, a robot returns to its last good slot", false},
		{"same-cohort", "robots with the same swarm state and member list compute the same stages", false},
		{"cohort-only", "only robots that are in an open batch, or are catching up, activate a release", false},
		{"in-step", "robots that must update together activate at the same time, after all of them are ready", false},
		{"within-caps", "documents, metadata and snapshots stay within their size limits", false},
		{"one-leader-at-last", "one leader is elected within ten heartbeats", true},
		{"same-members-at-last", "all nodes see the same members", true},
		{"newest-order-at-last", "all nodes have the newest certified swarm state", true},
		{"converges-after-heal", "every robot that can update has either committed or rolled back", true},
		{"voters-at-last", "the swarm has its target number of voters", true},
		{"waits-for-nobody", "a rollout does not stall on a robot that has disappeared", true},
		{"done-means-done", "the status of a completed rollout lists exactly the robots that do not run the release", false},
		{"sick-is-noticed", "if a committed program keeps failing its health checks, the robot is reported or the rollout stops", true},
		{"nobody-waits-for-the-absent", "a rollout continues within its deadlines without robots that are revoked or were offline when the plan was created", true},
		{"blamed-for-its-own", "no robot reports a release as failed because of a reboot, a manual stop, a clock or the network", false},
		{"canaries-are-present", "a robot that has long been offline is not chosen as a canary while a similar robot is online", false},
		{"own-settings", "a program starts only with the values that the robot's current settings have for it, unless it switches release and values together; its first start waits for its settings and secrets", false},
		{"rolled-out-pairs", "a program runs only pairs of release and settings that were rolled out to its robot, or its last good pair; it reaches the active pair if that works, and retries no failed pair because of another rollout", false},
		{"no-needless-restart", "new settings restart only the programs whose values change", false},
		{"lock-respected", "no update or change of settings restarts a running program while its update lock is held", false},
		{"update-lasts", "after ship or rollback has succeeded, a robot returns to an earlier release only if a command or a failure requires it", false},
		{"members-agree", "connected members have the same trust metadata, member list and swarm state", true},
		{"revocation-lasts", "a revoked member stays revoked, and all connected members learn of it", true},
		{"refusal-lasts", "a removed key stays removed, and no robot keeps or installs a release that was rolled back, withdrawn or signed with a stolen key", true},
		{"admission-lasts", "an admitted robot stays a member, and a label keeps a value that an operator has set", true},
		{"healthy-can-update", "a swarm that the status calls healthy can be updated", true},
		{"explain-is-true", "a robot keeps its release or updates, as its explanation predicts", true},
		{"exit-code-is-true", "ship and rollback succeed only if all robots have switched", true},
	}
}

// Checked returns the names of the invariants that e enables.
func (e *Expect) Checked() []string {
	var names []string
	for _, i := range Invariants() {
		if (slices.Contains(e.Safety, "all") || slices.Contains(e.Safety, i.Name)) && !slices.Contains(e.Except, i.Name) {
			names = append(names, i.Name)
		}
	}
	return names
}
