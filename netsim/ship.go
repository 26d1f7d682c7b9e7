package netsim

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/scenario"
	planning "github.com/starling-swarm/starling/node/operator"
)

// silences maps the values of Ship.OnSilence to those of the planner.
var silences = map[string]planning.Silence{"auto": planning.SilenceDefault, "hold": planning.SilenceHolds, "fail": planning.SilenceFails}

// publish imports a release and adds it to the trust metadata. It returns when the voters have accepted
// the metadata.
func (c *command) publish(ctx context.Context, name scenario.Ref) (*release, error) {
	if c.Status.Order == nil { // otherwise the swarm would bootstrap with this release
		return nil, errNotBootstrapped
	}
	r, err := c.o.releaseToPublish(ctx, name)
	if err == nil {
		r, err = c.renumber(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	c.o.w.transfers.begin(c.o.w.net, r)
	if _, err := c.Client.Import(ctx, r.star); err != nil {
		return nil, fmt.Errorf("seed %s: %w", r.Version, err)
	}
	c.o.seeded.Store(r)
	if _, listed := c.Trust.ReleaseByDigest(r.Digest()); !listed {
		b, err := trust.Publish(c.Trust.Bundle(), []*manifest.Release{r.Release}, c.o.signers(), c.o.clock())
		if c.o.isJob() {
			c.o.w.checks.Changes().Sign(envelope.KeyOf(c.o.releaseKey), r.Ref())
		}
		if err == nil {
			_, err = c.Publish(ctx, b)
		}
		if err != nil {
			return nil, fmt.Errorf("publish %s: %w", r.Version, err)
		}
	}
	for v := c.node.View(); v.Order.Trust != v.Trust.Ref(); v = c.node.View() {
		if err := sleep(ctx, tick); err != nil {
			return nil, fmt.Errorf("publish %s: the voters have not accepted the release yet: %w", r.Version, err)
		}
	}
	if err := c.Refresh(ctx); err != nil {
		return nil, err
	}
	if _, listed := c.Trust.ReleaseByDigest(r.Digest()); !listed {
		return nil, fmt.Errorf("publish %s: the voters have accepted other trust metadata", r.Version)
	}
	r.published.Store(true)
	return r, nil
}

var errNotBootstrapped = errors.New("the swarm is not bootstrapped yet")

// renumber builds an unpublished release again, with the counter and the fallbacks that follow from this
// machine's trust metadata. Operators who are apart thus use equal counters. With one laptop, the order
// of the scenario's releases determines the counters.
func (c *command) renumber(ctx context.Context, r *release) (*release, error) {
	w, source := c.o.w, r.source
	if l, listed := c.Trust.Release(r.Component, r.Version); listed {
		return w.release(l.Ref.Digest), nil
	}
	source.Counter, source.Fallbacks = c.NextCounter(r.Component), nil
	for _, l := range c.Trust.Releases() { // sorted by counter
		if l.Component == r.Component {
			source.Fallbacks = append(source.Fallbacks, l.Ref)
		}
	}
	source.Fallbacks = source.Fallbacks[max(0, len(source.Fallbacks)-maxFallbacks):]
	if !w.maySplit() && !w.addsBuilds() || r.published.Load() || source.Counter == r.Counter && slices.Equal(source.Fallbacks, r.source.Fallbacks) {
		return r, nil
	}
	star := filepath.Join(filepath.Dir(r.star), fmt.Sprintf("%d.star", w.rebuilds.Add(1)))
	next := &release{spec: r.spec, source: source, star: star, files: r.files, settings: r.settings}
	return next, w.addRelease(ctx, next)
}

// ship starts a rollout, unless an earlier try has started it.
func (c *command) ship(ctx context.Context, s *scenario.Ship) error {
	a, w := c.step, c.o.w
	if s.Unchanged {
		if a.rebuilt == nil {
			var err error
			if a.rebuilt, err = c.shipUnchanged(ctx, s); a.rebuilt == nil {
				return err
			}
		}
		s = a.rebuilt
	}
	if !a.started {
		if !a.began(c.node.View().Order) {
			if err := c.start(ctx, s); err != nil && !a.began(c.node.View().Order) {
				return err
			}
		}
		a.started = true
		w.started.Add(1)
	}
	r, err := w.releaseNamed(s.Version)
	if err == nil && w.isRehearsed(r) {
		return c.o.openGates(ctx, r)
	}
	return err
}

// start publishes a release, plans its rollout and starts it.
func (c *command) start(ctx context.Context, s *scenario.Ship) error {
	var settings manifest.Ref
	if s.WithConfig != "" {
		r, err := c.publish(ctx, s.WithConfig)
		if err != nil {
			return err
		}
		settings = r.Ref()
	}
	r, err := c.publish(ctx, s.Version)
	if err != nil {
		return err
	}
	c.asked = time.Now()
	q, err := c.planRequest(r, s)
	if err != nil {
		return err
	}
	q.Selection.Settings = settings
	draft, err := c.Plan(ctx, q)
	if err != nil {
		return err
	}
	unlockKey := func() error { return sleepUntil(ctx, c.asked.Add(c.o.starting)) }
	started, err := c.Start(ctx, draft, planning.StartOptions{NoPacks: true, Confirm: unlockKey})
	if err == nil {
		c.awaitRollout(started.ID, r.Ref())
	}
	return err
}

// planRequest converts a step to the request that the flags of the starling command would give.
func (c *command) planRequest(r *release, s *scenario.Ship) (q planning.PlanRequest, err error) {
	w := c.o.w
	exact.As(c.o.number, func() { q.Plan, err = w.plan(r, s) })
	if err != nil {
		return q, err
	}
	if w.isRehearsed(r) { // it stands for a signed plan file, which the planner does not change
		q.Plan.From = c.Swarm().Active(r.Component)
		q.Plan.Choose(rehearsedChoice(q.Plan.Choice, c.Roster, c.Status.Order.Generation))
		q.Signed = q.Plan.Seal().Sign(c.o.key)
		return q, nil
	}
	if level := c.Status.Order.Level; level < feature.RobotSelection && (s.First != nil || s.Replace) {
		// The command emulates the selection by a search that is bounded by real time.
		return q, fmt.Errorf("selecting robots requires feature level %d, but the swarm is at level %d", feature.RobotSelection, level)
	}
	selector := func(pick *scenario.Pick) planning.Selector {
		return planning.Selector{Names: c.Roster.Names(w.membersOf(c.Roster, pick))}
	}
	q.Version, q.Selection = r.Version, planning.Selection{
		Canaries: selector(s.First), Only: selector(s.Only), Together: selector(s.Together),
		Replace:  s.Replace && c.Swarm().OpenRollout(r.Component) != nil, // otherwise the command advises omitting the flag
		Affected: w.affectedBy(r, c.node.View()), OnSilence: silences[s.OnSilence],
	}
	return q, nil
}

// membersOf returns the roster indexes of the robots that p currently selects.
func (w *World) membersOf(roster *member.Roster, p *scenario.Pick) (set member.Set) {
	for _, name := range w.pick(p, w.random("members").number()) {
		if m := roster.ByID(member.ID(name)); m != nil && m.Role == member.Robot && !m.Revoked {
			set = set.With(int(m.Index))
		}
	}
	return set.Trim()
}
