package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/health/notifier"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// looks lists the GET routes that are requested from every node in every phase. Error responses are
// validated too.
var looks = strings.Fields(`status health nodes nodes/r01 nodes/r01/own nodes/op/own nodes/r01/links nodes/op/links nodes/r01/packages nodes/r01/retry releases rollouts rollouts/1 rollouts/1/course explain explain?node=r01
	alerts metrics metrics?node=r01&day=true facts departure store work gate robot conditions trust roster`)

// unasked lists the routes whose success is not tested here. They change who controls the swarm,
// and return an Outcome.
var unasked = []string{"POST /v1/level", "POST /v1/publish", "POST /v1/succession"}

// All responses match the document, from before the bootstrap through a rollout to a revocation.
func TestOpenAPIMatchesRealResponses(t *testing.T) {
	t.Parallel()
	l, c := newLaptop(t, ""), newChecker(t)
	c.ctx = l.ctx
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer mute.Close()
	_, outside := l.worker("r00", nil, mute.Addr().String()) // never joins
	op, sockets := l.socket, []string{l.socket, outside}
	look := func() {
		for _, socket := range sockets {
			for _, what := range looks {
				c.ask(socket, "GET /v1/"+what, "")
			}
			c.stream(socket, "GET /v1/watch", nil, 1)
		}
	}
	look()

	first, old := l.star("1.0", 1, true)
	c.must(op, "POST /v1/trust", string(l.bundle.Encode()))
	c.must(op, "POST /v1/import", fmt.Sprintf(`{"path": %q}`, first))
	robot, r01 := l.worker("r01", nil)
	sockets = append(sockets[:1], r01, l.alerted())
	l.await("r01 has joined", func() bool { return robot.View() != nil })
	look()
	c.must(r01, "POST /v1/gate", "")
	c.must(r01, "POST /v1/metrics", "")
	c.must(r01, "POST /v1/conditions", "")
	c.must(op, "POST /v1/begin", `{"voters": 1}`)
	l.await("1.0 runs", func() bool { h := robot.Status().Here[0]; return h.Phase == "committed" && h.Running.String() == "1.0" })

	second, rel := l.star("1.1", 2, true)
	c.must(op, "POST /v1/trust", string(l.bundle.Encode()))
	c.must(op, "POST /v1/import", fmt.Sprintf(`{"path": %q}`, second))
	c.must(op, "POST /v1/packs", fmt.Sprintf(`{"from": %q, "to": %q}`, old.Digest(), rel.Digest()))
	c.must(op, "POST /v1/room", string(rel.Encode()))
	c.must(op, "POST /v1/packages", `{"robots": [], "record": {"format": 1, "packages": [{"name": "gpsd", "listed": true}]}}`)
	l.await("1.1 is published", func() bool { v := l.n.View(); return v.Order.Trust == v.Trust.Ref() && v.Order.Roster == v.RosterRef })
	c.must(op, "POST /v1/decisions", string(l.startOf(rel).Encode()))
	look()
	l.until("the canary runs 1.1", func(s *node.Status) bool { return s.Rollout != nil && s.Rollout.Counts.Committed == 1 })
	look()

	for _, line := range []string{
		"GET /v1/releases/app/1.1/bundle?packs=true", "GET /v1/documents/release/" + rel.Digest().String(),
		"GET /v1/checkup?node=r01", "GET /v1/delivery",
		"POST /v1/logs", "POST /v1/preserve", "POST /v1/audit", "POST /v1/store/verify", "POST /v1/store/gc",
		"POST /v1/invites", "POST /v1/nodes/r01/labels", "POST /v1/handover", "POST /v1/power",
	} {
		c.must(op, line, "")
	}
	c.must(op, "POST /v1/invites", `{}`)
	c.must(op, "POST /v1/audit", fmt.Sprintf(`{"seal": %q}`, rel.Digest()))
	c.must(op, "POST /v1/logs", `{"node": "r01", "lines": 5}`)
	c.must(op, "POST /v1/variables", `{"node": "r01"}`)
	c.must(op, "POST /v1/preserve", `{"node": "r01", "id": "5f1c9a7e3b2d4c68", "offset": 0, "bytes": 65536}`)
	c.must(op, "POST /v1/operator-key", string(l.operator))
	ports, _, err := statedir.Load[statedir.Ports](filepath.Join(l.dir, "ports"))
	require.NoError(t, err)
	c.must(r01, "POST /v1/reach", fmt.Sprintf(`{"address": "127.0.0.1:%d"}`, ports.Gossip))
	c.must(sockets[2], "POST /v1/alerts/test", "")
	c.must(r01, "POST /v1/store/verify", "")
	c.must(r01, "POST /v1/rollback", "")
	c.must(op, "POST /v1/nodes/r01/retry", "")
	c.must(r01, "POST /v1/program", "")
	c.must(op, "POST /v1/nodes/r01/program/ticket", "")
	late, err := (&control.Command{Action: control.Start, Component: "app"}).Seal("orchard-3")
	require.NoError(t, err)
	c.must(op, "POST /v1/nodes/r01/program", string(late.Sign(l.operator).Encode()))
	third, _ := l.star("1.2", 3, true)
	c.must(op, "POST /v1/import", fmt.Sprintf(`{"path": %q}`, third))
	c.must(op, "POST /v1/releases/app/1.2/rm", "")
	settings, _ := l.configStar()
	c.must(op, "POST /v1/import", fmt.Sprintf(`{"path": %q}`, settings))
	c.must(op, "GET /v1/fleet-config/1", "")
	token := halt.Token{Format: halt.Format, Swarm: "orchard-3", Counter: uint64(time.Now().Unix()), Halted: true, Reason: "rain"}
	c.must(op, "POST /v1/halt", string(token.Seal().Sign(l.operator).Encode()))
	look()

	n := len(l.n.Events(0))
	require.Equal(t, fmt.Sprint("message ", n), c.stream(op, "GET /v1/events", nil, n)[n-1])
	require.Equal(t, []string{"message 3"}, c.stream(op, "GET /v1/events?since=1", http.Header{"Last-Event-ID": {"2"}}, 1))
	require.Equal(t, []string{"gap", "message 1"}, c.stream(op, "GET /v1/events?since=90000", nil, 2))
	for line, want := range map[string]int{"GET /v1/nodes/r99/own": 404, "GET /v1/rollouts/9/course": 404, "GET /v1/rollouts/x/course": 400, "GET /v1/events?since=x": 400} {
		status, _ := c.ask(op, line, "")
		require.Equal(t, want, status, line)
	}

	l.robot("r02")
	c.must(op, "POST /v1/nodes/r02/revoke", "")
	withdrawal := &rollout.Withdrawal{
		Format: rollout.WithdrawalFormat, Swarm: token.Swarm, Component: "app", Releases: []manifest.Ref{{Version: "9", Counter: 9, Digest: manifest.Sum(nil)}},
	}
	c.must(op, "POST /v1/withdrawals", string(withdrawal.Seal().Sign(l.operator).Encode()))
	c.must(op, "POST /v1/catch-up", "")
	c.must(op, "POST /v1/voters", "")
	c.must(op, "POST /v1/nodes/r02/replace", "")
	c.must(op, "GET /v1/nodes", "")
	for route, well := range c.well {
		if !well {
			require.Contains(t, unasked, route, "no success of it was checked")
		}
	}
}

// worker starts a robot with a program, a probe and an update lock, and returns its socket.
func (l *laptop) worker(name string, probe install.Prober, operatorAt ...string) (*node.Node, string) {
	i, err := l.Invite(l.ctx, node.InviteRequest{Addresses: operatorAt})
	require.NoError(l.t, err)
	lock, err := install.NewGate(install.GatePermit, "")
	require.NoError(l.t, err)
	cfg := loopback(filepath.Join(filepath.Dir(l.dir), name))
	d := installtest.New(filepath.Join(cfg.Dir, "slots"), nil)
	if probe == nil {
		probe = d
	}
	cfg.Name, cfg.Invite, cfg.Components = name, i, []node.Component{{
		Installer: d, Gate: lock, MinHealthy: time.Second, HealthyDeadline: time.Minute, Watches: []install.Watch{{Name: "alive", Prober: probe, Every: 50 * time.Millisecond}},
	}}
	return start(l.t, l.ctx, cfg)
}

// alerted serves the laptop's node on a second socket, with alerting enabled as in the daemon.
func (l *laptop) alerted() string {
	socket := filepath.Join(l.dir, "a.sock")
	ln, err := api.Listen(l.ctx, socket)
	require.NoError(l.t, err)
	ctx, cancel := context.WithCancel(l.ctx)
	alerts, done := notifier.New(notifier.Config{Dir: l.dir, Profile: "local", Swarm: true, Log: slog.New(slog.DiscardHandler)}), make(chan error, 2)
	go func() { done <- alerts.Run(ctx, l.n) }()
	go func() { done <- api.New(l.n, api.Options{Alerts: alerts}).Serve(ctx, ln) }()
	l.t.Cleanup(func() {
		cancel()
		require.NoError(l.t, <-done)
		require.NoError(l.t, <-done)
	})
	return socket
}

func (l *laptop) await(what string, cond func() bool) {
	l.t.Helper()
	require.Eventually(l.t, cond, 2*time.Minute, 20*time.Millisecond, what)
}

// startOf returns the decision that starts a rollout whose canary soak time outlasts the test.
func (l *laptop) startOf(rel *manifest.Release) *rollout.Decision {
	v, p := l.n.View(), rollout.DefaultPlan()
	p.Swarm, p.Release, p.From, p.MinHealthySeconds = v.Swarm, rel.Ref(), v.Order.Component("app").Active, 1
	p.Created, p.Expires = time.Now().Unix(), time.Now().Add(14*24*time.Hour).Unix()
	plan := p.Seal().Sign(l.operator)
	x, err := rollout.NewExtract(&p, rel, v.Roster, v.RosterRef, v.Trust.Ref().Digest)
	require.NoError(l.t, err)
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: uint64(time.Now().UnixNano()), Verb: rollout.VerbStart, Plan: plan.Digest(), Extract: x.Digest()}
	return &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindStart, Start: &rollout.Start{
		Intent: in.Seal().Sign(l.operator).Encode(), Plan: plan.Encode(), Release: rel.Encode(), Extract: x,
	}}
}
