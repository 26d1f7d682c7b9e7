package admin

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/metrics/series"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// A longRun is a simulated swarm. Two nodes have state directories: the operator's laptop and a
// robot that is a voter. All other members are only keys, with which the test signs on their
// behalf.
type longRun struct {
	t        *testing.T
	voters   *voterGroup
	owner    ed25519.PrivateKey
	operator ed25519.PrivateKey
	people   []ed25519.PrivateKey // signers of plans; the last is the current one
	op       *machine
	robot    *machine
	ends     map[*machine]context.CancelFunc // stops each machine's keeper
	keys     map[member.Index]ed25519.PrivateKey
	app      *update.Updater
	record   *recordfile.File
	sequence uint64       // last sequence number of health reports
	counter  uint64       // last counter of freeze tokens
	shelved  member.Index // the robot that is off throughout
	signing  signingLog
	count    struct{ orders, releases, rollouts, joined, seats, people, generations, cuts int }
}

// A machine has the services that write files, and no network.
type machine struct {
	*Service
	series *series.Store
}

// newLongRun returns a swarm with the given number of robots, four of which are voters.
func newLongRun(t *testing.T, robots int) *longRun {
	d := &longRun{t: t, owner: clustertest.NewKey(t), operator: clustertest.NewKey(t), ends: map[*machine]context.CancelFunc{}, keys: map[member.Index]ed25519.PrivateKey{}}
	d.voters = &voterGroup{t: t, ctx: t.Context(), dir: t.TempDir(), seats: map[envelope.Key]*testVoter{}}
	d.people = []ed25519.PrivateKey{d.operator}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(d.owner)}, 1, []envelope.Key{envelope.KeyOf(d.operator)}, d.signers(), time.Now())
	require.NoError(t, err)
	path := t.TempDir()
	require.NoError(t, verified.InitSwarm(path, "orchard-3", "op", b, d.operator))
	d.op = d.node(path)
	d.op.Cluster.OperatorNode = true
	require.NoError(t, d.op.Open(d.operator))
	go func() {
		for {
			select {
			case a := <-d.op.jobs:
				a.done <- a.do(t.Context(), d.op.Cluster.View())
			case <-t.Context().Done():
				return
			}
		}
	}()
	for range robots {
		d.join()
	}
	v := d.op.Cluster.View()
	var voters []order.Voter
	for _, m := range v.Roster.Members[1:5] {
		voters = append(voters, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
	}
	require.NoError(t, d.op.writeGenesis(t.Context(), &order.Genesis{
		Format: order.GenesisFormat, Reason: "the swarm starts", Roles: v.Trust.Roles(), Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: 1, Level: order.Level, Time: time.Now().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
		},
	}, nil))
	d.robot = d.node(d.joined(1))
	d.record = recordfile.New(d.robot.Cluster.Dir.Path("state", "app", "record"), "app")
	require.NoError(t, os.MkdirAll(d.robot.Cluster.Dir.Path("state", "app"), 0o700))
	d.boot()
	d.startReplicas()
	return d
}

func (d *longRun) signers() trust.Signers {
	return trust.Signers{Owner: []ed25519.PrivateKey{d.owner}, Operator: []ed25519.PrivateKey{d.operator}}
}

// node returns a machine without a network that uses the state directory at path.
func (d *longRun) node(path string) *machine {
	c := cluster.New(statedir.Dir(path), "mesh", cluster.Profiles["mesh"])
	c.MarkReady()
	n := &machine{Service: New(Config{Cluster: c, Discovery: discovery.New(discovery.Config{Cluster: c}), Log: clustertest.Log})}
	d.open(n)
	return n
}

// open loads a node's files, as its startup does.
func (d *longRun) open(n *machine) {
	var err error
	n.Cluster.PrivateKey, err = n.Cluster.Dir.Key()
	require.NoError(d.t, err)
	n.Cluster.Membership, err = n.Cluster.Dir.Membership()
	require.NoError(d.t, err)
	n.Cluster.Docs = verified.NewDocuments(n.Cluster.Dir.Path("docs"))
	n.Cluster.Releases = verified.NewReleases(n.Cluster.Docs)
	n.Discovery.Book, err = discovery.OpenAddressBook(n.Cluster.Dir.Path("peers"))
	require.NoError(d.t, err)
	require.NoError(d.t, n.Discovery.Absences.Open(n.Cluster.Dir.Path("absences")))
	n.History = history.New(n.Log)
	require.NoError(d.t, n.History.Open(n.Cluster.Dir.Path("history"), ""))
	n.series, err = series.Open(n.Cluster.Dir.Path("metrics"))
	require.NoError(d.t, err)
	k, err := verified.Open(n.Cluster.Dir, n.Cluster.Membership, n.Cluster.Key(), n.Log)
	require.NoError(d.t, err)
	if n.Cluster.Keeper != nil {
		require.Equal(d.t, n.Cluster.View().Pointer(), k.View().Pointer(), "after a restart")
		require.Equal(d.t, n.Cluster.View().RosterRef, k.View().RosterRef, "after a restart")
	}
	n.Cluster.Keeper = k
	n.Voter = voter.New(voter.Config{Cluster: n.Cluster, Log: n.Log})
	maintenance.Sweep(n.Cluster.Dir, n.Log)
	_, err = n.Cluster.Dir.NextBoot(time.Now())
	require.NoError(d.t, err)
	if end := d.ends[n]; end != nil {
		end()
	}
	ctx, end := context.WithCancel(d.t.Context())
	d.ends[n] = end
	go func() { _ = k.Run(ctx) }()
}

// joined returns a state directory for a robot that has just been admitted as member i.
func (d *longRun) joined(i member.Index) string {
	path, v := statedir.Dir(d.t.TempDir()), d.op.Cluster.View()
	require.NoError(d.t, path.SaveKey(d.keys[i]))
	require.NoError(d.t, halt.Create(path.Path("halt"), v.Swarm))
	require.NoError(d.t, statedir.Save(path.Path("membership"), statedir.Membership{
		Format: 1, Swarm: v.Swarm, Root: v.Root, Index: i, ID: v.Roster.Members[i].ID, Operator: d.op.Cluster.Key(), GossipKeys: v.GossipKeys, GossipKey: v.GossipKey,
	}))
	return string(path)
}

// join admits a robot with a new invite.
func (d *longRun) join() {
	invite, err := d.op.Invite(d.t.Context(), model.InviteRequest{Labels: map[string]string{"model": "mk1"}, Addresses: []string{"192.0.2.1:7947"}})
	require.NoError(d.t, err)
	key := clustertest.NewKey(d.t)
	q, err := invite.Request(envelope.KeyOf(key), "cart", "linux/arm64", order.Level)
	require.NoError(d.t, err)
	var r join.Reply
	require.NoError(d.t, d.op.Do(d.t.Context(), func(ctx context.Context, v *verified.View) (err error) {
		r, err = d.op.admit(ctx, v, joinJob{request: q, robot: envelope.KeyOf(key)})
		return err
	}))
	require.Equal(d.t, join.None, r.Refusal)
	d.keys[r.Index] = key
	d.op.Discovery.Book.Learn(join.Address{Member: r.Index, Host: "192.0.2.7", Gossip: 7946, Bulk: 7947, Control: 7948}, false)
	require.NoError(d.t, d.op.Discovery.Book.Save())
	d.count.joined++
}

// alive returns the current robots, oldest first.
func (d *longRun) alive() []member.Member {
	all := d.op.Cluster.View().Roster.Robots()
	slices.SortStableFunc(all, func(a, b member.Member) int { return int(a.JoinedAt) - int(b.JoinedAt) })
	return all
}

// retire revokes the oldest robot that is not a voter.
func (d *longRun) retire() {
	voters := d.voters.leader().State().Electorate
	for _, m := range d.alive() {
		if !voters.Has(m.Index) && m.Index != d.shelved {
			require.NoError(d.t, d.op.Do(d.t.Context(), func(ctx context.Context, v *verified.View) error { return d.op.revoke(ctx, v, m.Index) }))
			return
		}
	}
}

// startReplicas starts the replicas of the newest generation.
func (d *longRun) startReplicas() {
	d.propagate()
	v := d.robot.Cluster.View()
	d.robot.Voter.RemoveOldLogs(v)
	for _, seat := range v.Electorate.Voters {
		path := ""
		if seat.Member == v.Self {
			path = d.robot.Voter.LogDir(v)
		}
		d.voters.startReplica(v, seat, d.keys[seat.Member], path)
	}
	d.count.generations = int(v.Generation())
}

// propagate passes the certified orders to the laptop, and the laptop's metadata to the robot.
func (d *longRun) propagate() {
	if len(d.voters.seats) > 0 {
		l := d.voters.certified()
		r := &join.MetaReply{Order: verified.EncodeProofs(l.Certified()), Chain: verified.EncodeProofs(l.Chain()...)}
		if l.Certified().Certificate == nil {
			r = &join.MetaReply{}
		}
		d.offer(d.op, r)
	}
	if d.robot != nil {
		d.pull(d.robot)
	}
}

// pull makes n pull from the laptop until it is up to date, and returns the number of requests.
func (d *longRun) pull(n *machine) (asked int) {
	for v := d.op.Cluster.View(); ; asked++ {
		was := n.Cluster.View()
		if was.Trust != nil && was.Trust.Ref() == v.Trust.Ref() && was.Pointer() == v.Pointer() && was.RosterRef == v.RosterRef && was.HaltCounter == v.HaltCounter {
			return asked
		}
		q := &join.MetaRequest{Genesis: was.GenesisRef, Order: was.Pointer()}
		if was.Electorate != nil {
			q.Voters = was.Electorate.Version
		}
		r := &join.MetaReply{Trust: v.Trust.Bundle().Encode(), Roster: v.SealedRoster, Halt: v.SealedHalt, GossipKeys: v.GossipKeys, GossipKey: v.GossipKey}
		metadata.AddOrders(v, q, r)
		d.offer(n, r)
		require.NotSame(d.t, was, n.Cluster.View(), "it does not get on")
	}
}

// offer passes metadata to a node's keeper and records the changes in its history.
func (d *longRun) offer(n *machine, r *join.MetaReply) {
	was := n.Cluster.View()
	err := n.Cluster.Keeper.Offer(d.t.Context(), r)
	if n == d.op {
		require.NoError(d.t, err)
	}
	for _, e := range history.Changes(was, n.Cluster.View()) {
		n.History.Record(e)
	}
}

// publish has the voters decide on the laptop's roster and trust metadata.
func (d *longRun) publish() {
	v, s := d.op.Cluster.View(), d.voters.leader().State()
	p := &rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.Swarm, ExpectTrust: s.Trust.Digest, ExpectRoster: s.Roster.Digest,
		Trust: v.Trust.Ref(), Roster: v.RosterRef, Roles: v.Trust.Roles(),
	}
	require.NoError(d.t, d.voters.decide(&rollout.Decision{Kind: rollout.KindPublish, Publish: p.Seal().Sign(d.operator).Encode()}))
	d.count.orders++
	d.propagate()
}

// storeTrust stores new trust metadata on the laptop.
func (d *longRun) storeTrust(b *trust.Bundle, err error) {
	require.NoError(d.t, err)
	require.NoError(d.t, d.op.Cluster.Keeper.OfferLocal(d.t.Context(), &join.MetaReply{Trust: b.Encode()}))
}

// boot simulates a power loss during writes on the robot and the laptop, and restarts both.
func (d *longRun) boot() {
	for _, n := range []*machine{d.op, d.robot} {
		for _, name := range []string{"orders", "peers", "docs/roster/ab", "state/app/journal-a", "images/ab.journal"} {
			path := n.Cluster.Dir.Path(name)
			require.NoError(d.t, os.MkdirAll(n.Cluster.Dir.Path(name, ".."), 0o700))
			f, err := os.CreateTemp(n.Cluster.Dir.Path(name, ".."), "."+path[len(n.Cluster.Dir.Path(name, ".."))+1:]+".*")
			require.NoError(d.t, err)
			_, err = f.Write(make([]byte, 10<<10))
			require.NoError(d.t, err)
			require.NoError(d.t, f.Close())
		}
		require.NoError(d.t, n.History.Close())
		d.open(n)
	}
	rec, err := d.record.Load()
	require.NoError(d.t, err)
	d.app = update.New(rec, update.Config{})
	d.drive(update.Restarted{Linked: rec.HasCommitted, Link: rec.Current, Running: rec.HasCommitted, Slot: rec.Current})
	d.count.cuts++
}

// drive passes events to the robot's updater, and completes every resulting action successfully.
func (d *longRun) drive(events ...update.Event) {
	for len(events) > 0 {
		actions := d.app.Step(time.Now(), events[0])
		events = events[1:]
		for _, a := range actions {
			switch a := a.(type) {
			case update.Save:
				require.NoError(d.t, d.record.Save(a.Record))
				events = append([]update.Event{update.Saved{}}, events...)
			case update.Fetch:
				events = append(events, update.FetchDone{Op: a.Op})
			case update.Stage:
				events = append(events, update.StageDone{Op: a.Op})
			case update.Arm:
				events = append(events, update.Granted{Op: a.Op})
			case update.Switch:
				events = append(events, update.Activated{Op: a.Op})
			case update.Start:
				events = append(events, update.Activated{Op: a.Op})
			case update.Stop:
				events = append(events, update.Stopped(a))
			case update.Commit:
				events = append(events, update.CommitDone{Op: a.Op})
			}
		}
		d.robot.History.RecordPhase(d.robot.Cluster.ID(), "app", d.app.Status())
	}
}

// ship rolls out a release to all robots. A bad release fails on the first batch.
func (d *longRun) ship(bad bool) {
	d.count.rollouts++
	n := d.op.Cluster.View().Trust.Counter("app") + 1
	image := make([]byte, 64<<10) // the manifest of an image of 100 MB
	for i := range image {
		image[i] = byte(rand.Uint32())
	}
	rel := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: fmt.Sprintf("1.%d", n), Counter: n, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(image), ManifestBytes: uint64(len(image)), Bytes: 100 << 20, Driver: "dirslot"},
	}}
	d.storeTrust(d.sign(d.op.Cluster.View().Trust, rel).Bundle(), nil)
	d.publish()

	v, s := d.op.Cluster.View(), d.voters.leader().State()
	p := rollout.DefaultPlan()
	p.Swarm, p.Release, p.Created, p.Expires = v.Swarm, rel.Ref(), time.Now().Unix(), time.Now().Add(14*24*time.Hour).Unix()
	if i := slices.IndexFunc(s.Components, func(c order.Component) bool { return c.Name == "app" }); i >= 0 {
		p.From = s.Components[i].Active
	}
	person := d.people[len(d.people)-1]
	sealed := p.Seal().Sign(person)
	x, err := rollout.NewExtract(&p, rel, v.Roster, s.Roster, s.Trust.Digest)
	require.NoError(d.t, err)
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: n, Verb: rollout.VerbStart, Plan: sealed.Digest(), Extract: x.Digest()}
	require.NoError(d.t, d.voters.decide(&rollout.Decision{Kind: rollout.KindStart, Start: &rollout.Start{
		Intent: in.Seal().Sign(person).Encode(), Plan: sealed.Encode(), Release: rel.Encode(), Extract: x,
	}}))
	for _, n := range []*machine{d.op, d.robot} {
		for kind, data := range map[join.DocumentKind][]byte{join.ReleaseDocument: rel.Encode(), join.ManifestDocument: image, join.PlanDocument: sealed.Encode()} {
			_, err := n.Cluster.Docs.Put(kind, data)
			require.NoError(d.t, err)
		}
	}
	d.finishRollout(rel, bad)
}

// finishRollout drives the current rollout until it ends.
func (d *longRun) finishRollout(rel *manifest.Release, bad bool) {
	for range 2000 {
		s := d.voters.leader().State()
		if s.Rollout.Status.Final() {
			d.propagate()
			require.Equal(d.t, bad, s.Rollout.Status != order.Finished, s.Rollout.Reason)
			return
		}
		var reports [][]byte
		for _, i := range s.Rollout.Opened.All() {
			reports = append(reports, d.health(s, member.Index(i), bad))
		}
		if s.Rollout.Open.Has(1) && d.app.Status().Release != rel.Ref() {
			d.propagate()
			d.drive(update.GateOpen{}, update.Wanted{Release: rel.Ref(), Variant: &rel.Variants[0], MayArm: true, Rollout: s.Rollout.ID}, update.Probe{OK: true})
			time.Sleep(2 * update.DefaultMinHealthy)
			d.drive(update.Probe{OK: true}, update.Tick{})
		}
		for some := range slices.Chunk(reports, rollout.MaxObserved) {
			_ = d.voters.decide(&rollout.Decision{Kind: rollout.KindObserve, Observe: some}) // refused if it contains nothing new
		}
		_ = d.voters.decide(&rollout.Decision{Kind: rollout.KindAdvance})
		time.Sleep(5 * time.Minute)
	}
	require.Fail(d.t, "the rollout does not end: "+rollout.Explain(d.voters.leader().State().Order()))
}

// health returns a robot's signed report on the release of the current rollout.
func (d *longRun) health(s *rollout.State, i member.Index, bad bool) []byte {
	d.sequence++
	r := s.Rollout
	h := member.Health{
		Format: member.HealthFormat, Robot: i, Boot: 1, Sequence: d.sequence, Component: "app", Generation: s.Generation, Order: s.OrderIndex, Level: order.Level,
		Release: r.Plan.Release.Digest, Running: r.Plan.Release.Digest, Phase: member.Committed, Result: member.Good, Healthy: 1 << 20,
	}
	if bad {
		h.Running, h.Phase, h.Result, h.Reason = r.Plan.From.Digest, member.Reverted, member.Failed, "probe health: it says \"lost\", not \"ok\""
	}
	return h.Seal(s.Swarm).Sign(d.keys[i]).Encode()
}

// replaceVoter replaces a voter, other than d.robot, with the oldest robot that is not a voter.
func (d *longRun) replaceVoter() {
	v, e := d.op.Cluster.View(), d.voters.certified().State().Electorate
	out := e.Voters[0]
	if out.Member == 1 {
		out = e.Voters[1+d.count.seats%3]
	}
	for _, m := range d.alive() {
		if !e.Has(m.Index) && m.Index != d.shelved {
			d.voters.swap(v, out.Key, order.Voter{Member: m.Index, Key: m.Key, Server: fmt.Sprintf("%s-v%d", m.ID, e.Version+1)}, d.keys)
			d.count.seats++
			d.propagate()
			return
		}
	}
}

// rotatePlanSigner replaces the person who signs plans.
func (d *longRun) rotatePlanSigner() {
	key := clustertest.NewKey(d.t)
	roles := d.op.Cluster.View().Trust.Roles()
	roles.Plan = envelope.Keys{Keys: []envelope.Key{envelope.KeyOf(d.operator), envelope.KeyOf(key)}, Threshold: 1}
	d.storeTrust(trust.Delegate(d.op.Cluster.View().Trust.Bundle(), roles, d.signers(), time.Now()))
	d.people = append(d.people, key)
	d.count.people++
}

// renew starts a new generation if a renewal is due, as Renew does after the voters confirm.
func (d *longRun) renew() {
	v := d.op.Cluster.View()
	if RenewalReason(v) == "" {
		return
	}
	g := v.NextGenesis(v.Electorate.Voters, "the operator renewed the generation")
	g.Counters = d.voters.leader().State().Counters
	d.voters.end()
	require.NoError(d.t, d.op.writeGenesis(d.t.Context(), g, nil))
	require.NoError(d.t, d.op.freeSlots(d.t.Context(), d.op.Cluster.View()))
	d.startReplicas()
}

// freeze freezes updates and unfreezes them again.
func (d *longRun) freeze() {
	for _, halted := range []bool{true, false} {
		d.counter++
		token := halt.Token{Format: halt.Format, Swarm: d.op.Cluster.View().Swarm, Counter: d.counter, Halted: halted, Reason: "a person on the field"}
		d.offer(d.op, &join.MetaReply{Halt: token.Seal().Sign(d.operator).Encode()})
		d.propagate()
		require.Equal(d.t, halted, d.robot.Cluster.View().Halted)
	}
}

var _ consensus.Streams = (*testVoter)(nil)
