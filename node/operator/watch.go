package operator

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Watch follows a rollout until it is over or has one of the statuses in stop, and then until the result
// has reached all robots that can act on it. An id of 0 is the last rollout. show, which may be nil,
// is called at each change and at least once a second; an error from it ends the watch.
func Watch(ctx context.Context, cl *api.Client, id uint64, stop []string, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
	for s, err := range repeated(ctx, cl.Watch) {
		if err != nil {
			return nil, err
		}
		r := LatestRollout(s, id)
		if r == nil && id == 0 {
			_, err := (&Operator{Status: s}).current(0)
			return nil, err
		}
		if r != nil {
			id = r.ID
		} else { // it is over, and only the history has it
			d, err := cl.Rollout(ctx, id)
			if err != nil {
				return nil, err
			}
			r = &d.RolloutView
			r.Final = true
		}
		if show != nil {
			if err := show(s, r); err != nil && ctx.Err() != nil {
				break
			} else if err != nil {
				return nil, err
			}
		}
		if r.Final || slices.Contains(stop, r.Status) {
			return settle(ctx, cl, r, show)
		}
	}
	return nil, ended(ctx, "stopped watching; rollout %d goes on", id)
}

// repeatAfter is how long a watch goes without a look at the robots: a status counts them, and stays the
// same while one goes from step to step.
const repeatAfter = time.Second

// repeated is the statuses of watch, and the last of them again, at its later time, whenever none has come for repeatAfter.
func repeated(ctx context.Context, watch func(context.Context) iter.Seq2[*node.Status, error]) iter.Seq2[*node.Status, error] {
	type news struct {
		status *node.Status
		err    error
	}
	return func(yield func(*node.Status, error) bool) {
		ctx, stop := context.WithCancel(ctx)
		came := make(chan news)
		defer func() {
			stop()
			for range came { // until the watch has ended
			}
		}()
		go func() {
			defer close(came)
			for s, err := range watch(ctx) {
				came <- news{s, err}
			}
		}()
		var last news
		var at time.Time
		var again <-chan time.Time
		for {
			select {
			case n, more := <-came:
				if !more || !yield(n.status, n.err) || n.err != nil {
					return
				}
				last, at = n, time.Now()
			case <-again:
				later := *last.status
				later.Time = later.Time.Add(time.Since(at))
				if ctx.Err() != nil || !yield(&later, nil) {
					return
				}
			}
			again = time.After(repeatAfter)
		}
	}
}

const (
	// settleFor is how long the robots that a decision has not reached yet are waited for while
	// none of them arrives: longer than the turn of a robot that decides.
	settleFor = 20 * time.Minute
	// settleLook is how often they are looked at.
	settleLook = time.Second
)

// settle returns when the end of a rollout has reached all robots that it can reach: not those
// that are off, failed with the release, wait for another component, or are held by people or
// their application. show is called with what changes; it may be nil.
func settle(ctx context.Context, cl *api.Client, r *node.RolloutView, show func(*node.Status, *node.RolloutView) error) (*node.RolloutView, error) {
	if len(r.Missing) == 0 && (r.Missing == nil || r.Status == order.Finished.String()) {
		return r, nil
	}
	arrived := map[string]bool{}
	shown, followed := true, false // by the newest status; by another one of the component
	err := await(ctx, cl, func(n *node.NodeView) bool {
		id := string(n.ID)
		arrived[id] = n.Runs(r.Component, r.Release.Digest) == (r.Status == order.Finished.String())
		if !followed && r.Status != order.Finished.String() && triesAnother(n, r) {
			return true
		}
		return !followed && slices.Contains(r.Missing, id) && !arrived[id] && !(r.Status == order.Finished.String() && staysBehind(n, r)) && !cannotLeave(n, r.Component, r.Release.Digest)
	}, func(s *node.Status) error {
		shown, followed = s.Rollout != nil && s.Rollout.ID == r.ID, isFollowed(s, r)
		if !shown {
			return nil
		}
		if r = s.Rollout; show == nil {
			return nil
		}
		return show(s, r)
	})
	if !shown { // then r is of a moment ago
		r.Missing = slices.DeleteFunc(r.Missing, func(id string) bool { return followed || arrived[id] })
		if len(r.Missing) == 0 && r.Status == order.Finished.String() && !followed {
			r.Text = fmt.Sprintf("rollout %d of %s %s is done", r.ID, r.Component, &r.Release)
		}
	}
	return r, err
}

// isFollowed reports whether a later rollout of the same component has begun.
func isFollowed(s *node.Status, r *node.RolloutView) bool {
	later := func(o *node.RolloutView) bool { return o.Component == r.Component && o.ID > r.ID }
	return s.Rollout == nil || later(s.Rollout) || slices.ContainsFunc(s.Open(), later)
}

// await returns when no robot is on its way any more of those that coming picks, and calls seen
// with each look at the swarm before that.
func await(ctx context.Context, cl *api.Client, coming func(*node.NodeView) bool, seen func(*node.Status) error) error {
	look := time.NewTicker(settleLook)
	defer look.Stop()
	last := 0
	for moved := time.Now(); time.Since(moved) < settleFor; {
		s, err := cl.Status(ctx)
		if err == nil {
			err = seen(s)
		}
		if err != nil {
			return err
		}
		all, err := cl.Nodes(ctx)
		if err != nil {
			return err
		}
		var names []string
		for i := range all.Nodes {
			if n := &all.Nodes[i]; acts(n) && coming(n) {
				names = append(names, string(n.ID))
			}
		}
		if len(names) == 0 {
			return nil
		}
		if len(names) != last {
			last, moved = len(names), time.Now()
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return ended(ctx, "stopped watching; these go on by themselves: %s", strings.Join(names, ", "))
		}
	}
	return nil
}

// acts reports whether a robot does soon, and by itself, what the swarm decides.
func acts(n *node.NodeView) bool {
	return isOnline(n) && !n.Held && !n.Leaving && !n.Halted && !n.TooOld && !n.Revoked
}

// staysBehind reports whether a robot does not follow after the end of a rollout: it has thrown out the
// release, or lacks what that needs, or the whole component; or the rollout was for some robots only,
// and what is active has not changed.
func staysBehind(n *node.NodeView, r *node.RolloutView) bool {
	i := slices.IndexFunc(n.Reports, func(rep node.ReportView) bool { return rep.Component == r.Component })
	if i < 0 {
		return len(n.Reports) > 0
	}
	rep := &n.Reports[i]
	if rep.Release != nil && rep.Release.Digest == r.Release.Digest && (rep.Result == member.Failed.String() || rep.LacksNeed()) {
		return true
	}
	return r.Counts != nil && r.Counts.Apart > 0 && rep.Phase != member.Armed.String() && rep.Phase != member.Trial.String()
}

// triesAnother reports whether a robot that goes back has not decided yet to keep what it goes back to.
func triesAnother(n *node.NodeView, r *node.RolloutView) bool {
	return slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
		return rep.Component == r.Component && rep.Phase == member.Trial.String() && rep.Release != nil && rep.Release.Digest != r.Release.Digest
	})
}

// cannotLeave reports whether a robot runs a release because it failed with the one that is to follow.
func cannotLeave(n *node.NodeView, component string, d manifest.Digest) bool {
	return slices.ContainsFunc(n.Reports, func(rep node.ReportView) bool {
		return rep.Component == component && rep.Result == member.Failed.String() && rep.Running != nil && rep.Running.Digest == d && rep.Release != nil && rep.Release.Digest != d
	})
}
