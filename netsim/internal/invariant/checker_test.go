package invariant

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/install"
)

// fakeWorld is a fully connected world without faults. It collects the violated invariants.
type fakeWorld struct{ violated []string }

func (*fakeWorld) Revoked(string) bool                          { return false }
func (*fakeWorld) Halted() bool                                 { return false }
func (*fakeWorld) FaultsPending() bool                          { return false }
func (*fakeWorld) Names(member.Set) []string                    { return nil }
func (*fakeWorld) NameRobots(reason string) string              { return reason }
func (*fakeWorld) Reach(int, int) bool                          { return true }
func (*fakeWorld) Loss(int, int) float64                        { return 0 }
func (*fakeWorld) Islands() [][]int                             { return [][]int{{0}} }
func (*fakeWorld) Weakest(int) (near, far string, loss float64) { return "", "", 0 }
func (w *fakeWorld) Exercised(string)                           {}
func (w *fakeWorld) Violate(invariant, _ string)                { w.violated = append(w.violated, invariant) }

// fakeRobot is the Process and Program of a robot whose node is running but has not joined.
type fakeRobot struct {
	state   PayloadState
	corrupt error // the result of Verify
}

func (*fakeRobot) Node() Node                     { return unjoinedNode{} }
func (*fakeRobot) View() *node.View               { return nil }
func (*fakeRobot) LastView() *node.View           { return nil }
func (*fakeRobot) Starts() int                    { return 1 }
func (*fakeRobot) StartedAt() time.Time           { return time.Time{} }
func (*fakeRobot) Returned() bool                 { return false }
func (*fakeRobot) Left() bool                     { return false }
func (*fakeRobot) WasOn(time.Duration) bool       { return true }
func (*fakeRobot) Up() bool                       { return true }
func (*fakeRobot) Paused() bool                   { return false }
func (*fakeRobot) Armed() bool                    { return false }
func (*fakeRobot) Unhealthy() bool                { return false }
func (*fakeRobot) StoppedByHand() bool            { return false }
func (r *fakeRobot) State() PayloadState          { return r.state }
func (r *fakeRobot) Verify(install.Payload) error { return r.corrupt }

func (*fakeRobot) Values(manifest.Ref) map[string]string      { return nil }
func (*fakeRobot) Works(manifest.Ref, map[string]string) bool { return true }
func (*fakeRobot) AwaitsSecret() bool                         { return false }

type unjoinedNode struct{ Node }

func (unjoinedNode) View() *node.View { return nil }

func TestCheckerReportsViolations(t *testing.T) {
	trial := PayloadState{Running: fresh, Committed: old, Trial: true, Ran: []manifest.Digest{old.Digest, fresh.Digest}}
	failed := node.Event{Kind: "phase", Component: "app", Release: "1.1", Result: member.Failed.String()}
	rejected := node.Event{Kind: "chunk-rejected", Member: "peer"}
	commitAfter := func(d time.Duration) func(*Checker, *Payload, *fakeRobot) {
		return func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnStart(p, trial, install.Payload{Release: fresh})
			time.Sleep(d)
			c.OnCommit(p, trial, install.Payload{Release: fresh})
		}
	}
	failAfterCuts := func(cuts int, ran time.Duration) func(*Checker, *Payload, *fakeRobot) {
		return func(c *Checker, p *Payload, r *fakeRobot) {
			r.state = trial
			for range cuts {
				c.OnStart(p, trial, install.Payload{Release: fresh})
				time.Sleep(ran)
				c.OnPowerOff(p, false)
			}
			c.OnEvent(p.Robot, failed)
		}
	}
	for name, tc := range map[string]struct {
		events func(*Checker, *Payload, *fakeRobot)
		want   []string
	}{
		"commit after the minimum trial":  {commitAfter(2 * time.Second), nil},
		"commit before the minimum trial": {commitAfter(time.Second), []string{"gate-first"}},
		"switch without an order": {func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnActivate(p, PayloadState{}, install.Payload{Release: fresh}, false)
		}, []string{"permitted-switch"}},
		"start from a corrupt slot": {func(c *Checker, p *Payload, r *fakeRobot) {
			r.corrupt = errors.New("data differs")
			c.OnStart(p, trial, install.Payload{Release: fresh})
		}, []string{"verified-first"}},
		"trial that never ends": {func(c *Checker, _ *Payload, r *fakeRobot) {
			r.state = trial
			for range 100 {
				time.Sleep(StepInterval)
				c.Step()
			}
		}, []string{"good-slot"}},
		"good release reported as failed": {func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnEvent(p.Robot, failed)
		}, []string{"blamed-for-its-own"}},
		"failure reported after a harmful fault": {func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnHarm(p.Robot.Name)
			c.OnEvent(p.Robot, failed)
		}, nil},
		"failure reported after three power cuts in a healthy trial": {failAfterCuts(3, 10*time.Second), []string{"blamed-for-its-own"}},
		"failure reported after two power cuts at the start":         {failAfterCuts(2, time.Second), []string{"blamed-for-its-own"}},
		"failure reported after three power cuts at the start":       {failAfterCuts(3, time.Second), nil},
		"failure reported after eight power cuts in a healthy trial": {failAfterCuts(8, 10*time.Second), nil},
		"bad chunk from an honest peer": {func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnEvent(p.Robot, rejected)
		}, []string{"verified-first"}},
		"bad chunk from an adversary": {func(c *Checker, p *Payload, _ *fakeRobot) {
			c.OnCompromise("peer")
			c.OnEvent(p.Robot, rejected)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, r := &fakeWorld{}, &fakeRobot{}
				c := New(Config{World: w, Network: w, Start: time.Now(), MinHealthy: 2 * time.Second, HealthyDeadline: time.Minute})
				m := &Machine{Name: "cart", Process: r}
				m.Payloads = []*Payload{{Robot: m, Component: "app", Program: r}}
				c.AddMachine(m)
				c.AddRelease(&manifest.Release{Component: "app", Version: "1.1"}, &scenario.Release{Version: "1.1", Behaviour: scenario.Behaviour{Kind: scenario.OK}})
				tc.events(c, m.Payloads[0], r)
				require.Equal(t, tc.want, w.violated)
			})
		})
	}
}
