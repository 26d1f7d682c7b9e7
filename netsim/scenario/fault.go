package scenario

import (
	"reflect"
	"slices"
	"strings"
	"time"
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
	Times int           `yaml:"times" max:"5000"`
	When  *Condition    `yaml:"when"`
	For   time.Duration `yaml:"for"`
	Pick  *Pick         `yaml:"pick"`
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
	for i := range t.NumField() {
		key, _, _ := strings.Cut(t.Field(i).Tag.Get("yaml"), ",")
		if does := t.Field(i).Tag.Get("does"); does != "" {
			list = append(list, action{key, does, t.Field(i).Tag.Get("pick")})
		}
	}
	return list
}()

// Action returns the YAML key of the fault's action and a pointer to the action's value. For Race,
// it returns the slice itself instead of a pointer. The key is empty unless exactly one action is
// set.
func (f *Fault) Action() (key string, value any) {
	return soleAction(f, "at", "from", "every", "jitter", "times", "when", "for", "pick", "spread", "draw")
}

// action describes the action of f. It reports false unless exactly one action is set.
func (f *Fault) action() (action, bool) {
	key, _ := f.Action()
	i := slices.IndexFunc(faultActions, func(a action) bool { return a.key == key })
	if i < 0 {
		return action{}, false
	}
	return faultActions[i], true
}

// soleAction returns the YAML key and the value of the only non-zero field of the struct that v
// points to. Fields whose keys are listed in the argument except are ignored. The key is empty
// unless exactly one other field is non-zero.
func soleAction(v any, except ...string) (key string, value any) {
	for _, name := range setKeys(v, except...) {
		if key != "" {
			return "", nil
		}
		key = name
	}
	if key == "" {
		return "", nil
	}
	return key, fieldByKey(v, key).Interface()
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
