package scenario

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/planopts"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// A Step is one operator action. Steps run in order. A step that waits for a time or a condition
// blocks the later steps, and a step with neither runs immediately. Exactly one action is set.
type Step struct {
	At    *time.Duration `yaml:"at"`
	After *Condition     `yaml:"after"`
	// By names the acting operator. Empty means the first operator.
	By string `yaml:"by"`
	// Timeout limits the wait for After, and then the retries. A step with a Timeout is not retried
	// if it is refused. Zero means no limit.
	Timeout time.Duration `yaml:"timeout"`
	// Stolen makes Rotate, RemoveOperator or RemoveKey treat the old key as stolen, so that it waits for
	// no quorum and no rollout.
	Stolen bool `yaml:"stolen"`

	Ship     *Ship      `yaml:"ship"`     // publish if needed, and start a rollout
	Publish  *Ref       `yaml:"publish"`  // only add a release to the trust metadata
	Pause    *string    `yaml:"pause"`    // pause the current rollout; the text is the reason
	Resume   *string    `yaml:"resume"`   // resume, also past a gate that is holding
	Renew    *string    `yaml:"renew"`    // renew the operator's lease
	Rollback *Rollback  `yaml:"rollback"` // roll back all robots
	Halt     *string    `yaml:"halt"`     // freeze updates; needs no quorum
	Clear    *string    `yaml:"clear"`    // lift the freeze
	Leave    *Pick      `yaml:"leave"`    // take operators' laptops offline
	Return   *Pick      `yaml:"return"`   // bring them back online
	Revoke   *Pick      `yaml:"revoke"`   // revoke robots' membership permanently
	Skip     *Pick      `yaml:"skip"`     // continue the open rollouts without these robots
	Retry    *Pick      `yaml:"retry"`    // make robots try the active release again
	Label    *Label     `yaml:"label"`
	Invite   *Invite    `yaml:"invite"`  // let late groups join
	Genesis  *Genesis   `yaml:"genesis"` // re-bootstrap after the quorum is lost
	Voters   *SetVoters `yaml:"voters"`  // choose the voters; needs no quorum
	Rotate   *string    `yaml:"rotate"`  // rotate the operator's key; the text is the reason

	Withdraw       *Ref    `yaml:"withdraw"`        // revoke the owner's signature of a release
	Backup         *Pick   `yaml:"backup"`          // back up one operator's laptop
	Restore        *Pick   `yaml:"restore"`         // lose that laptop, and restore its last backup on a new one
	RemoveOperator *Pick   `yaml:"remove_operator"` // remove one operator's key, and revoke the laptop
	AddKey         *string `yaml:"add_key"`         // add a release key; the text is the name of its holder
	RemoveKey      *Pick   `yaml:"remove_key"`      // remove the release key of one CI job
	Merge          *Pick   `yaml:"merge"`           // merge trust metadata on one laptop, if its status requests that
	Repair         *Pick   `yaml:"repair"`          // like Merge, and then follow the status's hints about what was lost
}

// Rollback rolls back to the previous release, or to one of the fallback releases.
type Rollback struct {
	To     Ref    `yaml:"to"` // empty means the previously active release
	Reason string `yaml:"reason"`
	// Only, if set, returns the first program of the selected robots to its previous release. The
	// release stays active.
	Only *Pick `yaml:"only"`
}

// Label sets labels on robots. An empty value removes the label.
type Label struct {
	Pick Pick              `yaml:"pick"`
	Set  map[string]string `yaml:"set"`
}

// Invite is the step that adds late groups, whose robots are absent at the start of the run. The
// robots start at even intervals during Over, or all at once if Over is zero.
type Invite struct {
	Groups []string      `yaml:"groups,one"`
	Over   time.Duration `yaml:"over"`
}

// Genesis re-bootstraps the swarm with the given number of voters. Zero means World.Voters.Count.
type Genesis struct {
	Voters int `yaml:"voters" max:"7"`
}

// SetVoters makes the selected machines the voters. If Pick is nil, the swarm chooses its voters.
type SetVoters struct {
	Pick *Pick `yaml:"pick"`
}

// A Ship is a rollout plan, with the same option names as the command line. Omitted options get the
// command line's defaults if the run is long enough for them, and otherwise the short defaults in
// the struct tags. As in real plans, times must be whole seconds and shares must be multiples of
// 0.1%.
type Ship struct {
	Version Ref `yaml:"version"`
	// WithConfig names a release of the settings that robots switch to together with Version.
	WithConfig Ref `yaml:"with_config"`
	// Tries is the number of builds of Version to ship, each after the rollout of the previous one has
	// ended. Only the last has the version's name.
	Tries int `yaml:"tries" default:"1" min:"1" max:"1000"`
	// Unchanged ships the files of Version again, without naming a version. It starts a rollout of a new
	// build only if a selected robot is not meant to run these files.
	Unchanged bool `yaml:"unchanged"`
	// Brief makes Parse use the short defaults regardless of the run's duration. Parse resets it to
	// false.
	Brief bool `yaml:"brief"`

	// Canary is the fraction of robots that update first, and CanaryMin their minimum number. If
	// both are zero, there is no canary stage.
	Canary    Share `yaml:"canary" default:"5%"`
	CanaryMin int   `yaml:"canary_min" default:"1" max:"1000"`
	// CanaryMaxFailures is the number of canaries that may fail, and MaxFailures that of the robots
	// in each wave.
	CanaryMaxFailures int `yaml:"canary_max_failures" max:"1000"`
	MaxFailures       int `yaml:"max_failures" default:"1" max:"1000"`
	// MaxFailuresShare additionally limits the failures to a fraction of the wave. 0% means no
	// limit.
	MaxFailuresShare Share `yaml:"max_failures_share"`
	// Waves lists increasing fractions of the robots, ending with 100%.
	Waves []Share `yaml:"waves" default:"[10%, 20%, 40%, 100%]"`

	// First selects the canaries explicitly, overriding Canary. Together selects robots that switch
	// simultaneously, after all others. Only, if set, restricts the rollout to the selected robots.
	First    *Pick `yaml:"first"`
	Together *Pick `yaml:"together"`
	Only     *Pick `yaml:"only"`
	// Replace ends the component's open rollout, if any. The robots that run its release become the
	// canaries, unless First is set.
	Replace bool `yaml:"replace"`

	// Soak is how long each canary must stay healthy. WaveSoak and FinalSoak are the soak times of
	// each wave and of the final stage, and default to Soak. Exposure is the minimum total soak
	// time of all canaries.
	Soak      time.Duration  `yaml:"soak" also:"watch" default:"10s"`
	WaveSoak  *time.Duration `yaml:"wave_soak" also:"wave_watch"`
	FinalSoak *time.Duration `yaml:"final_soak" also:"final_watch"`
	Exposure  time.Duration  `yaml:"exposure" also:"robot_hours"`

	// Metrics lists the metrics to compare at the end of a soak time, such as path_error_m or
	// speed_mps=-10%.
	Metrics []string `yaml:"metrics,one"`

	// Batch is the number of robots that may switch concurrently.
	Batch  Amount  `yaml:"batch" default:"25%"`
	Floors []Floor `yaml:"floors"`

	// A robot commits after it has been healthy for MinHealthy. It rolls back if it has not
	// committed within HealthyDeadline of activation. It counts as failed if it is silent for
	// SilenceDeadline after arming. It is deferred if it has not switched within InstallDeadline of
	// the start of its batch.
	MinHealthy      time.Duration `yaml:"min_healthy" default:"5s" min:"1s"`
	HealthyDeadline time.Duration `yaml:"healthy_deadline" default:"1m"`
	SilenceDeadline time.Duration `yaml:"silence_deadline" default:"2m"`
	InstallDeadline time.Duration `yaml:"install_deadline" default:"2h" min:"1s"`
	// OnSilence is the action when a robot stops reporting during its update. With "auto", the stage
	// holds if the swarm expects power cuts.
	OnSilence string `yaml:"on_silence" default:"auto" oneof:"auto hold fail"`

	// Prefetch selects which robots may download the image before their stage opens.
	Prefetch string `yaml:"prefetch" default:"next" oneof:"stage next all"`
	// MaxRate limits each machine's image upload and download while the rollout is open, in bytes
	// per second. Zero means that the plan sets no limit.
	//
	// OnlyWhen lists the conditions (charging, still, idle) under which robots download. Simulated
	// programs never report charging or still, so a robot that must be charging is deferred.
	MaxRate  Bytes    `yaml:"max_rate"`
	OnlyWhen []string `yaml:"only_when,one"`
	// Window is the plan's update window, such as "08:05-09:00 Europe/Berlin". Runs start on Monday,
	// 2026-06-01 at 06:00 UTC.
	Window string `yaml:"window"`
	// Expires is the lifetime of the plan. No update starts after it.
	Expires time.Duration `yaml:"expires" default:"14d" min:"1s"`
	// Lease is how long the operator may be inactive before OnOperatorLost applies. Zero means the
	// lifetime of the plan.
	Lease          time.Duration `yaml:"lease"`
	OnOperatorLost string        `yaml:"on_operator_lost" default:"finish" oneof:"advance hold finish"`
	OnCanaryFail   string        `yaml:"on_canary_fail" default:"revert" oneof:"revert hold"`
	OnWaveFail     string        `yaml:"on_wave_fail" default:"hold" oneof:"revert hold"`
	// HoldAfter names the stage after which the rollout waits for approval, or is "none".
	HoldAfter string `yaml:"hold_after" default:"none" oneof:"none canary wave"`
	// Sim and HIL require a signed simulation or hardware-in-the-loop report first. Waived gives
	// the reason for requiring none.
	Sim    bool   `yaml:"sim"`
	HIL    bool   `yaml:"hil" also:"bench_result"`
	Waived string `yaml:"waived"`
	// DespiteQuarantine allows the rollout of a release that has failed before. Reason gives the
	// justification.
	DespiteQuarantine bool   `yaml:"despite_quarantine" also:"allow_blocked"`
	Reason            string `yaml:"reason"`
}

// A Floor is the minimum number of robots with a given label that must stay in service.
type Floor struct {
	Label        string `yaml:"label"`
	Value        string `yaml:"value"`
	MinAvailable int    `yaml:"min_available" max:"5000"`
}

// Action returns the YAML key of the step's action and a pointer to its value. The key is empty
// unless exactly one action is set.
func (s *Step) Action() (key string, value any) { return soleAction(s, stepOptions...) }

// stepOptions lists the keys of a step that are not actions.
var stepOptions = []string{"at", "after", "by", "timeout", "stolen"}

// raceVerbs are the commands that operators can issue in a race.
var raceVerbs = []string{"ship", "publish", "pause", "resume", "rollback", "renew"}

// A Word is the command that one operator issues when several operators act concurrently (a race).
// It consists of a verb and a release, such as "ship 1.1".
type Word struct {
	Verb    string
	Release Ref
}

// UnmarshalText parses a command such as "ship 1.1".
func (w *Word) UnmarshalText(text []byte) error {
	words := strings.Fields(string(text))
	if len(words) != 2 {
		return fmt.Errorf("%q: expected a command (%s) and a release, such as ship 1.1", text, strings.Join(raceVerbs, ", "))
	}
	*w = Word{Verb: words[0], Release: Ref(words[1])}
	return w.Check()
}

// Check returns an error if the command name is unknown or the release is missing.
func (w Word) Check() error {
	if !slices.Contains(raceVerbs, w.Verb) {
		return fmt.Errorf("unknown command %q in a race: expected one of %s", w.Verb, strings.Join(raceVerbs, ", "))
	}
	if w.Release == "" {
		return fmt.Errorf("%s needs a release", w.Verb)
	}
	return nil
}

// MarshalText returns the text form that UnmarshalText parses.
func (w Word) MarshalText() ([]byte, error) { return []byte(w.Verb + " " + string(w.Release)), nil }

// planDefaults fills in the durations that the scenario file omits from its rollout plans, using
// the defaults of the starling command. The function given as written reports whether the file sets
// the key at a path.
func (s *Scenario) planDefaults(written func(path string) bool) {
	for i, step := range s.Story {
		if p := step.Ship; p != nil && p.Brief {
			p.Brief = false
		} else if p != nil {
			*p = s.withCommandLineDefaults(*p, func(key string) bool { return written(fmt.Sprintf("story[%d].ship.%s", i, key)) })
		}
	}
}

// withCommandLineDefaults returns p with the starling command's defaults for the deadlines and soak
// times that the file omits. The deadlines and the soak times are two separate groups. A group's
// defaults are applied only if the simulated run is long enough for them.
func (s *Scenario) withCommandLineDefaults(p Ship, written func(key string) bool) Ship {
	q, d := p, rollout.DefaultPlan()
	of := func(seconds uint32) time.Duration { return time.Duration(seconds) * time.Second }
	or := func(key string, have, usual time.Duration) time.Duration {
		if written(key) {
			return have
		}
		return usual
	}
	q.HealthyDeadline = or("healthy_deadline", p.HealthyDeadline, of(d.HealthyDeadlineSeconds))
	q.SilenceDeadline = or("silence_deadline", p.SilenceDeadline, of(d.SilenceDeadlineSeconds))
	if !written("max_failures") && !written("max_failures_share") {
		q.MaxFailuresShare = Whole / 1000 * Share(d.WaveGate.MaxFailuresPermille)
	}
	if q.HealthyDeadline < q.SilenceDeadline && 2*q.SilenceDeadline <= s.Duration {
		p = q
	}
	q = p
	q.MinHealthy = or("min_healthy", p.MinHealthy, of(d.MinHealthySeconds))
	q.Soak = or("soak", p.Soak, of(d.CanaryGate.SoakSeconds))
	q.Exposure = or("exposure", p.Exposure, planopts.ExposurePerSoak*q.Soak)
	if q.WaveSoak == nil {
		q.WaveSoak = new(of(d.WaveGate.SoakSeconds))
	}
	if q.FinalSoak == nil {
		q.FinalSoak = new(of(d.SoakGate.SoakSeconds))
	}
	watched := max(q.Soak, q.Exposure) + *q.FinalSoak + time.Duration(len(q.Waves))*(*q.WaveSoak+q.MinHealthy)
	if q.MinHealthy < q.HealthyDeadline && watched+time.Hour <= s.Duration {
		p = q
	}
	return p
}

// withBriefFlags returns a copy of s for printing. Parse replaces the omitted durations of a plan
// by the starling command's defaults, unless the plan sets Brief. The copy therefore sets Brief on
// each plan that would otherwise change when it is printed and parsed again.
func (s *Scenario) withBriefFlags() *Scenario {
	c := s.Clone()
	var brief Ship
	strict.Fill(&brief)
	for _, step := range c.Story {
		if p := step.Ship; p != nil {
			printed := func(key string) bool { return !fieldByKey(p, key).Equal(fieldByKey(&brief, key)) }
			p.Brief = !reflect.DeepEqual(*p, c.withCommandLineDefaults(*p, printed))
		}
	}
	return c
}
