package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/planted"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// founder is the member that Found made. Of several operators' nodes only its own starts
// the first generation unasked: two that were on and did not hear each other yet would
// each write a genesis, and the swarm would hold still over the two truths.
const founder member.Index = 0

// operator is what only an operator's node does: let robots in, write the genesis,
// publish rosters and trust metadata, seed releases.
type operator struct {
	n     *Node
	key   atomic.Pointer[ed25519.PrivateKey] // see signer
	book  *join.Book
	joins chan joining // unbuffered; from answerJoin to serve
	asks  chan ask     // unbuffered; from asOperator to serve
	packs chan packJob // from PackBeside to makePacks; when it is full, PackBeside says so
	// packing holds one token while packs are made: two builds would take twice the memory.
	packing chan struct{}
	// sent is what was last accepted by the leader, and when: it takes a moment
	// until the order shows it. refusal is what the swarm refused last. All three are
	// publish's own.
	sent    rollout.Publish
	sentAt  time.Time
	refusal refusal
	// patient is the roster that only lets robots in beside the one that the swarm has:
	// it may wait for more of them. serve writes it; publish reads it.
	patient atomic.Pointer[manifest.Digest]
	// founding selects the first voters. responses, of depth 1, wakes serve when one of them has
	// responded to a probe.
	founding  *founding
	responses chan struct{}
}

type joining struct {
	request *join.Request
	robot   envelope.Key
	done    chan join.Reply // of depth 1
}

func (n *Node) newOperator() (*operator, error) {
	b, err := BookOf(string(n.dir))
	if err != nil {
		return nil, err
	}
	o := &operator{n: n, book: b, joins: make(chan joining), asks: make(chan ask), packs: make(chan packJob, maxPackJobs), packing: make(chan struct{}, 1)}
	o.founding, o.responses = newFounding(n.time.steady), make(chan struct{}, 1)
	o.key.Store(&n.cfg.OperatorKey)
	return o, nil
}

// answerJoin hands a request to the operator's goroutine, and answers when the swarm
// knows the robot.
func (n *Node) answerJoin(ctx context.Context, robot envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeRequest(request)
	if err != nil {
		return nil, err
	}
	j := joining{q, robot, make(chan join.Reply, 1)}
	select {
	case n.operator.joins <- j:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case r := <-j.done:
		n.lookAround() // the robot may have come by another way than was thought
		r = n.whenKnown(ctx, robot, r)
		return r.Encode(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// run serves robots and people, and brings what the operator signed to the swarm:
// apart, because without a quorum the one waits and the other must not.
func (o *operator) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return o.serve(ctx) })
	g.Go(func() error { return o.publish(ctx) })
	g.Go(func() error { return o.replace(ctx) })
	g.Go(func() error { return o.makePacks(ctx) })
	return g.Wait()
}

// serve lets robots in, does what is asked, and on the founder's node starts the first
// generation when enough robots are there. All that signs for the operator happens
// here, one after the other.
func (o *operator) serve(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		v, tick := o.n.keeper.View(), false
		select {
		case <-ctx.Done():
			return nil
		case j := <-o.joins:
			r, err := o.letIn(ctx, o.n.keeper.View(), j) // v may be past by now
			if err != nil {
				o.n.log.Error("robot not let in", "err", err)
				continue // no answer: the robot asks again
			}
			if r.Refusal == join.None {
				o.founding.seen(time.Now(), r.Index, false)
			}
			j.done <- r
		case a := <-o.asks:
			o.answer(ctx, a)
		case <-v.Superseded:
		case <-o.responses:
		case <-retry.C:
			retry.Reset(o.n.time.retry)
			tick = true
		}
		if v = o.n.keeper.View(); !startsUnasked(v) || ctx.Err() != nil {
			continue
		}
		now, there := time.Now(), o.n.heardOf()
		o.founding.observe(now, there)
		voters, probe := chooseFounders(o.founding.prospects(now, v, there))
		if tick {
			for _, seat := range probe {
				probes.Go(func() { o.probeFounder(ctx, seat) })
			}
		}
		if voters == nil {
			continue
		}
		if err := o.genesis(ctx, v, voters, "enough robots have joined"); err != nil && ctx.Err() == nil {
			o.n.log.Warn("the first generation has not started, trying again", "err", err)
		}
	}
}

// startsUnasked reports whether this operator's node is to write the first genesis. With a clock that
// cannot be right it waits for a person, whom status tells.
func startsUnasked(v *verified.View) bool {
	none := v.Order == nil || (planted.Is("second-genesis") && v.Order.Index == 0)
	return none && v.Self == founder && v.CheckClock() == nil
}

// letIn checks a request, counts the use of the invite, and signs a roster with
// the robot in it.
func (o *operator) letIn(ctx context.Context, v *verified.View, j joining) (join.Reply, error) {
	now := time.Now()
	e, why, err := o.book.UseIn(v.Generation(), j.request, j.robot, now)
	r := join.Reply{Format: join.ProtocolFormat}
	refuse := func(why join.Refusal) join.Reply {
		o.n.noteRefusal(j.request.Name, why)
		r.Refusal = why.Sent()
		return r
	}
	if err != nil || why != join.None {
		return refuse(why), err
	}
	if m := v.Roster.ByKey(j.robot); m != nil { // asks again
		r.Index, r.ID, r.Roster = m.Index, m.ID, v.RosterRef.Digest
		return r, nil
	}
	if slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool { return m.Key == j.robot }) {
		r.Refusal = join.KeyInUse
		return r, nil
	}
	// Its use may have been counted long ago, for a roster that gave way.
	if why := e.Refusal(now); why == join.Withdrawn || why == join.ExpiredAt {
		return refuse(why), nil
	}
	if e.UsedEarlier(j.robot) { // only a new start gives places away, and the roster forgets who was revoked there
		r.Refusal = join.KeyInUse
		return r, nil
	}
	if e.Replaces != "" && v.Roster.ByID(e.Replaces) != nil { // by another laptop's invite
		return refuse(join.UsedUp), nil
	}
	invite, next := &e.Invite, nextRoster(v.Roster)
	place, former, ok := succeed(next, e.Replaces)
	if !ok {
		return refuse(join.Full), nil
	}
	wish := cmp.Or(string(e.Replaces), j.request.Name)
	m := member.Member{
		Index: place, ID: freeName(next, wish), Key: j.robot, Role: invite.Role,
		Labels: map[string]string{member.PlatformLabel: j.request.Platform}, NoVote: invite.NoVote, JoinedAt: v.RosterRef.Epoch + 1,
	}
	for k, val := range invite.Labels {
		m.Labels[k] = val
	}
	next.Members[place] = m
	waits := o.mayWait(v)
	if err := o.signRoster(ctx, v, next); err != nil {
		return r, err
	}
	r.Index, r.ID, r.Roster = m.Index, m.ID, o.n.keeper.View().RosterRef.Digest
	if waits {
		o.patient.Store(&r.Roster)
	}
	o.n.log.Info("robot joined", "member", m.ID, "index", m.Index)
	o.n.note(Event{Kind: "joined", Member: string(m.ID), Text: fmt.Sprintf("%s joined as member %d", m.ID, m.Index)})
	if former != "" {
		o.n.note(Event{Kind: "replaced", Member: string(m.ID), Text: fmt.Sprintf("%s has a new computer; the one that was %[1]s until now is called %s", m.ID, former)})
	}
	if manifest.ValidName(wish) && member.ID(wish) != m.ID {
		o.n.note(Event{Kind: "name-taken", Member: string(m.ID), Text: fmt.Sprintf("a second robot calls itself %s, and is %s in this swarm", wish, m.ID)})
	}
	return r, nil
}

// freeName is the wished name, with a number if it is taken or no name.
func freeName(r *member.Roster, wish string) member.ID {
	if !manifest.ValidName(wish) {
		wish = "robot"
	}
	taken := func(id member.ID) bool {
		return slices.ContainsFunc(r.Members, func(m member.Member) bool { return m.ID == id })
	}
	if !taken(member.ID(wish)) {
		return member.ID(wish)
	}
	wish = text.Clip(wish, 27)
	for i := 2; ; i++ {
		if id := member.ID(wish + "-" + itoa(i)); !taken(id) {
			return id
		}
	}
}

// signRoster makes next the roster after the one in v, and keeps it.
func (o *operator) signRoster(ctx context.Context, v *verified.View, next *member.Roster) error {
	if next.Epoch, next.Previous = v.RosterRef.Epoch+1, v.RosterRef.Digest; next.Epoch == 0 {
		return errLastNumber
	}
	if err := errors.Join(next.Check(), envelope.Fits(envelope.Roster, next)); err != nil {
		return err
	}
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), next).Sign(o.signer())
	if err := o.n.keeper.OfferOwn(ctx, &join.MetaReply{Roster: e.Encode()}); err != nil {
		return err
	}
	return o.kept(e)
}

// kept reports that a roster which was just signed gave way to another one.
func (o *operator) kept(e *envelope.Envelope) error {
	if o.n.keeper.View().RosterRef.Digest != e.Digest() {
		return fmt.Errorf("%w: its roster came first; do it again", verified.ErrOvertaken)
	}
	return nil
}

// probeFounder checks that a robot is online and ready to vote.
func (o *operator) probeFounder(ctx context.Context, seat order.Voter) {
	a, err := o.n.probe(ctx, seat.Key)
	if err != nil || !a.Ready {
		o.n.log.Debug("robot is not ready to be a first voter", "member", seat.Server, "err", err)
		return
	}
	o.founding.seen(time.Now(), seat.Member, true)
	nudge(o.responses)
}

// founders are the first robots of the roster, at most want, that may vote and that gossip holds
// alive. They are the voters of a generation that an operator starts by hand.
func founders(v *verified.View, there map[member.Index]gossip.Member, want int) []order.Voter {
	var out []order.Voter
	for _, m := range v.Roster.Members {
		if g, heard := there[m.Index]; mayVote(&m) && heard && g.State == gossip.Alive && len(out) < want {
			out = append(out, order.Voter{Member: m.Index, Key: m.Key, Server: string(m.ID)})
		}
	}
	return out
}

// mayVote reports whether a member may sit among the founding voters.
func mayVote(m *member.Member) bool { return m.Role != member.Operator && !m.NoVote && !m.Revoked }

func (o *operator) genesis(ctx context.Context, v *verified.View, voters []order.Voter, reason string) error {
	g := &order.Genesis{
		Format: order.GenesisFormat, Reason: reason, Roles: v.Trust.Roles(),
		Order: order.Order{
			Format: order.Format, Swarm: v.Swarm, Generation: 1, Level: firstLevel(o.n.level(), o.n.heardOf()), Time: v.Now().Unix(),
			Electorate: order.Electorate{Version: 1, Voters: voters}, Roster: v.RosterRef, Trust: v.Trust.Ref(),
			Components: baseline(v.Trust), Halt: v.HaltCounter,
		},
	}
	return o.writeGenesis(ctx, g)
}

// writeGenesis signs and keeps the start of a generation.
func (o *operator) writeGenesis(ctx context.Context, g *order.Genesis) error {
	if g.Order.Generation == 0 {
		return errLastNumber
	}
	if err := errors.Join(g.Order.Check(), g.Roles.Check(), o.n.keeper.View().CheckClock()); err != nil {
		return err
	}
	e := g.Seal().Sign(o.signer())
	if err := o.n.keeper.OfferOwn(ctx, &join.MetaReply{Genesis: e.Encode()}); err != nil {
		return err
	}
	o.n.note(Event{Kind: "genesis", Text: fmt.Sprintf("%s with %d deciding robots", startOf(g.Order.Generation), len(g.Order.Electorate.Voters))})
	return nil
}

// baseline is what a new swarm runs: the newest release of each component.
func baseline(s *trust.Set) []order.Component {
	var out []order.Component
	for _, l := range s.Releases() { // by component, then counter
		c := order.Component{Name: l.Component, Active: l.Ref}
		if n := len(out); n > 0 && out[n-1].Name == l.Component {
			out[n-1] = c
		} else if n < order.MaxComponents {
			out = append(out, c)
		}
	}
	return out
}
