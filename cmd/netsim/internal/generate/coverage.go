package generate

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A Goal is something that runs should reach.
type Goal struct {
	Kind string `json:"kind"` // "invariant", "step", "fault" or "guard"
	Name string `json:"name"`
	Runs int    `json:"runs"` // the number of runs that have reached it

	features []string // these make a run likely to reach it
	omitted  bool     // the generator omits one of them, so steering would be in vain
}

// invariantFeatures lists the features that lead to the precondition of an invariant. Most runs reach
// the other invariants.
var invariantFeatures = map[string]string{
	"one-active-rollout":          "many-rollouts overlap",
	"only-agreed-bytes":           "variants",
	"verified-first":              "fault:lie bad-peer",
	"never-backwards":             "fault:crash",
	"stop-stops":                  "halt",
	"one-generation":              "genesis",
	"good-slot":                   "bad-release",
	"in-step":                     "together",
	"one-leader-at-last":          "fault:crash repeats",
	"same-members-at-last":        "fault:partition",
	"newest-order-at-last":        "fault:partition",
	"converges-after-heal":        "rollback",
	"voters-at-last":              "fault:crash",
	"done-means-done":             "long-absence",
	"sick-is-noticed":             "late-illness",
	"nobody-waits-for-the-absent": "long-absence",
	"blamed-for-its-own":          "fault:restart",
	"canaries-are-present":        "long-absence large-fleet",
	"own-settings":                "settings invite",
	"rolled-out-pairs":            "pair",
	"no-needless-restart":         "settings tugs",
	"lock-respected":              "settings fault:hold_lock",
	"members-agree":               Apart,
	"revocation-lasts":            Apart,
	"refusal-lasts":               Apart + " remove_key",
	"admission-lasts":             Apart,
	"healthy-can-update":          Apart,
}

// guardFeatures lists the product's guards that a run can observe, and the features that trigger them.
// A guard is the cause for which a rollout waits or ends, the kind of a node's event, or a refusal.
var guardFeatures = map[string]string{
	string(cause.RolloutGateFailed):         "bad-release",
	string(cause.RolloutAwaitsApproval):     "hold-after",
	string(cause.RolloutLeaseExpired):       "lease",
	string(cause.RolloutPlanExpired):        "expires",
	string(cause.RolloutStalled):            "fault:hold_lock",
	string(cause.RolloutMetricWorse):        "metrics large-fleet",
	string(cause.RolloutMetricMissing):      "metrics",
	string(cause.RolloutAwaitsWindow):       "window",
	string(cause.RolloutAwaitsInterrupted):  "on-silence fault:power_cut",
	string(cause.RolloutAwaitsOffline):      "fault:shifts",
	string(cause.RolloutAwaitsSoak):         "on-silence fault:switch_off",
	string(cause.RolloutAwaitsDeferred):     "fault:disk_full",
	string(cause.RolloutRollbackUnrecorded): "rollback fault:partition",
	"chunk-rejected":                        "fault:lie bad-peer",
	"peer-stalled":                          "fault:lie bad-peer",
	"signed-twice":                          "fault:lie bad-voter",
	"record-damaged":                        "fault:bad_write fault:crash",
	"revoked":                               "revoke",
	"ship-refused":                          "many-rollouts overlap",
	"pause-refused":                         "pause",
	"rollback-refused":                      "rollback bad-release",
	"rotate-refused":                        "rotate",
}

// Coverage counts the runs that have reached each goal.
type Coverage struct{ Goals []Goal }

// NewCoverage returns the coverage of a sweep without runs.
func (g Generator) NewCoverage() *Coverage {
	c := &Coverage{}
	add := func(kind, name, features string) {
		list := strings.Fields(features)
		c.Goals = append(c.Goals, Goal{Kind: kind, Name: name, features: list, omitted: slices.ContainsFunc(list, g.omits)})
	}
	for _, i := range scenario.Invariants() {
		add("invariant", i.Name, invariantFeatures[i.Name])
	}
	for _, key := range actions(&scenario.Step{}) {
		add("step", key, stepFeature(key))
	}
	for _, key := range actions(&scenario.Fault{}) {
		add("fault", key, "fault:"+key)
	}
	for _, name := range slices.Sorted(maps.Keys(guardFeatures)) {
		add("guard", name, guardFeatures[name])
	}
	return c
}

// actions returns the keys of all actions that a step or a fault can have. v points to a zero value.
func actions(v interface{ Action() (string, any) }) (keys []string) {
	for _, field := range reflect.ValueOf(v).Elem().Fields() {
		switch field.Kind() {
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		case reflect.Slice:
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		}
		if key, _ := v.Action(); key != "" {
			keys = append(keys, key)
		}
		field.SetZero()
	}
	return keys
}

// Add counts a run. reached holds the names of what it has reached, by kind.
func (c *Coverage) Add(reached map[string][]string) {
	for i := range c.Goals {
		if g := &c.Goals[i]; slices.Contains(reached[g.Kind], g.Name) {
			g.Runs++
		}
	}
}

// Steer returns the features that a seed's scenario should have in addition to its own. They lead to
// one goal, which is more likely to be chosen the fewer runs have reached it. Odd seeds are not
// steered, so that goals which are hard to reach do not take over the sweep.
func (c *Coverage) Steer(seed uint64) (features []string) {
	if seed%2 == 1 {
		return nil
	}
	rng, total := rand.New(rand.NewPCG(seed, 0)), 0.0
	for _, g := range c.Goals {
		if g.omitted {
			continue
		}
		weight := 1 / float64(1+g.Runs)
		if total += weight; rng.Float64()*total < weight {
			features = g.features
		}
	}
	return features
}
