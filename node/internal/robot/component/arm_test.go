package component

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// A slowVoter permits each switch, after a delay.
type slowVoter struct {
	*loneNode
	delay time.Duration
}

func (v slowVoter) Arm(context.Context, string, manifest.Ref, bool) error {
	time.Sleep(v.delay)
	return nil
}

func TestTheWindowMustStillBeOpenAfterThePermission(t *testing.T) {
	for delay, want := range map[time.Duration]update.Event{
		time.Second: update.Granted{Op: 7},
		time.Hour:   update.Refused{Op: 7, Code: cause.OutsideWindow, Turn: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, n := newLone(t)
			closes := time.Now().Add(time.Minute)
			r.node.Permits = slowVoter{n, delay}
			r.env.Window = func(*verified.View, string) (cause.Cause, time.Duration) {
				if time.Now().After(closes) {
					return cause.Cause{Code: cause.OutsideWindow}, time.Hour
				}
				return cause.Cause{}, time.Until(closes)
			}
			require.Equal(t, want, r.arm(t.Context(), update.Arm{Op: 7}))
		})
	}
}

func TestARollbackDoesNotWaitForTheWindow(t *testing.T) {
	r, _ := newLone(t)
	r.env.Window = func(*verified.View, string) (cause.Cause, time.Duration) {
		return cause.Cause{Code: cause.OutsideWindow, Detail: "until 22:00"}, time.Hour
	}
	for kind, want := range map[update.Kind]string{update.Rollout: "until 22:00", update.Revert: ""} {
		e, _ := r.withWindow(nil, update.Wanted{Kind: kind})
		require.Equal(t, want, e.(update.Wanted).Window)
	}
}

type settingsOnTrial struct{ Configurer }

func (settingsOnTrial) Testing(string) bool { return true }

func TestASwitchWaitsForOtherChangesOfTheProgram(t *testing.T) {
	for name, begin := range map[string]func(*Runner){
		"remote command":    func(r *Runner) { r.remote.busy.Store(true) },
		"its hooks":         func(r *Runner) { r.remote.quiesced.Store(true) },
		"trial of settings": func(r *Runner) { r.env.Config = settingsOnTrial{} },
	} {
		r, n := newLone(t)
		r.node.Permits = slowVoter{loneNode: n}
		require.IsType(t, update.Granted{}, r.arm(t.Context(), update.Arm{}), name)
		begin(r)
		require.IsType(t, update.Refused{}, r.arm(t.Context(), update.Arm{}), name)
	}
}

func TestAFrozenRobotDownloadsNothing(t *testing.T) {
	r, n := newLone(t)
	n.view = &verified.View{Halted: true, HaltReason: "fire"}
	e, err := r.desired(t.Context(), n.view)
	require.NoError(t, err)
	require.Equal(t, update.Unwanted{Reason: FrozenPrefix + "fire"}, e)
}
