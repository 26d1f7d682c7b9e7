package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// warnUnmerged warns while the members do not agree on the trust metadata or the roster.
func warnUnmerged(c *localCheck) {
	v := c.View
	unsigned := false
	if len(v.Split.Trusts) > 0 {
		var change trust.Change
		change, unsigned = v.Trust.Merge(v.Split.Trusts, c.machine.TrustPreference)
		c.warn(unsigned, "merge_unsigned", "an owner must run: starling key merge",
			"the trust metadata was changed in two places, and the current version lacks %s", describeMerge(change))
	}
	next := "an operator's node merges them automatically; run on an operator's laptop: starling agent"
	switch {
	case v.Split.Ordered != nil && !c.status.Quorum.OK:
		next = "the merge needs a quorum; switch on the voters; " + wording.ChooseVotersHint
	case c.OperatorNode:
		next = "keep this node running; if the warning stays, read: starling logs --daemon"
	}
	c.warn(v.Split.Ordered != nil && !unsigned, "merge_pending", next, "the voters have outdated trust metadata, because operators have made changes while they were apart; no rollout can start")
	c.warn(len(v.Split.Rosters) > 0, "merge_pending", next, "the member list was changed in two places; all revocations apply, but new members and labels are waiting for a merge")
	names := lists.Map(c.machine.Holdouts, func(i member.Index) member.ID { return member.ID(v.NameOf(i)) })
	c.warn(len(names) > 0 && !unsigned, "trust_rejected", "install the current Starling package there by hand; if it is current, check the disk, or join the robot again",
		"these members do not accept the swarm's trust metadata, so they receive no new release: %s", wording.JoinIDs(names))
}

func describeMerge(c trust.Change) string {
	var facts []string
	for _, l := range c.Withdraw {
		facts = append(facts, fmt.Sprintf("the withdrawal of %s %s", l.Component, l.Ref.Version))
	}
	for _, l := range c.Releases {
		facts = append(facts, l.Component+" "+l.Ref.Version)
	}
	return cmp.Or(human.JoinFirst(facts, wording.MaxNamed, ", "), "a change of keys")
}

// DescribeDiscarded states which decision was discarded, and why.
func DescribeDiscarded(d verified.Discarded) string {
	release := model.ReleaseByRef(d.Component, d.Release)
	switch d.Kind {
	case verified.RevocationDecision:
		return fmt.Sprintf("the revocation of %s was discarded, because its operator key was removed", wording.JoinIDs(d.Members))
	case verified.VotersDecision:
		return fmt.Sprintf("the choice of %s as voters was discarded, because another operator has also chosen voters", wording.JoinIDs(d.Members))
	case verified.RosterDecision:
		return "two operators have made conflicting changes to the member list; discarded: " + human.Printable(d.Detail)
	case verified.OutdatedRollback:
		if d.Active == d.Release.Counter {
			return fmt.Sprintf("the rollback of %s %s was discarded, because another operator has shipped a newer release and rolled back to %[2]s", d.Component, release)
		}
		return fmt.Sprintf("the rollback of %s %s was discarded, because a newer release was already active", d.Component, release)
	}
	return fmt.Sprintf("the %s of %s %s was discarded, because an operator who did not know of it has changed the voters or the keys", d.Kind, d.Component, release)
}

// discarded returns the discarded decisions that are recent, or that still affect a robot.
func (sn *Snapshot) discarded(v *verified.View) (all []model.DiscardedDecision) {
	for _, d := range v.Split.Discarded {
		out := model.DiscardedDecision{Kind: string(d.Kind), Release: model.ReleaseByRef(d.Component, d.Release), Robots: []member.ID{}, Text: DescribeDiscarded(d)}
		if l, ok := v.Trust.Release(d.Component, d.Release.Version); ok && l.Ref != d.Release {
			out.Text += fmt.Sprintf("; that was build %s, and version %s now means build %s", d.Release.Digest.Short(), l.Ref.Version, l.Ref.Digest.Short())
		}
		running := sn.robotsOn(v, d)
		for _, id := range slices.Concat(d.Members, running) {
			if m := v.Roster.ByID(id); m != nil && m.Role == member.Robot && d.Kind != verified.VotersDecision && !slices.Contains(out.Robots, id) {
				out.Robots = append(out.Robots, id)
			}
		}
		slices.Sort(out.Robots)
		out.Next = repeatHint(v, d, len(running) > 0)
		if lasting := d.Kind == verified.RollbackDecision || d.Kind == verified.RolloutDecision && len(running) > 0; lasting || d.IsRecent(v.Now()) && sn.OperatorNode {
			all = append(all, out)
		}
	}
	return all
}

// robotsOn returns the robots that run the release of d.
func (sn *Snapshot) robotsOn(v *verified.View, d verified.Discarded) (names []member.ID) {
	for _, r := range sn.Health.All() {
		if m := v.Roster.At(r.Robot); m != nil && r.Component == d.Component && r.Running == d.Release.Digest {
			names = append(names, m.ID)
		}
	}
	return names
}

// repeatHint names the command that repeats a discarded decision.
func repeatHint(v *verified.View, d verified.Discarded, inUse bool) string {
	const expiry = "; otherwise this notice ends within 24 hours"
	c := cmp.Or(v.Order.Component(d.Component), &order.Component{})
	switch d.Kind {
	case verified.RevocationDecision:
		return "if the revocation was intended, run: starling node revoke NAME" + expiry
	case verified.VotersDecision:
		return "to choose again, run: starling voters set laptop" + expiry
	case verified.RosterDecision:
		return "check the result with starling node ls, and repeat the change if necessary; this notice ends within 24 hours"
	case verified.PauseDecision:
		return "to pause it again, run: starling rollout pause" + expiry
	case verified.OutdatedRollback:
		if c.Active == d.Release {
			return fmt.Sprintf("to repeat it, choose an earlier version from starling release ls, and run: starling rollback --to %s/VERSION", c.Name) + expiry
		}
		return fmt.Sprintf("to roll back %s, run: starling rollback", c.Active.Version) + expiry
	case verified.RollbackDecision:
		next := "starling rollback"
		if c.Active == d.Release && !c.Previous.IsZero() {
			next += " --to " + c.Name + "/" + c.Previous.Version
		} else if r := v.Order.Rollout; r != nil && r.Release != d.Release && d.Release.Counter > c.Active.Counter && !c.Active.IsZero() {
			next += " --to " + c.Name + "/" + c.Active.Version // it is the release of an earlier partial rollout
		}
		return "to roll back all robots, run: " + next + "; or " + wording.FixHint(d.Component)
	}
	next := "to repeat it, ship its files with a new version: starling ship PATH --version V"
	if _, listed := v.Trust.ReleaseByDigest(d.Release.Digest); listed {
		next = "to repeat it, run: starling rollout start " + d.Component + "/" + d.Release.Version
	} else if d.Component == fleetconfig.Component {
		next = "to repeat it, run: starling config apply"
	}
	if !inUse {
		return next + expiry
	} else if r := v.Order.Rollout; r != nil && r.Component == c.Name && !r.Status.Final() { // a rollback would apply to that rollout
		next += fmt.Sprintf("; otherwise wait for rollout %d (%s)", r.ID, r.Release.Version)
	} else if d.Release.Counter > c.Active.Counter && !c.Active.IsZero() {
		next += "; to undo it, run: starling rollback --to " + c.Name + "/" + c.Active.Version
	}
	return next
}

func warnDiscarded(c *localCheck) {
	for _, d := range c.status.Discarded {
		if len(d.Robots) > 0 && d.Kind != string(verified.RevocationDecision) {
			d.Text += "; affected robots: " + wording.JoinIDs(d.Robots)
		}
		c.warn(true, "decisions_discarded", d.Next, "%s", d.Text)
	}
}
