package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestRobotCannotInjectTheHintOfItsReceipt(t *testing.T) {
	const start, other = "starling program start r07", "starling node revoke r08"
	v, locked := viewWith(t, operatorKey), "try again when the robot has released its update lock"
	c := clustertest.State(t, v)
	client := &Client{Cluster: c, Auditor: &Auditor{Recorder: auditlog.New(auditlog.Config{View: c.View, Log: clustertest.Log})}}
	for _, x := range []struct {
		action     control.Action
		outcome    control.Outcome
		sent, want string
	}{
		{control.Stop, control.Done, start, start},
		{control.Stop, control.Done, start + "; " + other, start + " --component app"},
		{control.Start, control.Done, other, ""},
		{control.Start, control.Failed, other, "starling logs r07"},
		{control.Restart, control.Refused, start, start},
		{control.Restart, control.Refused, locked, locked},
		{control.Restart, control.Refused, other, "starling node show r07"},
	} {
		a := &attempt{Command: control.Command{Action: x.action, Component: "app"}, swarm: swarm, signer: operatorKey}
		receipt := control.Receipt{Command: a.signed(t), Outcome: x.outcome, Next: x.sent}
		got, err := client.record(v.Roster.ByID("r07"), &a.Command, receipt.Command, &response{Format: format, Receipt: receipt.Seal(swarm).Sign(robotKey).Encode()})
		require.NoError(t, err)
		require.Equal(t, x.want, got.Next, "%+v", x)
	}
}

func TestTheCauseSelectsTheHint(t *testing.T) {
	c, r := &control.Command{Action: control.Restart, Component: "app"}, &control.Receipt{Outcome: control.Refused, Next: "starling logs r07"}
	require.Equal(t, "starling program start r07", deriveHint(c, "r07", r, &response{Format: causeFormat, Cause: cause.CommandAfterRemoteStop, Sole: true}))
	require.Equal(t, "starling node show r07", deriveHint(c, "r07", r, &response{Format: causeFormat, Cause: "of a newer build"}))
}

func TestAnOlderOperatorReceivesNoNewFields(t *testing.T) {
	q := canonical.Encode(request{Format: format, Step: stepTicket})
	for i, fields := range []int{6, 5} {
		data, err := newRobot(t, "app").Protocols()[i].Handler(t.Context(), envelope.KeyOf(operatorKey), q)
		require.NoError(t, err)
		var a map[int]any
		require.NoError(t, canonical.Decode(data, maxMessageBytes, &a))
		require.Len(t, a, fields)
		require.EqualValues(t, causeFormat-i, a[0])
	}
}
