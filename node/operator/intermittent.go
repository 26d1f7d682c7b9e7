package operator

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// A Silence selects how a rollout treats a robot that stops reporting during its update.
type Silence uint8

// The choices of Selection.OnSilence.
const (
	SilenceDefault Silence = iota // SilenceHolds if the swarm expects power cuts and supports it
	SilenceFails                  // the robot counts as failed after the silence deadline
	SilenceHolds                  // its stage waits until the robot returns
)

// handlesOffline reports whether the swarm's feature level lets rollouts bypass offline robots.
func (p *Planner) handlesOffline() bool {
	return p.Swarm.Status.Order.Level >= feature.BypassOffline
}

// chooseOnSilence sets the plan's OnSilence from the selection and the swarm.
func (p *Planner) chooseOnSilence(plan *rollout.Plan) error {
	choice := p.Selection.OnSilence
	switch {
	case choice == SilenceHolds && !p.handlesOffline():
		return problem(api.Refused, UpgradeHint, "--on-silence hold requires feature level %d, but the swarm is at level %d",
			feature.OfflinePlanRules, p.Swarm.Status.Order.Level)
	case choice == SilenceHolds, choice == SilenceDefault && p.Swarm.Status.IntermittentPower && p.handlesOffline():
		plan.HoldOnSilence()
	}
	return nil
}

// limitSubstitutes records which robots may take the place of an offline robot. The argument named
// is true if the user has named the canaries, which are then never replaced.
func (p *Planner) limitSubstitutes(component string, c *rollout.Choice, named bool) error {
	if !p.handlesOffline() {
		return nil
	}
	c.Fixed = p.Swarm.Pinned(component).Union(p.Unready).Union(p.uninformative(component)).Trim()
	if !p.Selection.Settings.IsZero() {
		c.Fixed = c.Fixed.Union(p.Swarm.Pinned(fleetconfig.Component)).Trim()
	}
	var err error
	switch canaries := p.Selection.Canaries; {
	case len(canaries.Labels) > 0:
		c.Substitutes, err = p.Swarm.Select("--canary", canaries)
		c.Substitutes = c.Substitutes.Trim()
	case !named && len(c.First) > 0: // the planner has drawn them
		for _, m := range p.Swarm.Roster.Robots() {
			c.Substitutes = c.Substitutes.With(int(m.Index))
		}
	}
	return err
}

// offlineWarnings returns the warnings about robots that are offline, or often switched off.
func (p *Draft) offlineWarnings(v *Operator) (out []string) {
	if v.Status.Order == nil {
		return nil
	}
	level, intermittent := v.Status.Order.Level, v.Status.IntermittentPower
	if len(p.offline) > 0 {
		out = append(out, fmt.Sprintf("offline now: %s; %s", human.JoinFirst(p.offline, 8, " "), p.describeOfflineWait(v.Roster, level)))
	}
	deadline := human.FormatDuration(time.Duration(p.Plan.SilenceDeadlineSeconds) * time.Second)
	switch {
	case intermittent && level < feature.OfflinePlanRules:
		out = append(out, fmt.Sprintf("below feature level %d, keep each robot on until it has completed its trial and the soak time of its stage: an offline canary is not replaced, and a robot that loses power during its trial counts as failed after %s; %s",
			feature.OfflinePlanRules, deadline, UpgradeHint))
	case !intermittent && !p.Plan.HoldsOnSilence() && 2*len(p.offline) > p.Preview.Robots:
		out = append(out, fmt.Sprintf("most robots are offline: soak times count only while a robot is on, and a robot that loses power during its trial counts as failed after %s; if robots are switched off routinely, run: starling swarm power intermittent (or use --on-silence hold with a short --soak, --wave-soak and --final-soak)", deadline))
	}
	return out
}

// describeOfflineWait describes how the rollout treats the offline robots.
func (p *Draft) describeOfflineWait(roster *member.Roster, level uint) string {
	var waits uint32
	for _, name := range p.offline {
		switch m := roster.ByID(member.ID(name)); {
		case m == nil:
		case level < feature.BypassOffline || p.Plan.Choice.Together.Has(int(m.Index)):
			waits = max(waits, p.Plan.SecondsWaitedFor(m.Index))
		case p.Plan.Choice.First.Has(int(m.Index)) && len(p.Plan.Choice.Substitutes) == 0:
			return fmt.Sprintf("the canary stage may wait for %s, because --canary names it", name)
		}
	}
	switch d := human.FormatDuration(time.Duration(waits) * time.Second); {
	case waits == 0:
		return "the online robots update first, and the others when they return"
	case waits < p.Plan.InstallDeadlineSeconds:
		return fmt.Sprintf("a batch waits %s for an offline robot, then continues without it", d)
	default:
		return fmt.Sprintf("a batch waits up to %s for an offline robot (--install-deadline)", d)
	}
}
