package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// A view is what an operator must know of the swarm to sign anything, verified
// against the swarm's root of trust.
type view struct {
	client    *api.Client
	status    *node.Status
	trust     *trust.Set
	roster    *member.Roster
	rosterRef order.RosterRef
	// startedBy is who has signed the plans of open rollouts, where several could have.
	startedBy map[uint64]string
}

// look asks the agent and verifies what it says.
func (c *cli) look(ctx context.Context) (*view, error) {
	cl, err := c.client()
	if err != nil {
		return nil, err
	}
	v := &view{client: cl}
	if err := v.load(ctx); err != nil {
		cl.Close()
		return nil, err
	}
	return v, nil
}

func (v *view) load(ctx context.Context) error {
	var err error
	if v.status, err = v.client.Status(ctx); err != nil {
		return err
	}
	if !v.status.Joined {
		return problem(api.Unreachable, "starling status", "the agent does not take part in a swarm yet: %s", v.status.Text)
	}
	if v.trust, err = v.readTrust(ctx); err != nil {
		return err
	}
	data, err := v.client.Roster(ctx)
	if err != nil {
		return err
	}
	r, e, err := member.OpenRoster(data, v.status.Swarm, v.trust.Roles().Roster)
	if err != nil {
		return err
	}
	v.roster, v.rosterRef = r, order.RosterRef{Epoch: r.Epoch, Digest: e.Digest()}
	v.readStarters(ctx)
	return nil
}

// readStarters fills in startedBy. A plan that is not to be had at once only leaves a name out.
func (v *view) readStarters(ctx context.Context) {
	v.startedBy = map[uint64]string{}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, r := range v.status.Open() {
		if len(v.trust.Operator().Keys) == 1 {
			return
		}
		if data, err := v.client.Document(ctx, join.PlanDocument, r.Plan); err == nil {
			if _, e, err := rollout.OpenPlan(data, v.status.Swarm, v.trust.Roles().Plan); err == nil {
				v.startedBy[r.ID] = v.trust.Holder(e.Signatures[0].Key)
			}
		}
	}
}

// whoWasFirst says who has started a rollout, to stand before a sentence about it.
func (v *view) whoWasFirst(id uint64) string {
	if v.startedBy[id] == "" {
		return ""
	}
	return v.startedBy[id] + " was first: "
}

func (v *view) readTrust(ctx context.Context) (*trust.Set, error) {
	data, err := v.client.Trust(ctx)
	if err != nil {
		return nil, err
	}
	b, err := trust.DecodeBundle(data)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.status.TrustRoot, b, nil, time.Time{})
}

func (v *view) close() { v.client.Close() }

// started is an error if nothing can be decided yet.
func (v *view) started() error {
	if v.status.Order == nil {
		return problem(api.NoQuorum, "starling invite; for a swarm of fewer than four robots: starling begin", "the swarm has not started: %s", v.status.Quorum.Text)
	}
	return nil
}

// swarm returns the part of the view that planning needs.
func (v *view) swarm() operator.Swarm { return operator.Swarm{Status: v.status, Roster: v.roster} }

// active returns the active release of a component, or the zero value.
func (v *view) active(component string) manifest.Ref { return v.swarm().Active(component) }

// splitRelease reads "1.5.0" or "app/1.5.0".
func splitRelease(name, component string) (string, string) {
	if comp, version, ok := strings.Cut(name, "/"); ok {
		return comp, version
	}
	return component, name
}

// releaseArg is splitRelease of what a person wrote, who may have written nonsense.
func releaseArg(name, component string) (comp, version string, err error) {
	comp, version = splitRelease(name, component)
	if comp == "" || version == "" || strings.Contains(version, "/") || comp == "." || comp == ".." || version == "." || version == ".." {
		return "", "", problem(api.Usage, "starling release ls", "%q names no release: want VERSION, or COMPONENT/VERSION", name)
	}
	return comp, version, nil
}

// find returns a listed release by component and version.
func (v *view) find(component, version string) (trust.Listed, error) {
	l, ok := v.trust.Release(component, version)
	if ok {
		return l, nil
	}
	var known []string
	for _, k := range v.trust.Releases() {
		if k.Component == component {
			known = append(known, k.Ref.Version)
		}
	}
	has := "it has none of " + component
	if len(known) > 0 {
		has = "it has " + strings.Join(known, ", ")
	}
	return l, problem(api.Usage, "starling release ls; to add it: starling release sign FILE.star", "no release %s %s is signed in swarm %s: %s", component, version, v.status.Swarm, has)
}

// document returns the encoded release that ref names, verified.
func (v *view) document(ctx context.Context, r manifest.Ref) (*manifest.Release, []byte, error) {
	data, err := v.client.Document(ctx, join.ReleaseDocument, r.Digest.String())
	if err != nil {
		var p *api.Problem
		if errors.As(err, &p) && p.Code == api.Usage {
			err = problem(api.Usage, "starling release import FILE.star", "release %s is signed, but the agent does not have it: %s", r.Version, p.Reason)
		}
		return nil, nil, err
	}
	rel, err := v.trust.VerifyRelease(data)
	return rel, data, err
}

// previous is the version before the active one, or a word for it.
func (v *view) previous() string {
	for _, s := range v.status.Components {
		if s.Previous != nil {
			return s.Previous.Version
		}
	}
	return "VERSION"
}

// latest is the rollout with this number, if it goes on or was the last to end; 0 is the one that started last.
func latest(s *node.Status, id uint64) *node.RolloutView {
	all := s.Open()
	if s.Rollout != nil && s.Rollout.Final {
		all = append(all, s.Rollout)
	}
	i := slices.IndexFunc(all, func(r *node.RolloutView) bool { return r.ID == id })
	if id == 0 && len(all) > 0 {
		i = 0
	}
	if i < 0 {
		return nil
	}
	return all[i]
}

// current is the rollout that a command is about: the one with this number, or with 0 the only one that
// goes on, or else the last.
func (v *view) current(id uint64) (*node.RolloutView, error) {
	r, o := v.status.Rollout, v.status.Order
	if r == nil && o != nil && o.Generation > 1 {
		return nil, problem(api.Usage, "starling rollout start RELEASE; to go back from what is active: starling rollback --to "+v.previous(), "no rollout was started since the swarm started anew (start %d)", o.Generation)
	}
	if r == nil {
		return nil, problem(api.Usage, "starling rollout start RELEASE", "no rollout was ever started in swarm %s", v.status.Swarm)
	}
	if open := v.status.Open(); id == 0 && len(open) > 1 {
		var list []string
		for _, o := range open {
			list = append(list, fmt.Sprintf("%d of %s %s", o.ID, o.Component, &o.Release))
		}
		return nil, problem(api.Usage, fmt.Sprintf("name one by its number, such as %d", open[0].ID), "%d rollouts are open: %s", len(open), strings.Join(list, ", "))
	}
	if found := latest(v.status, id); found != nil {
		return found, nil
	}
	return nil, problem(api.Usage, "starling rollout ls", "rollout %d is not the last one, which is %d (%s)", id, r.ID, r.Status)
}

// about is current for a command that the swarm judges. It finds rollouts too that orders have not shown
// since the agent was started, for another component's is open: only the agent's history has them.
func (v *view) about(ctx context.Context, id uint64) (*node.RolloutView, error) {
	r, err := v.current(id)
	if err == nil || id == 0 {
		return r, err
	}
	d, unknown := v.client.Rollout(ctx, id)
	if unknown != nil || d.Final {
		return nil, err
	}
	for _, s := range v.status.Components {
		if s.Name == d.Component {
			d.From = s.Active
		}
	}
	return &d.RolloutView, nil
}
