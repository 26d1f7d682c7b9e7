package main_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

const briefPlan = " --soak 1s --exposure 0s --waves 100% --wave-soak 0s --final-soak 0s --min-healthy 1s"

// A team is two owners who share the robots r1 and r2. Lee's laptop is the only voter.
type team struct {
	*mixed
	build            build // of the commands, and of the machines that start from now on
	lee, ana, r1, r2 *machine
}

func newTeam(t *testing.T, b build) *team {
	s := newTeamOfOne(t, b)
	s.addAna(s.r1, s.r2)
	return s
}

// newTeamOfOne returns a team that Ana has not joined yet.
func newTeamOfOne(t *testing.T, b build) *team {
	s := &team{mixed: found(t, b), build: b}
	s.lee, s.ana = s.operator, s.machine("ana", "ana", "home/node", "starling", "agent")
	s.ana.env = append(s.env(), "STARLING_HOME="+s.path("ana", "home"))
	s.run(s.lee, "voters set laptop")
	s.r1, s.r2 = s.admit(s.lee, "r1"), s.admit(s.lee, "r2")
	return s
}

// addAna makes Ana an operator and an owner, while the given robots are on.
func (s *team) addAna(robots ...*machine) {
	key := regexp.MustCompile(`[0-9a-f]{64,}`).FindString
	s.run(s.lee, "operator invite ana -o ana.invite")
	s.run(s.lee, "operator accept ana "+key(s.run(s.ana, "operator join ana.invite")))
	s.on(s.ana)
	s.agree(append(robots, s.lee, s.ana)...)
	s.run(s.lee, "key add owner ana "+key(s.run(s.ana, "key new owner")))
	s.agree(append(robots, s.lee, s.ana)...)
}

// run runs a command on a laptop, and returns its output. Robots may be pending afterwards.
func (s *team) run(laptop *machine, command string) string {
	s.t.Helper()
	out, code := s.try(laptop, command)
	require.Contains(s.t, []int{0, 13}, code)
	return out
}

// try runs a command on a laptop, and returns its output and exit code.
func (s *team) try(laptop *machine, command string) (string, int) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(string(s.build), "starling"), append(strings.Fields(command), "--yes", "--timeout", patience.String())...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), laptop.env...)
	out, err := cmd.CombinedOutput()
	s.t.Logf("%s$ starling %s\n%s", laptop.name, command, out)
	require.NotNil(s.t, cmd.ProcessState, "%v", err)
	return string(out), cmd.ProcessState.ExitCode()
}

// interpose returns the address of a proxy for an agent's socket. The proxy calls before once, ahead of
// the first request for path.
func (s *team) interpose(socket, path string, before func()) string {
	proxy := &httputil.ReverseProxy{
		Rewrite: func(q *httputil.ProxyRequest) { q.Out.URL.Scheme, q.Out.URL.Host = "http", q.In.Host },
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}},
	}
	listener, err := net.Listen("unix", s.path("proxy.sock"))
	require.NoError(s.t, err)
	before = sync.OnceFunc(before)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == path {
			before()
		}
		proxy.ServeHTTP(w, q)
	})}}
	server.Start()
	s.t.Cleanup(server.Close)
	return "unix:" + listener.Addr().String()
}

func (s *team) admit(laptop *machine, name string) *machine {
	s.run(laptop, "invite -o "+name+".invite")
	s.join(s.build, name, s.path(name+".invite"))
	r := s.robots[len(s.robots)-1]
	r.until("has a release", func(s *node.Status) bool {
		return slices.ContainsFunc(s.Here, func(c node.ComponentView) bool { return c.Name == "app" && c.Committed != nil })
	})
	return r
}

// ship rolls a release out, and waits until it is active on the robots.
func (s *team) ship(laptop *machine, version string, robots ...*machine) {
	s.t.Helper()
	s.source(version)
	s.run(laptop, fmt.Sprintf("ship %s --version %[1]s --detach --canary %s", version, robots[0].name)+briefPlan)
	for _, r := range robots {
		r.until("runs "+version, func(s *node.Status) bool { return runs("app", version)(s) && s.Components[0].Active.Version == version })
	}
	laptop.until("sees the rollout complete", completed("app", version))
}

// completed returns a condition that holds when a rollout has passed all stages. A command that follows
// the rollout would also wait a minute for the reports of offline robots.
func completed(component, version string) func(*node.Status) bool {
	return func(s *node.Status) bool {
		r := s.Rollout
		return r != nil && r.Component == component && r.Release.Version == version && r.StatusValue() == order.Finished
	}
}

func (s *team) on(all ...*machine) {
	for _, m := range all {
		m.start(s.build)
	}
}

func (s *team) off(all ...*machine) {
	for _, m := range all {
		m.stop()
	}
}

// apart lets Ana take over with r1 and act, and then lets Lee act with r2. Afterwards all are on.
func (s *team) apart(ana, lee func()) {
	s.off(s.r2, s.lee)
	s.run(s.ana, "voters set laptop")
	ana()
	s.agree(s.ana, s.r1)
	s.off(s.r1, s.ana)
	s.on(s.lee, s.r2)
	s.agree(s.lee, s.r2)
	lee()
	s.on(s.r1, s.ana)
}

// agree waits until the machines have a leader and the same documents, and nothing is left to merge.
func (s *team) agree(all ...*machine) {
	s.t.Helper()
	ctx := s.t.Context()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		var views []string
		for _, m := range all {
			v, err := operator.Connect(ctx, m.client, nil)
			require.NoError(t, err)
			require.True(t, v.Status.Quorum.OK && v.Status.Quorum.Leader != "" && v.Status.Members.Alive == len(all), "%s: %s", m.name, v.Status.Summary)
			require.False(t, v.Status.Warns("merge_pending", "merge_unsigned", "alarm"), "%s: %v", m.name, v.Status.Warnings)
			views = append(views, fmt.Sprint(v.Trust.Ref(), v.RosterRef, v.Status.Order.Digest))
			require.Equal(t, views[0], views[len(views)-1], m.name)
		}
	}, patience, 100*time.Millisecond)
}

// view returns the documents that a machine holds.
func (s *team) view(m *machine) *operator.Operator {
	v, err := operator.Connect(s.t.Context(), m.client, nil)
	require.NoError(s.t, err)
	return v
}

func warnsOf(code string) func(*node.Status) bool {
	return func(s *node.Status) bool { return s.Warns(code) }
}

// discarded returns a condition that holds when a decision about a release is reported for the robot.
func discarded(kind, version string, robot member.ID) func(*node.Status) bool {
	return func(s *node.Status) bool {
		return s.Warns("decisions_discarded") && slices.ContainsFunc(s.Discarded, func(d node.DiscardedDecision) bool {
			return d.Kind == kind && d.Release.Version == version && slices.Contains(d.Robots, robot)
		})
	}
}
