package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// The reasons that a bench run gives. Later runs read them, those of other builds too: they stay as they are.
const (
	benchWayBack = "a bench run forces the way back" // after every robot of the bench has kept the release
	benchAnew    = "a bench run begins anew"
	benchOver    = "the bench run is over; resume to go on"

	markFirst  = "bench run, first install"
	markSecond = "bench run, second install" // after the way back was seen
	markHolds  = ", held afterwards"
)

// maxReason bounds the reason of a plan or a word.
const maxReason = 200

// A benchMark is the reason of a plan that a bench run has signed.
type benchMark struct {
	second bool
	holds  bool   // nobody has asked for a rollout beyond the bench
	reason string // the operator's own
}

func (m benchMark) String() string {
	text := map[bool]string{false: markFirst, true: markSecond}[m.second]
	if m.holds {
		text += markHolds
	}
	return cutTo(strings.TrimSuffix(text+"; "+m.reason, "; "), maxReason)
}

func markOf(p *rollout.Plan) (m benchMark) {
	rest, first := strings.CutPrefix(p.Reason, markFirst)
	if rest, m.second = strings.CutPrefix(rest, markSecond); !first && !m.second {
		return benchMark{reason: p.Reason}
	}
	rest, m.holds = strings.CutPrefix(rest, markHolds)
	m.reason = strings.TrimPrefix(rest, "; ")
	return m
}

// benchTookBack reports whether a bench run has taken a rollout back, to start it again.
func benchTookBack(r *node.RolloutView) bool {
	why, operator := strings.CutPrefix(r.Reason, "rolled back by the operator: ")
	return operator && (strings.HasPrefix(why, benchWayBack) || strings.HasPrefix(why, benchAnew))
}

// takeBack sends the bench back, which blocks the release until startAgain.
func (b *benchRun) takeBack(ctx context.Context, why string) error {
	if _, err := b.nextPlan(ctx, false); err != nil {
		return fmt.Errorf("rollout %d is not taken back, for it could not be started again: %w", b.r.ID, err)
	}
	if err := b.stillOurs(b.v.Status); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Once it is on its way, what has become of it must be known.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
	defer cancel()
	b.blocking = true
	reason := why + "; if it stays so, type again: starling bench run " + b.name()
	if err := b.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbRollback, Rollout: b.r.ID, Reason: cutTo(reason, maxReason)}); err != nil {
		return err
	}
	_, err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final || b.r.Status == "reverting" })
	if err == nil && !benchTookBack(b.r) { // somebody was sooner, and means it
		b.blocking = false
		return b.stillOurs(b.v.Status)
	}
	return err
}

// startAgain starts the plan again, when the rollout is over.
func (b *benchRun) startAgain(ctx context.Context, second bool) error {
	if _, err := b.await(ctx, time.Time{}, false, func([]node.NodeView) bool { return b.r.Final }); err != nil {
		return err
	}
	p, err := b.nextPlan(ctx, second)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime) // as in takeBack
	defer cancel()
	r, err := b.c.start(ctx, b.v, p, operator.StartOptions{NoPacks: true})
	if err == nil {
		b.r, b.plan, b.blocking = r, p.Plan, false
	}
	return err
}

// unblock is startAgain for a run that ends early, and may not know what the swarm has decided.
func (b *benchRun) unblock(ctx context.Context) error {
	if err := b.v.Refresh(ctx); err != nil {
		return err
	}
	if r := b.v.Swarm().OpenRollout(b.component); r != nil && r.ID > b.r.ID && r.Release.Digest == b.release.Digest() {
		b.r = r
		return nil
	}
	return b.startAgain(ctx, false)
}

// nextPlan is the rollout's plan as it can be started now: it lasts as long again, and has the same canaries.
func (b *benchRun) nextPlan(ctx context.Context, second bool) (*operator.Draft, error) {
	v := b.v
	if err := v.Refresh(ctx); err != nil {
		return nil, err
	}
	if r := operator.LatestRollout(v.Status, b.r.ID); r != nil {
		b.r = r
	}
	now, err := today(v, b.c)
	if err != nil {
		return nil, err
	}
	plan, mark := *b.plan, markOf(b.plan)
	mark.second = second
	plan.From, plan.Created, plan.Expires = v.Swarm().Active(b.component), now.Unix(), now.Unix()+b.plan.Expires-b.plan.Created
	plan.DespiteQuarantine, plan.Reason, plan.Choice.Replaces = true, mark.String(), 0
	if plan.From != b.plan.From {
		return nil, problem(api.Refused, "starling rollout start "+b.name()+" --bench-result --allow-blocked --reason TEXT", "its plan was made when %s was active, now it is %s", b.plan.From, plan.From)
	}
	if plan.Sim { // the stage before
		plan.Sim, plan.Waived = false, fmt.Sprintf("the simulation has passed in rollout %d", b.r.ID)
	}
	p, sameCanaries, err := v.Replan(ctx, b.plan, &plan)
	if err == nil && !sameCanaries && second {
		b.c.note("warning: the canaries are drawn anew; a swarm keeps them from feature level %d on: %s", rollout.ChoiceLevel, operator.UpgradeHint)
	}

	return p, err
}

// afterBench is the rollout that a bench run starts in the place of r, which is over; 0 if it is not
// about to, or has not done so in the time that a way back takes.
func afterBench(ctx context.Context, cl *api.Client, r *node.RolloutView) uint64 {
	if !r.Final || !benchTookBack(r) {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, benchBackTime+callTime)
	defer cancel()
	for s, err := range cl.Watch(ctx) {
		if err != nil {
			break // r is the last that is known
		}
		for _, next := range s.Open() {
			if next.ID > r.ID && next.Release.Digest == r.Release.Digest {
				return next.ID
			} else if next.ID > r.ID && next.Component == r.Component {
				return 0
			}
		}
	}
	return 0
}
