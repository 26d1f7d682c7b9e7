package remote

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// lockTest runs a test on a robot whose component app has an update lock.
func lockTest(t *testing.T, mode install.GateMode, test func(*testing.T, robot, *install.Gate)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRobot(t)
		gate, err := install.NewGate(mode, filepath.Join(t.TempDir(), "gate"))
		require.NoError(t, err)
		env := component.Env{Dir: t.TempDir(), Cache: inventory.New(t.TempDir(), r.Cluster.Docs, 0, nil, clustertest.Log), Log: clustertest.Log}
		app, err := component.New(component.Config{Name: "app", Installer: installtest.New(t.TempDir(), nil), Gate: gate}, env, component.Node{})
		require.NoError(t, err)
		r.Programs.Configured = []*component.Runner{app}
		r.Publish = func(context.Context, *errgroup.Group, *control.Command, []byte) {}
		go func() { require.NoError(t, r.Run(t.Context())) }()
		test(t, r, gate)
	})
}

func (r robot) lockAttempt(action control.Action) *attempt {
	a := r.attempt()
	if a.Action = action; action == control.Permit {
		a.Seconds, a.Reason = 60, "parked"
	}
	return a
}

func (r robot) result(a *attempt) *control.Receipt {
	require.Empty(r.t, r.send(a).Refusal)
	synctest.Wait()
	receipt, err := control.OpenReceipt(r.request(laptop, request{Step: stepResult, Ticket: a.Ticket}).Receipt, swarm, envelope.KeyOf(robotKey))
	require.NoError(r.t, err)
	return receipt
}

func TestAPermitExpiresAndCannotBeReplayed(t *testing.T) {
	lockTest(t, install.GatePermit, func(t *testing.T, r robot, gate *install.Gate) {
		a := r.lockAttempt(control.Permit)
		require.Equal(t, control.Done, r.result(a).Outcome)
		require.Equal(t, []install.Lease{{Owner: install.OverrideOwner, Reason: "alice: parked", Left: time.Minute}}, gate.State().Leases)
		require.Contains(t, r.send(a).Refusal, "late or twice")
		time.Sleep(time.Minute)
		require.False(t, gate.State().Open)
	})
}

func TestAReleaseEndsOnlyTheOperatorsPermit(t *testing.T) {
	lockTest(t, install.GatePermit, func(t *testing.T, r robot, gate *install.Gate) {
		require.NoError(t, gate.Grant("dock", time.Hour))
		r.result(r.lockAttempt(control.Permit))
		require.Equal(t, control.Done, r.result(r.lockAttempt(control.Release)).Outcome)
		require.Equal(t, []install.Lease{{Owner: "dock", Left: time.Hour}}, gate.State().Leases)
	})
}

func TestNoCommandEndsAHold(t *testing.T) {
	lockTest(t, install.GateHold, func(t *testing.T, r robot, gate *install.Gate) {
		require.NoError(t, gate.Hold(install.OverrideOwner, time.Hour, "airborne"))
		receipt := r.result(r.lockAttempt(control.Permit))
		require.Equal(t, control.Refused, receipt.Outcome)
		require.Contains(t, receipt.Text, "airborne")
		r.result(r.lockAttempt(control.Release))
		require.False(t, gate.State().Open)
	})
}

func TestACIJobCannotSendCommands(t *testing.T) {
	lockTest(t, install.GatePermit, func(t *testing.T, r robot, gate *install.Gate) {
		r.Cluster.View().Roster.Members[0].Labels = map[string]string{cluster.SpareLabel: cluster.SpareCI}
		require.Equal(t, operatorsOnly, r.send(r.lockAttempt(control.Permit)).Refusal)
		require.Equal(t, operatorsOnly, r.send(r.attempt()).Refusal)
		synctest.Wait()
		require.False(t, gate.State().Open)
	})
}

// A job's key is refused on any node, even if a person's key that was not verified accompanies it.
func TestACIJobsKeyIsNotAPerson(t *testing.T) {
	job, person := envelope.Key{1}, envelope.Key{2}
	roles := order.Roles{Plan: envelope.Only(job), Roster: envelope.Only(person)}
	e := &envelope.Envelope{Signatures: []envelope.Signature{{Key: job}, {Key: person}}}
	require.False(t, signedByPerson(roles, e))
	roles.Plan.Keys = append(roles.Plan.Keys, person)
	require.True(t, signedByPerson(roles, e))
}
