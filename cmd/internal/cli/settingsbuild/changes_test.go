package settingsbuild

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestDifferenceOfALargeFleetIsShort(t *testing.T) {
	from := []fleetconfig.Entry{{Name: "MAP", Value: "hall1"}, {Name: "OLD", Value: ""}, {Name: "TOKEN", Value: "hunter2"}}
	to := []fleetconfig.Entry{{Name: "MAP", Value: "hall2"}, {Name: "TOKEN", Secret: &fleetconfig.Secret{ID: "a"}}}
	for i := 1; i <= 100; i++ {
		robot := fleetconfig.Scope{Robot: fmt.Sprintf("r%03d", i)}
		to = append(to, fleetconfig.Entry{Name: "ID", Value: fmt.Sprint(i), Scope: robot}, fleetconfig.Entry{Name: "LOG", Value: "info", Scope: robot})
	}
	changes := changesOf(configfile.Compare(from, to))
	var short, full strings.Builder
	PrintChanges(&cli.Env{Out: &short}, changes)
	require.Equal(t, `  CHANGE    VARIABLE   FOR          VALUE
  added     ID         100 robots   r001: 1, r002: 2, …, r100: 100
  added     LOG        100 robots   info
  changed   MAP        fleet        hall1 → hall2
  removed   OLD        fleet        ""
  changed   TOKEN      fleet        (secret)
  (shortened; to see every value, run: starling config diff -v)
`, short.String())

	PrintChanges(&cli.Env{Out: &full, Verbose: true}, changes)
	require.Regexp(t, `added +ID +robot r057 +57\n`, full.String())
	(&cli.Env{Out: &full}).PrintJSON(changes)
	require.NotContains(t, full.String(), "hunter2")
}

func TestDifferenceShowsWhatARelabelledRobotGainsAndLoses(t *testing.T) {
	north, south := map[string]string{"site": "north"}, map[string]string{"site": "south"}
	entries := []fleetconfig.Entry{
		{Name: "SPEED", Value: "1"}, {Name: "DOCK", Value: "7", Labels: south},
		{Name: "MAP", Value: "yard"}, {Name: "MAP", Value: "hall", Labels: north},
		{Name: "KEY", Secret: &fleetconfig.Secret{ID: "a", ForOwners: []byte{1}}, Labels: north},
	}
	p := &proposal{File: "f.yaml", Active: "1", Pending: true, Restarts: []string{"r03"}}
	robots := []member.Member{{ID: "r03", Labels: north}}
	var err error
	p.active, err = fleetconfig.New(entries, []member.Member{{ID: "r03", Labels: south}})
	require.NoError(t, err)
	p.next, err = fleetconfig.New(entries, robots)
	require.NoError(t, err)
	p.compareRobots(robots)
	var out strings.Builder
	p.print(&cli.Env{Out: &out})
	require.Equal(t, `Changes in f.yaml since the active version 1:
Updates the name or labels of 1 robot: r03
Values that change on these robots:
  CHANGE    VARIABLE   FOR         VALUE
  removed   DOCK       robot r03   7
  added     KEY        robot r03   (secret)
  changed   MAP        robot r03   yard → hall
Restarts programs on 1 robot: r03
`, out.String())
}

func TestAnUnrelatedEditDoesNotCorrectAFailedVersion(t *testing.T) {
	values := func(speed, log string) []fleetconfig.Entry {
		return []fleetconfig.Entry{{Name: "SPEED", Value: speed}, {Name: "LOG", Value: log}}
	}
	active, failed := values("1", "info"), values("99", "info")
	require.True(t, keepsChanges(active, failed, failed))
	require.True(t, keepsChanges(active, failed, values("99", "debug")))
	require.False(t, keepsChanges(active, failed, values("2", "info")))
	require.False(t, keepsChanges(active, active, failed), "the failed version changed only labels")
}
