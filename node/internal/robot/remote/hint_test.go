package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

func TestARobotCannotWordTheHintOfItsReceipt(t *testing.T) {
	const start, other = "starling program start r07", "starling node revoke r08"
	v, locked := viewWith(t, operatorKey), hintFor(component.ErrLocked, "r07", start)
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
		got, err := client.record(v.Roster.ByID("r07"), &a.Command, receipt.Command, receipt.Seal(swarm).Sign(robotKey).Encode())
		require.NoError(t, err)
		require.Equal(t, x.want, got.Next, "%+v", x)
	}
}
