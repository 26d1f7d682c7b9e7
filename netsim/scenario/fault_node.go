package scenario

import "time"

// A Crash kills a node's process like kill -9. Unsent data is lost, and written files remain.
type Crash struct {
	// Restart is the delay before the node restarts. Nil means never.
	Restart *time.Duration `yaml:"restart"`
	// Step delays the crash until the machine's update reaches a step such as app/armed. Empty
	// means immediately.
	Step string `yaml:"step"`
}

// A PowerCut turns a machine off abruptly, so that unsynced data is lost.
type PowerCut struct {
	Restart *time.Duration `yaml:"restart"` // nil means never
	Step    string         `yaml:"step"`    // see Crash.Step
	// Torn keeps a random subset of the unsynced pages and sectors. Otherwise, each file keeps all
	// or none of its unsynced writes.
	Torn bool `yaml:"torn"`
}

// Restart shuts a machine down cleanly and boots it after Down.
type Restart struct {
	Down time.Duration `yaml:"down" default:"5s"`
	// ProgramFirst makes the system kill the programs this long before the node. Zero kills them
	// after the node.
	ProgramFirst time.Duration `yaml:"program_first" max:"1m"`
}

// OutOfMemory simulates the kernel killing the programs at their cgroup's memory limit. The node
// keeps running.
type OutOfMemory struct{}

// StopProgram simulates a person who stops a robot's programs with systemctl, and starts them again
// after the fault's duration (For).
type StopProgram struct{}

// HoldLock makes a robot's programs hold their update locks for the fault's duration (For), which
// must be at most a day.
type HoldLock struct{}

// NewAddress gives a machine another IP address, as an expired DHCP lease or another access point
// would. Peers are not notified, and existing streams stop working.
type NewAddress struct{}

// Pause is a fault that holds back all of a machine's packets and delivers them together when the
// fault ends. To its peers, the machine looks like a process that stalls and then resumes. The
// Lifeguard paper tests failure detectors with the same fault (arXiv 1707.00788, §V).
type Pause struct{}

// SlowCPU slows a machine's computation down by Factor.
type SlowCPU struct {
	Factor int `yaml:"factor" default:"8" min:"2" max:"1000"`
}

// Clock is a fault that makes a machine's clock jump, or drift by DriftPPM parts per million. A
// negative drift makes the clock slow. When the fault's duration (For) has passed, the drift ends,
// but the jump is not undone.
type Clock struct {
	Jump     time.Duration `yaml:"jump" min:"-365d"`
	DriftPPM int           `yaml:"drift_ppm" min:"-100000" max:"100000"`
}

// DiskFull limits a machine's free disk space to Free. Unless Inodes is zero, the disk also reports
// that only so many inodes are free.
type DiskFull struct {
	Free   Bytes `yaml:"free"`
	Inodes int   `yaml:"inodes"`
}

// BadWrite makes a disk silently corrupt writes. A write is torn (only its start is stored), is
// lost, or has a flipped bit.
type BadWrite struct {
	Kind string `yaml:"kind" oneof:"torn lost flipped"`
	Rate Share  `yaml:"rate" default:"1%"`
}

// Behave overrides the behaviour that a release defines for its program.
type Behave struct {
	As Behaviour `yaml:"as" default:"crash-at-start"`
	// Release restricts the fault to one release. Empty means whichever release is running.
	Release Ref `yaml:"release"`
}

// The kinds of Lie.
const (
	LieCorrupt     = "corrupt"           // serves corrupted pieces
	LieStall       = "stall"             // accepts requests but never responds
	LieHave        = "false-have"        // advertises pieces that it does not have
	LieCertificate = "stale-certificate" // presents old orders as the newest
	LieMembership  = "forged-membership" // reports false states or addresses for members
	LieHealth      = "forged-health"     // reports the opposite of its real health
	LieVoter       = "lying-voter"       // signs two orders for one index
	LieLeader      = "captured-leader"   // a leader that proposes decisions that no plan allows
	LieTerm        = "last-term"         // a voter that claims the highest possible Raft term
	LieStranger    = "stranger-raft"     // a machine outside the roster that sends Raft messages
)

// A Lie makes a machine Byzantine, as if it had been compromised.
type Lie struct {
	How  string `yaml:"how" oneof:"corrupt stall false-have stale-certificate forged-membership forged-health lying-voter captured-leader last-term stranger-raft"`
	Rate Share  `yaml:"rate" default:"100%"` // fraction of its responses that are affected
}

// MoveVoters replaces Count voters, one at a time.
type MoveVoters struct {
	Count int `yaml:"count" default:"1" min:"1" max:"7"`
}

// SwitchOff is a fault that turns a machine off, like a robot at dusk or a laptop that is closed.
// The machine first announces its shutdown to the swarm, unless Silent is set. It is turned on
// again after the fault's duration (For).
type SwitchOff struct {
	Silent bool `yaml:"silent"`
}

// Move is a fault that moves machines to the point To, or by the offset By, at Speed metres per
// second. The machines return after the fault's duration (For).
type Move struct {
	To    *Point  `yaml:"to"`
	By    *Point  `yaml:"by"`
	Speed float64 `yaml:"speed" default:"10" min:"0.001" max:"1000"`
}
