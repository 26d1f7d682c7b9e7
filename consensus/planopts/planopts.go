// Package planopts maps the named options of a rollout to the fields of its plan. The flags of the
// starling command and the simulator's scenarios both apply them to [rollout.DefaultPlan].
package planopts

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/consensus/rollout"
)

// ExposurePerSoak is the canaries' total soak time as a multiple of each canary's soak time, if only
// the latter is given.
const ExposurePerSoak = 10

// A Time is an option whose value is a number of seconds.
type Time struct {
	Name    string
	Seconds *uint32 // the field in the plan
}

// Times returns the soak times and deadlines of p.
func Times(p *rollout.Plan) []Time {
	return []Time{
		{"soak", &p.CanaryGate.SoakSeconds}, {"wave-soak", &p.WaveGate.SoakSeconds}, {"final-soak", &p.SoakGate.SoakSeconds},
		{"min-healthy", &p.MinHealthySeconds}, {"healthy-deadline", &p.HealthyDeadlineSeconds},
		{"silence-deadline", &p.SilenceDeadlineSeconds}, {"install-deadline", &p.InstallDeadlineSeconds},
	}
}

// A Choice is an option whose value is one of several words.
type Choice struct {
	Name string
	Word string // the value when Choices was called
	// Set stores another value in the plan. Its error lists the valid words.
	Set func(word string) error
}

// Choices returns the choices of p.
func Choices(p *rollout.Plan) []Choice {
	onFail := map[string]rollout.Then{"rollback": rollout.Revert, "hold": rollout.Hold}
	return []Choice{
		choice("prefetch", &p.Prefetch, map[string]rollout.Prefetch{"stage": rollout.FetchStage, "next": rollout.FetchNext, "all": rollout.FetchAll}),
		choice("on-operator-lost", &p.OnOperatorLost, map[string]rollout.Then{"advance": rollout.Advance, "hold": rollout.Hold, "finish": rollout.FinishHold}),
		choice("on-canary-fail", &p.CanaryGate.OnFail, onFail),
		choice("on-wave-fail", &p.WaveGate.OnFail, onFail),
	}
}

func choice[T comparable](name string, field *T, values map[string]T) Choice {
	words := slices.Sorted(maps.Keys(values))
	c := Choice{Name: name, Set: func(word string) error {
		if word == "revert" { // the name in scenarios, and the former name in flags
			word = "rollback"
		}
		v, ok := values[word]
		if !ok {
			return errors.New("one of " + strings.Join(words, ", "))
		}
		*field = v
		return nil
	}}
	if i := slices.IndexFunc(words, func(w string) bool { return values[w] == *field }); i >= 0 {
		c.Word = words[i]
	}
	return c
}

// HoldAfter makes p wait for approval after the stage "canary" or "wave". It reports whether stage
// is one of these.
func HoldAfter(p *rollout.Plan, stage string) bool {
	gate := map[string]*rollout.Gate{"canary": &p.CanaryGate, "wave": &p.WaveGate}[stage]
	if gate != nil {
		gate.OnPass = rollout.Hold
	}
	return gate != nil
}

// Tolerate limits the failures in each wave and in the final soak, as a number of robots and in per
// mille of the stage. A permille of 0 means no relative limit.
func Tolerate(p *rollout.Plan, robots, permille uint16) {
	p.WaveGate.MaxFailures, p.WaveGate.MaxFailuresPermille = robots, permille
	p.SoakGate.MaxFailures, p.SoakGate.MaxFailuresPermille = robots, permille
}
