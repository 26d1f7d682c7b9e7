package netsim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// It is not enough that a robot has committed the settings. Its programs must run with the values.
func TestExpectationsCheckTheValuesOfPrograms(t *testing.T) {
	first := scenario.Named("cart-1")
	w, _ := aWorld(t, scenario.Expect{Active: []scenario.Ref{"fleet-config/1"}, Untouched: &first})
	spec := scenario.Release{Component: fleetconfig.Component, Version: "1", Settings: []scenario.Setting{{Name: "ID", Value: "{n}"}, {Name: "ID", Value: "0"}}}
	rel := &release{
		Release: &manifest.Release{Component: spec.Component, Version: "1", Counter: 1}, spec: &spec, files: map[string]map[string][]byte{"": nil},
		settings: &settingsVersion{settings: spec.Settings, numbers: map[string]int{"cart-1": 1, "cart-2": 2}},
	}
	w.scenario.Releases, w.releases = []scenario.Release{spec}, append(w.releases, rel)
	for _, r := range w.robots {
		w.addSettings(r)
		*w.truth.stateLocked(r.settings.p) = invariant.PayloadState{Running: rel.Ref(), Committed: rel.Ref()}
	}
	give := func(robot int, id string, changed bool) {
		r := w.robots[robot]
		r.settings.programs[r.payloads[0]] = givenValues{values: map[string]string{"ID": id}, changed: changed}
	}

	give(0, "1", false)
	give(1, "2", true)
	require.Empty(t, w.unmet())

	give(0, "1", true)
	give(1, "0", true)
	require.Equal(t, []string{
		"active fleet-config/1: cart-2 runs app with other values of [ID]",
		"untouched: cart-1 ran app with other values than its initial values",
	}, w.unmet())
}

func TestAPlanForSettingsIsNotRehearsed(t *testing.T) {
	_, err := Rehearsal(parse(t, small), &rollout.Plan{Component: fleetconfig.Component}, &manifest.Release{Version: "1"})
	require.ErrorIs(t, err, ErrRehearsal)
	require.ErrorContains(t, err, "use netsim run")
}
