package scenario

import "time"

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
	// Untouched selects robots that must never run anything except the initial releases.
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
// Two properties are not checked. The simulator does not check that an interlock stays closed while
// a robot switches, because simulated programs have no interlock. It also does not check the memory
// and goroutine use per node, because all nodes of a run share one heap. A report contains the
// total memory and goroutine use of the run instead.
func Invariants() []Invariant {
	return []Invariant{
		{"one-leader", "at most one leader in a term, and one command at an index", false},
		{"one-order", "at most one certified order at an index, and they form one chain", false},
		{"one-active-rollout", "at most one rollout of a component is under way", false},
		{"only-agreed-bytes", "a robot runs only images of releases that the owner signed for its model", false},
		{"verified-first", "no byte runs, and no piece is passed on, before it is verified", false},
		{"permitted-switch", "a robot switches only under a certificate that covers it, with its gate open", false},
		{"never-backwards", "index, generation, roster and counters never decrease on a robot", false},
		{"enough-in-service", "never more robots out of service than the plan allows", false},
		{"gate-first", "a stage opens only after the gate before it held on signed reports", false},
		{"stop-stops", "who has received a stop starts nothing new", false},
		{"one-generation", "who has seen a newer generation applies nothing of an older one", false},
		{"quorum-kept", "our own restarts never take a quorum of the voters away", false},
		{"good-slot", "a failed boot ends in the slot that was good before", false},
		{"same-cohort", "equal orders and rosters give all robots equal cohorts", false},
		{"cohort-only", "only robots of an open batch, or that catch up, switch", false},
		{"in-step", "robots that switch together do so at one moment, once all of them are ready", false},
		{"within-caps", "documents, metadata and snapshots stay below their bounds", false},
		{"one-leader-at-last", "there is one leader within ten heartbeats", true},
		{"same-members-at-last", "all see the same members", true},
		{"newest-order-at-last", "all have the newest certificate", true},
		{"converges-after-heal", "every robot that can is committed, or rolled back", true},
		{"voters-at-last", "there are as many voters as there should be", true},
		{"waits-for-nobody", "nobody waits for a robot that is gone", true},
		{"done-means-done", "a finished rollout is done when every robot runs it, and names those that do not", false},
		{"sick-is-noticed", "a robot whose committed program fails its probes for good is named, or the rollout stops", true},
		{"nobody-waits-for-the-absent", "within its deadlines a rollout goes on without robots that were off when it was planned, or are revoked", true},
		{"blamed-for-its-own", "no robot fails a release for a reboot, a person, a clock or the network", false},
		{"canaries-are-present", "no robot that has been off for long is drawn as canary while one like it is on", false},
	}
}

// Checked returns the names of the invariants that e enables.
func (e *Expect) Checked() []string {
	var names []string
	for _, i := range Invariants() {
		if e.checks(i.Name) {
			names = append(names, i.Name)
		}
	}
	return names
}

func (e *Expect) checks(name string) bool {
	asked := false
	for _, s := range e.Safety {
		asked = asked || s == "all" || s == name
	}
	for _, x := range e.Except {
		asked = asked && x != name
	}
	return asked
}
