package scenario

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A Fault describes one failure, with its start, its duration and its target machines. Exactly one
// action is set.
//
// One of these fields sets the start:
//
//   - At is a point in time.
//   - From starts a lasting fault that continues for the duration For, or until the run ends.
//   - Every repeats the fault. The first start is at From if that is set, and otherwise after one
//     interval.
//   - When starts the fault as soon as a condition is true.
//
// A lasting fault that starts with At, Every or When requires For. An instantaneous fault, such as
// a crash, does not accept For.
type Fault struct {
	At    *time.Duration `yaml:"at"`
	From  *time.Duration `yaml:"from"`
	Every time.Duration  `yaml:"every" min:"0s"`
	// Jitter shifts each start by a random amount of up to ±Jitter.
	Jitter time.Duration `yaml:"jitter"`
	// Times limits the number of repetitions. Zero repeats until the run ends.
	Times int        `yaml:"times" max:"5000"`
	When  *Condition `yaml:"when"`
	// Timeout starts the fault at this time at the latest, if When is not true by then. Zero means no
	// limit.
	Timeout time.Duration `yaml:"timeout"`
	For     time.Duration `yaml:"for"`
	Pick    *Pick         `yaml:"pick"`
	// Spread applies the fault to the selected machines one by one, in random order, evenly over
	// this duration.
	Spread time.Duration `yaml:"spread"`
	// Draw seeds the random choices that are made during the run. Zero derives it from the
	// scenario's seed. Timeline sets it, so that a replay makes the same choices.
	Draw uint64 `yaml:"draw"`

	// Network faults.
	Partition  *Partition  `yaml:"partition" does:"lasting" pick:"none"`
	Clog       *Clog       `yaml:"clog" does:"lasting"`
	Swizzle    *Swizzle    `yaml:"swizzle" does:"lasting"`
	Loss       *Loss       `yaml:"loss" does:"lasting"`
	Bandwidth  *Bandwidth  `yaml:"bandwidth" does:"lasting"`
	Delay      *Delay      `yaml:"delay" does:"lasting"`
	Duplicate  *Duplicate  `yaml:"duplicate" does:"lasting"`
	Reorder    *Reorder    `yaml:"reorder" does:"lasting"`
	Garble     *Garble     `yaml:"garble" does:"lasting"`
	MTU        *MTU        `yaml:"mtu" does:"lasting"`
	UplinkDown *UplinkDown `yaml:"uplink_down" does:"lasting" pick:"none"`
	// Machine faults.
	Crash    *Crash    `yaml:"crash" does:"moment"`
	PowerCut *PowerCut `yaml:"power_cut" does:"moment"`
	Restart  *Restart  `yaml:"restart" does:"moment"`
	// NewAddress changes the machine's IP address, even if the machine is off.
	NewAddress *NewAddress `yaml:"new_address" does:"moment"`
	Relocate   *Relocate   `yaml:"relocate" does:"either"`
	Pause      *Pause      `yaml:"pause" does:"lasting"`
	SlowCPU    *SlowCPU    `yaml:"slow_cpu" does:"lasting"`
	Clock      *Clock      `yaml:"clock" does:"either"`
	DiskFull   *DiskFull   `yaml:"disk_full" does:"lasting"`
	BadWrite   *BadWrite   `yaml:"bad_write" does:"lasting"`
	// Software faults and Byzantine behaviour.
	Behave      *Behave      `yaml:"behave" does:"either"`
	OutOfMemory *OutOfMemory `yaml:"out_of_memory" does:"moment"`
	StopProgram *StopProgram `yaml:"stop_program" does:"either"`
	HoldLock    *HoldLock    `yaml:"hold_lock" does:"lasting"`
	Lie         *Lie         `yaml:"lie" does:"lasting" pick:"optional"`
	// Swarm faults.
	MoveVoters *MoveVoters `yaml:"move_voters" does:"moment" pick:"none"`
	SwitchOff  *SwitchOff  `yaml:"switch_off" does:"either"`
	Shifts     *Shifts     `yaml:"shifts" does:"lasting"`
	Move       *Move       `yaml:"move" does:"either"`
	Race       []Word      `yaml:"race,one" does:"moment" pick:"none"`
}

// The timing classes of fault actions.
const (
	Lasting = "lasting" // has a start and an end
	Moment  = "moment"  // is instantaneous
	Either  = "either"  // is undone after For, if For is set
)

// An action describes one action field of Fault.
type action struct {
	key  string
	does string // Lasting, Moment or Either
	pick string // "none", "optional", or "" if a pick is required
}

// faultActions lists the actions of Fault in field order.
var faultActions = func() (list []action) {
	t := reflect.TypeFor[Fault]()
	for field := range t.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if does := field.Tag.Get("does"); does != "" {
			list = append(list, action{key, does, field.Tag.Get("pick")})
		}
	}
	return list
}()

// Action returns the YAML key of the fault's action and a pointer to the action's value. For Race,
// it returns the slice itself instead of a pointer. The key is empty unless exactly one action is
// set.
func (f *Fault) Action() (key string, value any) {
	return soleAction(f, "at", "from", "every", "jitter", "times", "when", "timeout", "for", "pick", "spread", "draw")
}

// action describes the action of f. It reports false unless exactly one action is set.
func (f *Fault) action() (action, bool) {
	key, _ := f.Action()
	return lists.Find(faultActions, func(a action) bool { return a.key == key })
}

// soleAction returns the YAML key and the value of the only non-zero field of the struct that v
// points to. Fields whose keys are listed in the argument except are ignored. The key is empty
// unless exactly one other field is non-zero.
func soleAction(v any, except ...string) (key string, value any) {
	keys := setKeys(v, except...)
	if len(keys) != 1 {
		return "", nil
	}
	return keys[0], fieldByKey(v, keys[0]).Interface()
}

// setKeys returns the YAML keys of the non-zero fields of the struct that v points to. It omits the
// keys listed in the argument except.
func setKeys(v any, except ...string) (keys []string) {
	s := reflect.ValueOf(v).Elem()
	for i := range s.NumField() {
		key, _, _ := strings.Cut(s.Type().Field(i).Tag.Get("yaml"), ",")
		if !slices.Contains(except, key) && !s.Field(i).IsZero() {
			keys = append(keys, key)
		}
	}
	return keys
}

func fieldByKey(v any, want string) reflect.Value {
	s := reflect.ValueOf(v).Elem()
	for i := range s.NumField() {
		if key, _, _ := strings.Cut(s.Type().Field(i).Tag.Get("yaml"), ","); key == want {
			return s.Field(i)
		}
	}
	return reflect.Value{}
}

// Ends restricts a network fault to part of the traffic of the machines that the fault selects: by
// the peer at the other end of the link, and by direction.
type Ends struct {
	// To restricts the fault to links with these machines. Nil means all links.
	To *Pick `yaml:"to"`
	// Direction is relative to the picked machines.
	Direction string `yaml:"direction" default:"both" oneof:"both in out"`
}

// A Partition splits the swarm, including operators and base machines, into groups that cannot
// reach each other. Exactly one of Shares, Groups, X, Y and Circle is set. Machines that are in no
// group form an additional group.
type Partition struct {
	// Shares gives the group sizes as fractions of all machines, which are assigned randomly.
	Shares []Share `yaml:"shares"`
	Groups []Pick  `yaml:"groups"`
	// X and Y split the machines by their current position, at these coordinates in metres. Circle
	// separates the machines inside it from the others.
	X      []float64 `yaml:"x,one"`
	Y      []float64 `yaml:"y,one"`
	Circle *Circle   `yaml:"circle"`
	// OneWay lets packets pass from a later group to an earlier one, but not in reverse.
	OneWay bool `yaml:"one_way"`
}

// A Clog is a network fault that queues packets instead of delivering them, until the fault ends.
// Packets are lost only if the queue overflows.
type Clog struct {
	Ends `yaml:",inline"`
}

// A Swizzle is a network fault that applies a Clog, which queues packets instead of delivering
// them, to the selected machines one by one, at intervals of Gap. After the fault's duration (For),
// it removes the clogs one by one in a different order. FoundationDB's simulator calls this
// swizzle-clogging.
type Swizzle struct {
	Gap time.Duration `yaml:"gap" default:"1s"`
}

// Loss drops packets.
type Loss struct {
	Rate Share `yaml:"rate"`
	// Burst is the mean number of consecutive lost packets. 1 selects independent (Bernoulli) loss,
	// and larger values the two-state Gilbert-Elliott model.
	Burst int `yaml:"burst" default:"1" min:"1" max:"10000"`
	Ends  `yaml:",inline"`
}

// Bandwidth is a network fault that reduces the data rate of links to a fraction of its normal
// value.
type Bandwidth struct {
	Factor Share `yaml:"factor"`
	Ends   `yaml:",inline"`
}

// Delay increases the latency by Add, plus a random delay scaled by Jitter.
type Delay struct {
	Add    time.Duration `yaml:"add" max:"10m"`
	Jitter time.Duration `yaml:"jitter" max:"10m"`
	Ends   `yaml:",inline"`
}

// Duplicate delivers packets twice.
type Duplicate struct {
	Rate Share `yaml:"rate"`
	Ends `yaml:",inline"`
}

// Reorder delays packets so that later packets overtake them.
type Reorder struct {
	Rate Share         `yaml:"rate"`
	By   time.Duration `yaml:"by" default:"50ms" min:"1ms" max:"1m"`
	Ends `yaml:",inline"`
}

// Garble flips a bit in packets.
type Garble struct {
	Rate Share `yaml:"rate"`
	Ends `yaml:",inline"`
}

// MTU drops packets larger than Bytes.
type MTU struct {
	Bytes Bytes `yaml:"bytes" default:"576B" min:"64B" max:"64KiB"`
	Ends  `yaml:",inline"`
}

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
