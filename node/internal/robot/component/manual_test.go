package component

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// A joinedNode passes the state of a Runner to package assign, in a swarm that has no releases. No voter permits
// a switch, and no document is available.
type joinedNode struct {
	*loneNode
	c      *controlled
	joined chan struct{}
}

func (n *joinedNode) Joined() <-chan struct{} { return n.joined }

func (n *joinedNode) facts() *assign.Facts {
	m, s := n.c.runner.Manual(), n.c.runner.Status()
	return &assign.Facts{Swarm: assign.Swarm{Order: n.view.Order, Catalog: noWithdrawals{}}, Programs: []*assign.Component{{
		Standing: assign.Standing{Name: "app", Runs: s.Committed, Manual: m}, Committed: s.Committed, Phase: s.Phase, Release: s.Release, Before: s.Before,
	}}}
}

func (n *joinedNode) Wanted(context.Context, *verified.View, string) (update.Event, error) {
	if f := n.facts(); f.Programs[0].Manual != nil || f.Programs[0].Release.Version == "0.9" {
		return assign.Decide(f)["app"].Event, nil
	}
	return nil, nil // the trial of any other release continues
}

func (n *joinedNode) Accept(_ context.Context, _ *verified.View, _ string, q assign.Request) (*assign.Manual, error) {
	f := n.facts()
	return f.Accept(f.Programs[0], q)
}

// join takes effect at the next start of the node.
func (c *controlled) join() {
	n := &joinedNode{loneNode: c.loneNode, c: c, joined: make(chan struct{})}
	close(n.joined)
	n.view = &verified.View{Order: &order.Order{}}
	c.runner.node.Swarm, c.runner.node.Targets = n, n
}

// withPrevious restarts the node with release 0.9 in the other slot.
func (c *controlled) withPrevious() manifest.Ref {
	c.stop()
	c.join()
	rec, previous := c.runner.u.Record(), manifest.Ref{Version: "0.9", Counter: 1, Digest: manifest.Sum([]byte("0.9"))}
	rec.Slots[update.B] = update.SlotRecord{Release: previous, Manifest: manifest.Sum(nil), State: update.Whole, Good: true}
	c.runner.u, c.stop = update.New(rec, update.Config{}), func() {}
	c.restartNode()
	return previous
}

func (c *controlled) rollBack(local bool) error {
	defer synctest.Wait()
	from, err := c.runner.RollBack(c.t.Context(), assign.Request{Local: local, Reason: "drifts"})
	if err != nil {
		return err
	}
	return c.runner.AwaitTrial(c.t.Context(), from)
}

func TestRemoteRollbackRespectsTheLockAndAPerson(t *testing.T) {
	controlTest(t, install.GateHold, func(t *testing.T, c *controlled) {
		previous := c.withPrevious()
		require.NoError(t, c.runner.Gate().Hold("mission", time.Hour, "airborne"))
		require.ErrorIs(t, c.rollBack(false), ErrLocked)
		require.NoError(t, c.runner.Gate().Release("mission"))
		require.NoError(t, c.runner.Stop(t.Context(), true))
		require.ErrorIs(t, c.rollBack(false), ErrStoppedLocally)
		require.NoError(t, c.runner.Start(t.Context()))
		c.requireStarts(2, true)
		left := c.runner.Status().Running
		require.NotEqual(t, previous, left)

		require.NoError(t, c.rollBack(false))
		c.requireStarts(3, true)
		require.Equal(t, previous, c.runner.Status().Committed)
		require.Equal(t, []manifest.Digest{left.Digest}, c.runner.Status().LeftByHand())
		require.ErrorAs(t, c.rollBack(false), new(*assign.Refusal), "a repeated command must not return to the failed release")
	})
}

func TestLocalRollbackIgnoresTheLock(t *testing.T) {
	controlTest(t, install.GateHold, func(t *testing.T, c *controlled) {
		previous := c.withPrevious()
		require.NoError(t, c.runner.Gate().Hold("mission", time.Hour, "airborne"))
		require.NoError(t, c.rollBack(true))
		require.Equal(t, previous, c.runner.Status().Committed)
	})
}

func TestLocalRollbackNeedsNoRecord(t *testing.T) {
	controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
		previous := c.withPrevious()
		require.NoError(t, os.RemoveAll(c.runner.env.Dir))
		require.NoError(t, os.MkdirAll(filepath.Dir(c.runner.env.Dir), 0o700))
		require.NoError(t, os.WriteFile(c.runner.env.Dir, nil, 0o600))
		require.ErrorIs(t, c.rollBack(false), errUnsaved)
		require.NoError(t, c.rollBack(true))
		require.Equal(t, previous, c.runner.Status().Running)
	})
}

func TestRollbackFailsWithItsTrial(t *testing.T) {
	for _, local := range []bool{false, true} {
		controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
			c.withPrevious()
			was := c.runner.Status().Committed
			c.behaviour.Store(&installtest.Behaviour{ExitAfter: time.Second / 2})
			require.ErrorContains(t, c.rollBack(local), "0.9 did not pass the trial")
			c.behave(installtest.Behaviour{})
			time.Sleep(time.Minute)
			s := c.runner.Status()
			require.Equal(t, []any{was, was, member.Committed}, []any{s.Running, s.Release, s.Phase})
			require.Empty(t, s.Failed())
		})
	}
}

func TestRollbackContinuesAfterARestartOfTheNode(t *testing.T) {
	controlTest(t, install.GateNone, func(t *testing.T, c *controlled) {
		previous := c.withPrevious()
		from, err := c.runner.RollBack(t.Context(), assign.Request{})
		require.NoError(t, err)
		require.ErrorIs(t, c.rollBack(true), ErrBusy, "it would end the trial, and return to the rejected release")
		c.restartNode()
		require.Equal(t, member.Trial, c.runner.Status().Phase)
		require.NoError(t, c.runner.AwaitTrial(t.Context(), from))
		require.Equal(t, previous, c.runner.Status().Committed)
	})
}

// A slowInstaller takes ten seconds to stage a slot.
type slowInstaller struct{ *installtest.Driver }

func (d slowInstaller) Install(ctx context.Context, p install.Payload) error {
	time.Sleep(10 * time.Second)
	return d.Driver.Install(ctx, p)
}

func TestARefusedRollbackHasNoLaterEffect(t *testing.T) {
	controlTest(t, install.GatePermit, func(t *testing.T, c *controlled) {
		c.stop()
		c.runner.cfg.Installer, c.stop = slowInstaller{c.driver}, func() {}
		c.withPrevious()
		require.NoError(t, c.runner.Gate().Grant("dock", 5*time.Second))
		require.ErrorIs(t, c.rollBack(false), ErrNoPermit)
		require.NoError(t, c.runner.Gate().Grant("dock", time.Hour))
		c.requireStarts(1, true)
		require.Equal(t, member.Committed, c.runner.Status().Phase)
	})
}

func TestRemoteRollbackNeedsAPermitUnlessTheProgramIsStopped(t *testing.T) {
	controlTest(t, install.GatePermit, func(t *testing.T, c *controlled) {
		previous := c.withPrevious()
		require.ErrorIs(t, c.rollBack(false), ErrNoPermit)
		require.NoError(t, c.runner.Gate().Grant("dock", time.Second))
		require.NoError(t, c.control(control.Stop))
		c.requireStarts(1, false)
		require.ErrorIs(t, c.rollBack(false), ErrTrialPaused)
		c.requireStarts(1, false)
		require.Equal(t, previous, c.runner.Status().Running)
		require.NoError(t, c.control(control.Start))
		c.requireStarts(2, true)
		require.Equal(t, previous, c.runner.Status().Committed)
	})
}

func TestRemoteRollbackEndsATrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &controlled{supervised: supervise(t)}
		rec := c.runner.u.Record()
		rec.Slots[update.B] = rec.Slots[update.A]
		rec.Slots[update.B].Release = manifest.Ref{Version: "0.9", Counter: 1, Digest: manifest.Sum([]byte("0.9"))}
		rec.Phase, rec.Committed, rec.Target, rec.Slots[update.A].Good = member.Trial, update.B, rec.Slots[update.A].Release, false
		rec.Attempts, rec.TrialLeft, rec.MinHealthy, rec.HealthyDeadline = 3, 900, 600, 900
		c.runner.u = update.New(rec, update.Config{})
		c.join()
		c.start()
		defer c.stop()
		require.Equal(t, member.Trial, c.runner.Status().Phase)
		require.NoError(t, c.rollBack(false))
		require.Equal(t, "0.9", c.runner.Status().Running.Version)
	})
}
