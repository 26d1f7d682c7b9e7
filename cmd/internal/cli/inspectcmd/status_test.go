package inspectcmd

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A swarm is the input of printStatus.
type swarm struct {
	node.Status
	nodes []node.NodeView // the operator's node, then r1, r2 and r3
}

func release(version string) *node.ReleaseName {
	return &node.ReleaseName{Component: "app", Version: version, Digest: manifest.Sum([]byte(version))}
}

// healthySwarm returns three healthy robots, as seen by the operator's laptop.
func healthySwarm() *swarm {
	s := &swarm{nodes: []node.NodeView{{ID: "op", Role: "operator", Self: true, State: "alive"}}, Status: node.Status{
		Joined: true, Swarm: "orchard", Self: node.Self{ID: "op", Role: "operator", Operator: true, Address: "10.0.0.1"},
		Order:      &node.OrderView{Generation: 2, Index: 42, AgeSeconds: 5},
		Members:    node.MemberCounts{Total: 4, Robots: 3, Alive: 4},
		Quorum:     node.Quorum{OK: true, Leader: "r1", Text: "3 of 3 online"},
		Components: []node.SwarmComponent{{Name: "app", Active: release("1.1"), Previous: release("1.0")}},
	}}
	for _, id := range []member.ID{"r1", "r2", "r3"} {
		s.nodes = append(s.nodes, node.NodeView{ID: id, Role: "robot", State: "alive", Reports: []node.ReportView{{Component: "app", Program: member.ProgramRunning}}})
	}
	return s
}

func (s *swarm) warn(code string) { s.warnThat(code, "text of "+code) }

func (s *swarm) warnThat(code, text string) {
	s.Warnings = append(s.Warnings, node.Warning{Code: code, Text: text, Next: "fix " + code})
}

func (s *swarm) roll(status order.Status) {
	s.Rollout = &node.RolloutView{ID: 2, Component: "app", Release: *release("1.2"), From: release("1.1"), Status: status.String(), Final: status.Final(), Text: "Rollout 2 (app 1.2): canary"}
}

func (s *swarm) output(c *cli.Env) string {
	var out bytes.Buffer
	c.Out = &out
	printStatus(c, &s.Status, s.nodes, nil)
	return out.String()
}

func TestARobotThatIsNotSeenYetIsNotCountedAsOnline(t *testing.T) {
	s := healthySwarm()
	s.Starting, s.nodes[2].State = true, "unheard"
	require.Contains(t, s.output(&cli.Env{}), "2 of 3 online; not seen yet: r2")
}

func TestStatusHeadline(t *testing.T) {
	const all, oneProblem = "3 of 3 robots online", "Swarm orchard needs attention: 1 problem"
	program := func(state member.ProgramState) func(*swarm) {
		return func(s *swarm) { s.nodes[2].Reports[0].Program = state }
	}
	for _, tt := range []struct {
		name   string
		change func(*swarm)
		want   string
	}{
		{"healthy", func(*swarm) {}, "Swarm orchard is healthy: " + all},
		{"completed rollout", func(s *swarm) { s.roll(order.Finished) }, "Swarm orchard is healthy: " + all},
		{"revoked member", func(s *swarm) { s.nodes = append(s.nodes, node.NodeView{Role: "robot", State: "dead", Revoked: true}) }, "Swarm orchard is healthy: " + all},
		{"other laptop offline", func(s *swarm) { s.nodes = append(s.nodes, node.NodeView{Role: "operator", State: "dead"}) }, "Swarm orchard is healthy: " + all},
		{"robots on a shelf", func(s *swarm) { s.IntermittentPower, s.nodes[1].State, s.nodes[2].State = true, "dead", "unheard" }, "Swarm orchard: 1 of 3 robots online"},
		{"base offline beside a shelf", func(s *swarm) {
			s.IntermittentPower, s.nodes = true, append(s.nodes, node.NodeView{ID: "base", Role: "base", State: "dead"})
		}, oneProblem},
		{"warnings", func(s *swarm) { s.warn("clock"); s.warn("renew") }, "Swarm orchard needs attention: 2 problems"},
		{"rollout", func(s *swarm) { s.roll(order.Running) }, "Swarm orchard is updating to app 1.2: " + all},
		{"rollback", func(s *swarm) { s.roll(order.RollingOff) }, "Swarm orchard is rolling back app 1.2: " + all},
		{"rollout with a warning", func(s *swarm) { s.roll(order.Running); s.warn("rollout_waits") }, "Swarm orchard is updating to app 1.2 and needs attention: 1 problem"},
		{"held", func(s *swarm) { s.roll(order.Held); s.warn("rollout_held") }, oneProblem},
		{"held concurrently", func(s *swarm) { s.roll(order.Held); s.Beside = append(s.Beside, *s.Rollout); s.roll(order.Running) }, "Swarm orchard is updating to app 1.2 and needs attention: 1 problem"},
		{"frozen", func(s *swarm) { s.Halted = true; s.warn("halted") }, "Swarm orchard is frozen: no updates are installed"},
		{"frozen with a problem", func(s *swarm) { s.Halted = true; s.warn("halted"); s.warn("ill") }, "Swarm orchard is frozen: no updates are installed; 1 other problem"},
		{"not bootstrapped", func(s *swarm) { s.Order = nil; s.warn("no_voters") }, "Swarm orchard is not bootstrapped yet: " + all},
		{"no invite", func(s *swarm) { s.Status = node.Status{} }, "This node has not joined a swarm"},
		{"joining", func(s *swarm) { s.Status = node.Status{Swarm: "orchard"} }, "This node has not joined swarm orchard yet"},
		{"starting", func(s *swarm) { s.Joined = false }, "This node (op in swarm orchard) is not ready yet"},
		{"quorum lost", func(s *swarm) { s.Quorum.OK = false; s.warn("no_quorum") }, oneProblem},
		{"voters not contacted yet", func(s *swarm) { s.Quorum.OK = false }, "Swarm orchard: " + all + "; no quorum yet"},
		{"election", func(s *swarm) { s.Quorum.Leader = "" }, "Swarm orchard: " + all + "; no leader yet"},
		{"offline", func(s *swarm) { s.nodes[2].State = "dead" }, oneProblem},
		{"offline with an alert", func(s *swarm) {
			s.nodes[2].State = "dead"
			s.warnThat("silent", "r2 has been unreachable for 10m or more")
		}, oneProblem},
		{"base offline", func(s *swarm) { s.nodes = append(s.nodes, node.NodeView{Role: "base", State: "dead"}) }, oneProblem},
		{"shut down", func(s *swarm) { s.nodes[2].State = "left" }, "Swarm orchard: 2 of 3 robots online; r2 shut down"},
		{"suspect", func(s *swarm) { s.nodes[2].State = "suspect" }, "Swarm orchard: 2 of 3 robots online; r2 not responding"},
		{"not seen", func(s *swarm) { s.nodes[2].State = "unheard" }, "Swarm orchard: 2 of 3 robots online; r2 not seen yet"},
		{"no report", func(s *swarm) { s.nodes[2].Reports = nil }, "Swarm orchard: " + all + "; no health report from r2"},
		{"a robot that receives no reports", func(s *swarm) { s.Self.Role, s.nodes[2].Reports = "robot", nil }, "Swarm orchard: " + all + "; the health of other robots is shown on the operator's laptop"},
		{"program down", program(member.ProgramDown), oneProblem},
		{"program down with a warning", func(s *swarm) { program(member.ProgramDown)(s); s.warnThat("program_down", "app 1.1 is down on r2") }, oneProblem},
		{"program crash-looping", program(member.ProgramCrashLooping), oneProblem},
		{"program unhealthy", program(member.ProgramUnhealthy), oneProblem},
		{"own program down", func(s *swarm) { s.Here = []node.ComponentView{{Program: member.ProgramDown}} }, oneProblem},
		{"trial", func(s *swarm) { s.nodes[2].Reports[0].Phase = "trial" }, "Swarm orchard: " + all + "; health check in progress on r2"},
		{"no robots", func(s *swarm) { s.Order, s.Members, s.nodes = nil, node.MemberCounts{}, nil }, "Swarm orchard is not bootstrapped yet: no robots have joined"},
		{"no release installed", program(member.ProgramNone), "Swarm orchard: " + all + "; no release of app is installed on r2"},
		{"no own release installed", func(s *swarm) { s.Here = []node.ComponentView{{Name: "app", Program: member.ProgramNone}} }, "Swarm orchard: " + all + "; no release of app is installed on op"},
		{"no release to install", func(s *swarm) { program(member.ProgramNone)(s); s.Components[0].Active = nil }, "Swarm orchard is healthy: " + all},
		{"program stopped", program(member.ProgramStopped), "Swarm orchard: " + all + "; program stopped on r2"},
		{"program starting", program(member.ProgramStarting), "Swarm orchard: " + all + "; program starting on r2"},
		{"program state unknown", program(member.ProgramUnknown), "Swarm orchard: " + all + "; program state unknown on r2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := healthySwarm()
			tt.change(s)
			first, _, _ := strings.Cut(s.output(&cli.Env{}), "\n")
			require.Equal(t, tt.want, first)
		})
	}
}

func TestStatusNamesEachBrokenRobotOnce(t *testing.T) {
	problems := func(s *swarm) []string {
		return regexp.MustCompile(`(?m)^! .*`).FindAllString(s.output(&cli.Env{}), -1)
	}
	s := healthySwarm()
	for _, m := range s.nodes[1:] {
		m.Reports[0].Program, m.Reports[0].ProgramCause = member.ProgramDown, "no lidar"
	}
	require.Equal(t, []string{"! app is down on r1, r2, r3: no lidar"}, problems(s))

	const down = "app 1.1 is down on r3: r1 does not respond; also affected: r2"
	s.warnThat("program_down", down)
	s.Warnings[0].About = &node.Subject{Robots: []string{"r3", "r2"}, Component: "app"}
	s.nodes[2].Reports = append(s.nodes[2].Reports, node.ReportView{Component: "maps", Program: member.ProgramUnhealthy})
	require.Equal(t, []string{"! " + down, "! app is down on r1: no lidar", "! maps is unhealthy on r2"}, problems(s))

	const silent = "r1 has been unreachable for 10m or more"
	s = healthySwarm()
	s.nodes[1].State, s.nodes[2].State = "dead", "dead"
	s.warnThat("silent", silent)
	require.Equal(t, []string{"! r1, r2 are offline"}, problems(s), "an older agent names no robots")
	s.Warnings[0].About = &node.Subject{Robots: []string{"r1"}}
	require.Equal(t, []string{"! " + silent, "! r2 is offline"}, problems(s))
}

func TestStatusShowsAStoppedProgramBesideWarnings(t *testing.T) {
	s := healthySwarm()
	s.warn("clock")
	s.nodes[2].Reports[0] = node.ReportView{Component: "app", Running: release("1.1"), Program: member.ProgramStopped, ProgramCause: "remotely by alice: starling program start r2"}
	require.Contains(t, s.output(&cli.Env{}), "\nStopped   app: r2 has 1.1 installed, but the program is stopped remotely by alice; to start it, run: starling program start r2\n")
}

func TestStatusLayout(t *testing.T) {
	s := healthySwarm()
	s.warn("clock")
	s.roll(order.Running)
	s.nodes[3].State = "dead"
	s.Others = []node.RunsOn{{Component: "app", Release: *release("1.2"), Robots: 1}}
	s.Seeds = []node.Seed{{Release: *release("1.2")}}
	require.Equal(t, `Swarm orchard is updating to app 1.2 and needs attention: 2 problems

! text of clock
  hint: fix clock
! r3 is offline
  hint: check the power and the network connection (starling doctor r3); for the last known state, run: starling node show r3

Robots    2 of 3 online; offline: r3
Health    1 offline, 2 healthy
Voters    3 of 3 online
Release   app 1.1 is active (previous: 1.0); 1 robot on 1.2
Rollout   2 (app 1.2): canary
Laptop    keep it on: the robots do not have a complete copy of app 1.2 yet
Seen by   op (10.0.0.1)
`, s.output(&cli.Env{}))
	require.NotContains(t, s.output(&cli.Env{Quiet: true}), "hint:")
}

func TestTheLabelOfARolloutDoesNotDependOnItsWording(t *testing.T) {
	s := healthySwarm()
	s.roll(order.Running)
	for text, row := range map[string]string{"rollout 2 of app 1.2 is in canary": "2 of app 1.2 is in canary", "app 1.2: canary": "app 1.2: canary"} {
		s.Rollout.Text = text
		require.Contains(t, s.output(&cli.Env{}), "\nRollout   "+row+"\n")
	}
}

func TestStatusOmitsTheCountsAfterARollback(t *testing.T) {
	s := healthySwarm()
	s.roll(order.Running)
	s.Rollout.Counts = &node.RolloutCounts{Robots: 3, Heard: 3}
	require.Contains(t, s.output(&cli.Env{}), "0 of 3 robots updated")
	s.Rollout.Status = order.Reverted.String()
	require.NotContains(t, s.output(&cli.Env{}), "robots updated")
}

func TestStatusShowsWhyItsOwnProgramFails(t *testing.T) {
	s := healthySwarm()
	s.Here = []node.ComponentView{{Name: "app", Running: release("1.1"), Phase: "committed", Program: member.ProgramCrashLooping, ProgramCause: "exit status 3"}}
	require.Regexp(t, `crash-looping \(phase committed\)\n +cause: exit status 3\n`, s.output(&cli.Env{}))
}

func TestVerboseStatusAddsDetails(t *testing.T) {
	s := healthySwarm()
	s.Quarantine = []node.ReleaseName{*release("0.8"), *release("0.9")}
	s.Seeds = []node.Seed{{Release: *release("1.1"), Variant: "arm64", Bytes: 1 << 20, SentRatio: 1.5, SafeToLeave: true}, {Release: *release("1.0")}}
	s.FeatureLevel, s.Prometheus = &node.LevelView{Text: "level 2 is next"}, "http://localhost:9000/metrics"
	s.Transfer = node.Transfer{
		Slowed: true, Now: 512 << 10, Plan: &node.PlanTransfer{Text: "limited by the plan"}, CongestionControl: node.CongestionControl{Configured: "auto", InUse: "bbr"},
		Faults: []node.PeerFaults{{Member: "r2", Kind: "protocol", Count: 3, Text: "too many requests"}, {Member: "r3", Kind: "stalled", Count: 9}, {Member: "10.0.0.9", Kind: "flood", Count: 99}},
	}
	short := healthySwarm().output(&cli.Env{})
	require.Equal(t, short, s.output(&cli.Env{}))

	squeeze := func(text string) string { return regexp.MustCompile(` +`).ReplaceAllString(text, " ") }
	require.Equal(t, strings.Replace(squeeze(short), "Seen by", `Features level 2 is next
Members 4 of 4 online
Blocked app 0.8, app 0.9
Seeding app 1.1 (arm64, 1.0 MiB): 1.50 copies uploaded in the 0s since this node started, 0 members downloading; other members have a complete copy
 1 inactive image (listed by starling status --json)
Transfers limited by the plan
 uploads are limited to 512.0 KiB/s: the link is congested
Faults r2: 3 protocol faults since this node started; latest: too many requests
Congestion bbr (transfer.congestion_control: auto)
Prometheus http://localhost:9000/metrics
State order 42, generation 2, signed 5s ago
Seen by`, 1), squeeze(s.output(&cli.Env{Verbose: true})))
}

func TestStatusShowsWhetherTheLaptopIsNeeded(t *testing.T) {
	const keep = "keep it on: the robots do not have a complete copy of app "
	s := healthySwarm()
	s.Seeds = []node.Seed{{Release: *release("1.2"), SafeToLeave: true}, {Release: *release("1.2")}, {Release: *release("1.1")}}
	require.Empty(t, describeLaptop(&s.Status), "no rollout and no download")
	s.roll(order.Running)
	require.Equal(t, keep+"1.2 yet", describeLaptop(&s.Status), "one variant is missing")
	s.Seeds[1].SafeToLeave = true
	require.Equal(t, "safe to switch off: the robots have a complete copy of app 1.2", describeLaptop(&s.Status))
	s.roll(order.RollingOff)
	require.Equal(t, keep+"1.1 yet", describeLaptop(&s.Status), "the rollback target")
	s.Rollout, s.Seeds[2].Takers = nil, 1
	require.Equal(t, keep+"1.1 yet", describeLaptop(&s.Status), "a robot catches up")
	s.Self.Operator = false
	require.Empty(t, describeLaptop(&s.Status))
}

// A feature level is shown without --verbose if it waits for the operator. If it waits for members,
// the node's warning covers it.
func TestStatusShowsAPendingFeatureLevel(t *testing.T) {
	s := healthySwarm()
	s.FeatureLevel = &node.LevelView{Asks: true, Text: "level 3 is available"}
	require.Regexp(t, `Features +level 3 is available\n`, s.output(&cli.Env{}))
	s.FeatureLevel.WaitsFor = []node.LevelWait{{ID: "r3"}}
	require.NotContains(t, s.output(&cli.Env{Verbose: true}), "Features")
}

// A robot shows the state of its own components and why one does not run, whether or not it has
// joined a swarm.
func TestStatusShowsTheRobotsOwnPrograms(t *testing.T) {
	runs := release("1.0")
	for _, joined := range []bool{true, false} {
		for want, here := range map[string]node.ComponentView{
			`app runs 1.0 \(phase committed\)\nLog +/var/log/app`:                    {Name: "app", Running: runs, Phase: "committed", Reason: "was lost once", Log: "/var/log/app"},
			`app runs 1.0 \(phase reverted\): it drifts`:                             {Name: "app", Running: runs, Phase: "reverted", Reason: "it drifts"},
			".* not running: stopped by hand; to start it, run: systemctl start nav": {Name: "app", Running: runs, Phase: "committed", Stopped: "stopped by hand: systemctl start nav"},
			"app 1.0 is installed but not running: by hand":                          {Name: "app", Running: runs, Phase: "committed", Reason: "by hand", Stopped: "by hand"},
		} {
			s := swarm{Status: node.Status{Joined: joined, Here: []node.ComponentView{here}}}
			require.Regexp(t, "\nProgram +"+want+"\n", s.output(&cli.Env{}))
		}
	}
}

func TestStatusShowsWhyTransfersAreLimited(t *testing.T) {
	s := healthySwarm()
	s.Transfer = node.Transfer{Waits: "the robot is moving", Floored: true, Now: 20 << 10}
	require.Regexp(t, `Downloads +paused: the robot is moving\n`, s.output(&cli.Env{}))
	require.Contains(t, s.output(&cli.Env{Verbose: true}), "uploads are limited to 20.0 KiB/s: this robot's download conditions are not met")
}

// A robot that nobody downloads from does not know which images its peers have.
func TestSeedsClaimOnlyWhatTheNodeKnows(t *testing.T) {
	const lack = "other members have no complete copy yet"
	s := &node.Status{Seeds: []node.Seed{{}}}
	require.NotContains(t, describeSeeds(s)[0], lack)
	s.Seeds[0].Takers = 1
	require.Contains(t, describeSeeds(s)[0], lack)
	s.Seeds[0].Takers, s.Self.Operator = 0, true
	require.Contains(t, describeSeeds(s)[0], lack)
}

func TestStatusNamesRelayedMembers(t *testing.T) {
	s := healthySwarm()
	s.Self.Relayed, s.nodes[2].Relayed, s.nodes[3].Relayed, s.nodes[3].Metered = true, true, true, true
	s.Self.Relays = []member.ID{"r1", "base"}
	out := s.output(&cli.Env{})
	require.Regexp(t, `^Swarm orchard is healthy: 3 of 3 robots online\n`, out)
	require.Regexp(t, `\nRelayed +r2, r3\nMetered +r3\n`, out)
	require.Regexp(t, `\nSeen by +op \(10.0.0.1\), relayed by r1 and base\n`, out)
}
