package remote

import (
	"context"
	"crypto/ed25519"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const swarm = "orchard"

var (
	operatorKey, ownerKey       = clustertest.Key(1), clustertest.Key(2)
	laptop, colleague           = clustertest.Key(3), clustertest.Key(4)
	robotKey, otherRobot, spare = clustertest.Key(200), clustertest.Key(5), clustertest.Key(6)
)

// A robot is a Server whose components have nothing installed. It verifies commands, and then refuses them.
type robot struct {
	*Server
	t *testing.T
}

func viewWith(t *testing.T, operator ed25519.PrivateKey) *verified.View {
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(ownerKey)}, 1, []envelope.Key{envelope.KeyOf(operator)},
		trust.Signers{Owner: []ed25519.PrivateKey{ownerKey}, Operator: []ed25519.PrivateKey{operator}}, time.Now())
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	return &verified.View{Swarm: swarm, ID: "r07", Self: 2, Trust: set, Roster: &member.Roster{Members: []member.Member{
		{Index: 0, ID: "alice", Role: member.Operator, Key: envelope.KeyOf(laptop)},
		{Index: 1, ID: "bob", Role: member.Operator, Key: envelope.KeyOf(colleague)},
		{Index: 2, ID: "r07", Key: envelope.KeyOf(robotKey)},
		{Index: 3, ID: "r08", Key: envelope.KeyOf(otherRobot)},
	}}}
}

func newRobot(t *testing.T, components ...string) robot {
	c, ps := clustertest.State(t, viewWith(t, operatorKey)), &programs.Set{}
	c.MarkReady()
	for _, name := range components {
		env := component.Env{Dir: t.TempDir(), Cache: inventory.New(t.TempDir(), c.Docs, 0, nil, clustertest.Log), Log: clustertest.Log}
		r, err := component.New(component.Config{Name: name, Installer: installtest.New(t.TempDir(), nil)}, env, component.Node{})
		require.NoError(t, err)
		ps.Configured = append(ps.Configured, r)
	}
	return robot{NewServer(ServerConfig{Cluster: c, Programs: ps, History: clustertest.History(t)}), t}
}

func (r robot) request(from ed25519.PrivateKey, q request) (a response) {
	q.Format = format
	data, err := protocol.Serve(r.handle).Handler(r.t.Context(), envelope.KeyOf(from), canonical.Encode(q))
	require.NoError(r.t, err)
	require.NoError(r.t, canonical.Decode(data, maxMessageBytes, &a))
	return a
}

// An attempt is a valid command that a test changes before it is sent.
type attempt struct {
	control.Command
	swarm        string
	signer, from ed25519.PrivateKey
}

func (r robot) attempt() *attempt {
	ticket := r.request(laptop, request{Step: stepTicket}).Ticket
	return &attempt{control.Command{Action: control.Restart, Robot: envelope.KeyOf(robotKey), Component: "app", Ticket: ticket}, swarm, operatorKey, laptop}
}

func (a *attempt) signed(t *testing.T) []byte {
	e, err := a.Seal(a.swarm)
	require.NoError(t, err)
	return e.Sign(a.signer).Encode()
}

func (r robot) send(a *attempt) response {
	return r.request(a.from, request{Step: stepCommand, Command: a.signed(r.t)})
}

func TestUnauthorizedCommandsAreIgnored(t *testing.T) {
	const unsigned, stale = "not signed by an operator key", "late or twice"
	for name, c := range map[string]struct {
		change  func(robot, *attempt)
		refusal string
	}{
		"valid":            {func(robot, *attempt) {}, ""},
		"late":             {func(r robot, _ *attempt) { time.Sleep(r.Cluster.Timing.Call) }, stale},
		"replayed":         {func(r robot, a *attempt) { r.send(a); <-r.queue }, stale},
		"node restarted":   {func(r robot, a *attempt) { a.Ticket = newRobot(r.t, "app").attempt().Ticket }, stale},
		"no ticket":        {func(_ robot, a *attempt) { a.Ticket = "" }, stale},
		"another's ticket": {func(_ robot, a *attempt) { a.from = colleague }, stale},
		"node key":         {func(_ robot, a *attempt) { a.signer = laptop }, unsigned},
		"removed key":      {func(r robot, _ *attempt) { r.Cluster.Keeper.SetView(*viewWith(r.t, spare)) }, unsigned},
		"other robot":      {func(_ robot, a *attempt) { a.Robot = envelope.KeyOf(otherRobot) }, "for another robot"},
		"other swarm":      {func(_ robot, a *attempt) { a.swarm = "vineyard" }, "scope"},
		"sent by a robot":  {func(_ robot, a *attempt) { a.from = otherRobot }, operatorsOnly},
		"other component":  {func(_ robot, a *attempt) { a.Component = "maps" }, "no component maps"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRobot(t, "app")
				a := r.attempt()
				c.change(r, a)
				got := r.send(a)
				require.Contains(t, got.Refusal, c.refusal)
				require.Equal(t, c.refusal == "", len(r.queue) == 1, got.Refusal)
			})
		})
	}
}

func TestTicketsNameOneProgram(t *testing.T) {
	r := newRobot(t, "app", "arm")
	for name, refusal := range map[string]string{"": "--component: app, arm", "agent": "Starling itself", "fleet-config": "has no program"} {
		a := r.request(laptop, request{Step: stepTicket, Component: name})
		require.Contains(t, a.Refusal, refusal)
		require.Empty(t, a.Ticket)
	}
	require.Equal(t, "arm", r.request(laptop, request{Step: stepTicket, Component: "arm"}).Component)
}

func TestReceiptsArePublishedAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, published := newRobot(t, "app"), make(chan []byte, 2*(maxJobs+1))
		r.Publish = func(_ context.Context, _ *errgroup.Group, _ *control.Command, receipt []byte) { published <- receipt }
		first := r.attempt()
		r.send(first)
		for range maxJobs - 1 {
			r.send(r.attempt())
		}
		require.Contains(t, r.send(r.attempt()).Refusal, "too many commands")

		go func() { require.NoError(t, r.Run(t.Context())) }()
		synctest.Wait()
		require.Len(t, published, 2*maxJobs)
		sealed := r.request(laptop, request{Step: stepResult, Ticket: first.Ticket}).Receipt
		receipt, err := control.OpenReceipt(sealed, swarm, envelope.KeyOf(robotKey))
		require.NoError(t, err)
		require.Equal(t, control.Refused, receipt.Outcome)
		require.Equal(t, first.signed(t), receipt.Command)

		require.Empty(t, r.send(r.attempt()).Refusal)
		require.Contains(t, r.request(laptop, request{Step: stepResult, Ticket: first.Ticket}).Refusal, "no record")
	})
}

func TestAuditorAcceptsOnlyARobotsOwnReceipts(t *testing.T) {
	r := newRobot(t, "app")
	deliver := func(a *attempt, signer, from ed25519.PrivateKey) error {
		receipt := control.Receipt{Command: a.signed(t), Outcome: control.Done}.Seal(swarm).Sign(signer).Encode()
		_, err := (&Auditor{Cluster: r.Cluster}).handle(t.Context(), envelope.KeyOf(from), receipt)
		return err
	}
	a := r.attempt()
	require.NoError(t, deliver(a, robotKey, robotKey))
	require.ErrorIs(t, deliver(a, robotKey, otherRobot), envelope.ErrUnsigned)
	require.ErrorContains(t, deliver(a, otherRobot, otherRobot), "for another robot")
	a.signer = robotKey
	require.ErrorIs(t, deliver(a, robotKey, robotKey), envelope.ErrUnsigned)
}
