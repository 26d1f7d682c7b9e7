package configcmd

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestShowFallsBackToTheActiveVersion(t *testing.T) {
	r1 := member.Member{ID: "r1", Labels: map[string]string{"site": "north"}}
	north := fleetconfig.Scope{Labels: r1.Labels}
	doc, err := fleetconfig.New([]fleetconfig.Entry{
		{Name: "KEY", Value: "hunter2"}, {Name: "KEY", Secret: &fleetconfig.Secret{ID: "a", ForOwners: []byte{1}}, Scope: north},
		{Name: "MAP", Value: "yard"}, {Name: "MAP", Value: "hall", Component: "nav"},
		{Name: "MAP", Value: "lab", Component: "arm", Labels: map[string]string{"site": "south"}},
	}, []member.Member{r1})
	require.NoError(t, err)
	r := ShowResult{Robot: "r1", Active: "3", Version: "3", Unavailable: "r1 does not respond", Programs: explain(doc, &r1)}
	require.Empty(t, r.Programs[0].Variables[0].Origins[1].Value, "it may equal the secret")
	var out bytes.Buffer
	r.print(&cli.Env{Out: &out, Err: &out}, "starling config apply")
	require.Equal(t, `warning: r1 does not respond
Values of r1 in the active version 3, which it may not have yet (without the release and robot.yaml):

All other components:
VARIABLE   VALUE                                 SOURCE             OVERRIDES
KEY        (secret, not sealed for this robot)   label site=north   fleet
MAP        yard                                  fleet              -

nav:
VARIABLE   VALUE                                 SOURCE                 OVERRIDES
KEY        (secret, not sealed for this robot)   label site=north       fleet
MAP        hall                                  fleet, component nav   fleet: yard
hint: to seal KEY for r1, run on the operator's laptop: starling config apply
`, out.String())
}
