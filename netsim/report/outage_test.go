package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutageLastsUntilTheNextBoot(t *testing.T) {
	note := func(seconds time.Duration, machine, kind string) Note {
		return Note{At: seconds * time.Second, Machine: machine, Kind: kind}
	}
	require.Equal(t, []Outage{{"a", 10, 30}, {"b", 25, 100}, {"a", 40, 100}}, outages([]Note{
		note(10, "a", "crash"), note(20, "a", "power"), note(25, "b", "power"), note(30, "a", "boot"), note(40, "a", "power"),
	}, 100))
}

func TestDelaysIncludeWaitsForOfflineRobots(t *testing.T) {
	r := &Report{Switches: []Switch{{160, "a", "1.1", Committed}, {2000, "b", "1.1", Committed}}, Outages: []Outage{{"b", 50, 1900}}}
	x := &RolloutResult{Release: "1.1", Status: "done", Asked: 90, Steps: []Step{
		{At: 100, Status: "running", Open: []string{"a", "b"}}, {At: 400, Status: "running"}, {At: 410, Status: "done"},
	}}
	require.Equal(t, []string{"1.1: the rollout waited 4m00s for offline robots: b"}, r.delays(x))
	r.Outages[0].To, r.Switches[1].At = 380, 395
	require.Empty(t, r.delays(x), "it came in time, so the wait was not in vain")
}

func TestDelaysIncludeLeaderlessPeriods(t *testing.T) {
	r := &Report{
		Virtual: 900, Leaders: []Leadership{{5, "a"}, {20, ""}, {90, "a"}, {200, ""}, {330, "c"}},
		Voters:  []Electorate{{0, []string{"a", "b", "c"}}, {400, []string{"c", "d", "e"}}},
		Outages: []Outage{{"a", 195, 320}, {"b", 10, 900}, {"c", 500, 600}, {"d", 10, 900}},
	}
	x := &RolloutResult{Release: "1.1", Status: "done", Asked: 100, Steps: []Step{{At: 101, Status: "running"}, {At: 500, Status: "done"}}}
	require.Equal(t, []string{"1.1: the swarm had no leader for 2m10s, so the rollout could not advance: 2 of 3 voters were offline: a, b"}, r.delays(x))
	r.Outages = r.Outages[1:]
	require.Contains(t, r.delays(x)[0], ": with b offline, the other 2 voters could not reach each other reliably")
	r.Leaders[4].From = 210
	require.Empty(t, r.delays(x), "an election")
	r.Leaders, x.Status, x.Steps = r.Leaders[:4], "running", x.Steps[:1]
	require.Contains(t, r.delays(x)[0], "no leader for 11m40s", "to the end of the run")
}
