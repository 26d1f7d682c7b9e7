package auditreport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/update"
)

func TestRemoteCommandsAreMergedAndVerified(t *testing.T) {
	receipt := func(at int, a control.Action, outcome control.Outcome, operator, robot string) audit.Record {
		e, err := (&control.Command{Action: a, Robot: public("r07")[0], Component: "app", Created: minute(at).Unix()}).Seal("orchard")
		require.NoError(t, err)
		r := control.Receipt{Command: e.Sign(keyOf(operator)).Encode(), Outcome: outcome, Text: "details"}
		if outcome == control.Refused {
			r.Text = "r07 refused to stop app: details"
		}
		return audit.Record{Kind: audit.Receipt, Time: minute(at), Name: "0", Data: r.Seal("orchard").Sign(keyOf(robot)).Encode()}
	}
	o := newOrchard(t)
	s, notes := o.sheet(5,
		o.part("a", receipt(2, control.Restart, control.Pending, "operator", "r07"), receipt(6, control.Start, control.Pending, "operator", "r07"),
			receipt(30, control.Stop, control.Done, "operator", "r07")),
		o.part("b", receipt(1, control.Stop, control.Refused, "operator", "r07"), receipt(2, control.Restart, control.Done, "operator", "r07")),
		o.part("c", receipt(3, control.Stop, control.Done, "r07", "r07"), receipt(4, control.Stop, control.Done, "operator", "c")))
	var texts []string
	for _, l := range s.Commands {
		texts = append(texts, l.Text)
	}
	by := "key " + public("operator")[0].Short()
	require.Equal(t, []string{
		by + " requests a stop of app; refused: details",
		by + " requests a restart of app; done: details",
		by + " requests a start of app; no result was recorded",
	}, texts)
	require.Contains(t, notes, "audit log of c: a receipt attributed to r07 failed verification")
}

func TestAStopIsNotRepeatedForTheSettings(t *testing.T) {
	h := member.Health{Component: fleetconfig.Component, Running: update.Packaged.Digest, Phase: member.Committed, Result: member.Deferred, Reason: "stopped remotely by alice"}
	h.SetProgram(member.ProgramStopped)
	require.Equal(t, "has no settings", new(swarm).describeReport(&h))
}
