package generate

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// all draws every kind of fault.
var all Generator

// notGenerated lists the keys that the generator omits on purpose.
var notGenerated = map[string]string{
	"Scenario.expect":     "the invariants judge a generated run",
	"Scenario.to_the_end": "until_stable replaces it",
	"Mobility.trace":      "a scenario must be one file",
	"Fault.draw":          "the seed determines it",
	"Ship.brief":          "Parse resets it",
	"Ship.sim":            "no step submits the result",
	"Ship.hil":            "no step submits the result",
}

// keysOf calls visit for each key of the struct v, with its value. It descends into
// values for which visit returns true.
func keysOf(v reflect.Value, visit func(key string, f reflect.StructField, value reflect.Value, isDefault bool) bool) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			keysOf(v.Elem(), visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			keysOf(v.Index(i), visit)
		}
	case reflect.Struct:
		if v.NumField() == 0 || v.Type().Field(0).Tag.Get("yaml") == "" {
			return
		}
		defaults := reflect.New(v.Type())
		strict.Fill(defaults.Interface())
		for f, value := range v.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if name == "" || visit(v.Type().Name()+"."+name, f, value, reflect.DeepEqual(value.Interface(), defaults.Elem().FieldByIndex(f.Index).Interface())) {
				keysOf(value, visit)
			}
		}
	}
}

// The test fails if the scenario language gains a step, a fault, another key or one of a key's listed
// values, and the generator does not produce it.
func TestGeneratesEveryKeyOfTheLanguage(t *testing.T) {
	produced := map[string]bool{}
	coverage := all.NewCoverage()
	missing := func() (keys []string) {
		for key, ok := range produced {
			if !ok {
				keys = append(keys, key)
			}
		}
		slices.Sort(keys)
		return keys
	}
	for seed := uint64(1); seed == 1 || seed <= 2000 && len(missing()) > 0; seed++ {
		s, err := all.Scenario(seed, coverage.Steer(seed)...)
		require.NoError(t, err)
		keysOf(reflect.ValueOf(s), func(key string, f reflect.StructField, value reflect.Value, isDefault bool) bool {
			if notGenerated[key] != "" {
				return false
			}
			produced[key] = produced[key] || !isDefault
			for word := range strings.FieldsSeq(f.Tag.Get("oneof")) {
				if name := f.Name + "=" + word; !produced[name] { // all kinds of machines share their radios
					produced[name] = value.String() == word
				}
			}
			return true
		})
	}
	require.Empty(t, missing())
}

func TestASeedGivesOneScenarioThatSurvivesItsFile(t *testing.T) {
	for seed := range uint64(20) {
		s, err := all.Scenario(seed + 1)
		require.NoError(t, err)
		again, err := all.Scenario(seed + 1)
		require.NoError(t, err)
		read, err := scenario.Parse("saved", again.Print())
		require.NoError(t, err)
		require.Equal(t, s, read)
	}
}

// The steps of two operators have no order, and robots cannot converge while updates are frozen.
func TestTheOperatorWhoFreezesUpdatesAlsoClearsTheFreeze(t *testing.T) {
	colleagues := 0 // who clear another operator's freeze
	for seed := range uint64(2000) {
		s, err := all.Scenario(seed + 1)
		require.NoError(t, err)
		at := slices.IndexFunc(s.Story, func(step scenario.Step) bool { return step.Halt != nil })
		if at < 0 || slices.ContainsFunc(s.Story, func(step scenario.Step) bool { return step.Merge != nil }) { // operators who work apart follow a timetable
			continue
		}
		clears := slices.DeleteFunc(slices.Clone(s.Story[at:]), func(step scenario.Step) bool { return step.Clear == nil })
		require.Equal(t, s.Story[at].By, clears[len(clears)-1].By, "seed %d", seed+1)
		colleagues += len(clears) - 1
	}
	require.Positive(t, colleagues)
}

func TestSteeringLeadsToTheGoalThatIsNotReached(t *testing.T) {
	c := all.NewCoverage()
	reached := map[string][]string{}
	for _, g := range c.Goals {
		if g.Name != "garble" {
			reached[g.Kind] = append(reached[g.Kind], g.Name)
		}
	}
	for range 2000 {
		c.Add(reached)
	}
	garbled := 0
	for seed := range uint64(40) {
		s, err := all.Scenario(seed+1, c.Steer(seed+1)...)
		require.NoError(t, err)
		if slices.ContainsFunc(s.Faults, func(f scenario.Fault) bool { return f.Garble != nil }) {
			garbled++
		}
	}
	require.InDelta(t, 20, garbled, 4, "every second seed is steered")
}

func TestEveryGoalNamesFeaturesThatExist(t *testing.T) {
	for _, g := range all.NewCoverage().Goals {
		for i, feature := range g.features {
			changes := false
			for seed := uint64(1); seed <= 20 && !changes; seed++ {
				changes = all.write(seed, 0, g.features[:i]) != all.write(seed, 0, g.features[:i+1])
			}
			require.True(t, changes, "the feature %s of %s %s has no effect", feature, g.Kind, g.Name)
		}
	}
}

// A test binary is no build with exact replay, so netsim.Missing names the faults that need one.
func TestInexactGeneratorDrawsOnlyWhatAPlainBuildCanRun(t *testing.T) {
	inexact := Generator{Inexact: true}
	for _, o := range faults {
		s, err := all.Scenario(1, "fault:"+o.feature)
		require.NoError(t, err)
		s.Faults = slices.DeleteFunc(s.Faults, func(f scenario.Fault) bool { key, _ := f.Action(); return key != o.feature })
		require.Equal(t, slices.Contains(ExactFaults, o.feature), len(netsim.Missing(s)) > 0, o.feature)

		s, err = inexact.Scenario(1, "fault:"+o.feature)
		require.NoError(t, err)
		require.Empty(t, netsim.Missing(s), o.feature)
	}
}

func TestSteeringIgnoresOmittedFaults(t *testing.T) {
	c := Generator{Inexact: true}.NewCoverage()
	for seed := range uint64(500) {
		for _, key := range ExactFaults {
			require.NotContains(t, c.Steer(seed), "fault:"+key)
		}
	}
}
