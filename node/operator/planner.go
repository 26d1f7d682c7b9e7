package operator

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A Selection holds the user's choice of robots for a rollout. With the zero value, all robots take
// part and the canaries are drawn at random.
type Selection struct {
	Canaries Selector // the canaries by name, or labels that all canaries must have
	Only     Selector // if set, only these robots take part
	Together Selector // these robots switch simultaneously, after all others
	Replace  bool     // the plan replaces the open rollout of its component
	InUse    bool     // soak time counts only while a robot is working
	// Affected, if not empty, are the only robots that the release changes; see [fleetconfig.Changes].
	// The canaries are drawn among them, and the other robots go last. With Settings, they are the robots
	// that the settings change, and the planner only tries to have a canary among them.
	Affected member.Set
	// OnSilence selects how the rollout treats a robot that stops reporting during its update.
	OnSilence Silence
	// Settings, if set, is a release of the fleet configuration that robots install together with the
	// plan's release; see [rollout.Plan.Settings].
	Settings manifest.Ref
}

// UpgradeHint is the hint, in errors, on how to raise the swarm's feature level.
const UpgradeHint = "update Starling on all members and raise the feature level (the command lists outdated members): starling swarm upgrade"

// CheckLevel returns an error if some members may be too old to read a plan with this selection.
func (s Selection) CheckLevel(status *node.Status) error {
	if status.Order == nil || status.Order.Level >= feature.RobotSelection || s.Only.IsZero() && s.Together.IsZero() && !s.InUse {
		return nil
	}
	return problem(api.Refused, UpgradeHint, "--only, --together and --soak-in-use require feature level %d, but the swarm is at level %d",
		feature.RobotSelection, status.Order.Level)
}

// A Planner assigns robots to the stages of a plan. The swarm must have been bootstrapped. Call
// [Planner.Choose], compute the plan's [rollout.Extract], and then call [Planner.Divide].
type Planner struct {
	Swarm     Swarm
	Nodes     []node.NodeView // the state and reports of each member
	Release   *manifest.Release
	Selection Selection
	// Unready are robots that cannot switch now for reasons that the snapshot does not show, such as
	// a lack of disk space. Like offline and pinned robots, they go last.
	Unready member.Set
	// Groups are sets of robots that each need a canary, such as those with the same system packages.
	Groups []member.Set
	// PlanOf returns the plan of an open rollout. It is needed only to replace one.
	PlanOf func(*node.RolloutView) (*rollout.Plan, error)
	// Random is the source of cohort seeds. If it is nil, crypto/rand is used.
	Random io.Reader
}

// Choose records the selection in the plan, together with the robots that should go last. Below
// feature level [rollout.ChoiceLevel], plans cannot name robots: Choose then only validates the
// selection, and Divide searches for a suitable seed instead.
func (p *Planner) Choose(plan *rollout.Plan) error {
	named := len(p.Selection.Canaries.Names) > 0
	if err := cmp.Or(p.carry(plan), p.chooseOnSilence(plan), p.focus(plan)); err != nil {
		return err
	}
	c, err := p.selected(plan.Component)
	if err != nil || !p.namesRobots() {
		return err
	}
	if p.Selection.Replace {
		if err := p.replace(plan, &c); err != nil {
			return err
		}
	}
	for _, name := range p.Selection.Canaries.Names {
		if m := p.Swarm.Roster.ByID(member.ID(name)); m != nil { // Divide reports unknown names
			c.First = c.First.With(int(m.Index))
		}
	}
	if err := p.checkConflicts(&c); err != nil {
		return err
	}
	c.Last = p.unavailable(plan.Component).Union(p.uninformative(plan.Component)).Minus(c.First).Trim()
	if err := p.limitSubstitutes(plan.Component, &c, named); err != nil {
		return err
	}
	if !c.IsZero() {
		c.Generation = p.Swarm.Status.Order.Generation
		plan.Choose(c)
	}
	return nil
}

// namesRobots reports whether the swarm's feature level lets a plan name robots.
func (p *Planner) namesRobots() bool { return p.Swarm.Status.Order.Level >= feature.RobotSelection }

// selected resolves the Only and Together selectors into a Choice.
func (p *Planner) selected(component string) (c rollout.Choice, err error) {
	s := p.Selection
	if c.Only, err = p.Swarm.Select("--only", s.Only); err != nil {
		return c, err
	}
	if c.Together, err = p.Swarm.Select("--together", s.Together); err != nil {
		return c, err
	}
	if p.Swarm.Status.Order.Level >= feature.SeveralComputers {
		c.Computers = severalComputers(p.Swarm.Roster)
	}
	if partners := c.WholeRobots(c.Together).Minus(c.Together); len(c.Only) == 0 {
		c.Together = c.Together.Union(partners)
	} else {
		c.Together = c.Together.Union(intersect(partners, c.Only))
	}
	c.Together = c.Together.Minus(p.Swarm.Pinned(component)).Trim() // pinned robots would block the group
	c.InUse = s.InUse
	if err := s.CheckLevel(p.Swarm.Status); err != nil || !s.Replace {
		return c, err
	}
	return c, p.Swarm.CheckCanReplace(component, p.Release.Digest())
}

// checkConflicts returns an error if --only excludes a robot named by --canary or --together. It
// also returns an error if --canary and --together name the same robot.
func (p *Planner) checkConflicts(c *rollout.Choice) error {
	for _, named := range []struct {
		flag   string
		robots member.Set
	}{{"--canary", c.First}, {"--together", c.Together}} {
		if excluded := named.robots.Minus(c.Only); len(c.Only) > 0 && excluded.Count() > 0 {
			return problem(api.Usage, "remove these robots from "+named.flag+", or add them to --only",
				"%s includes %s, which --only %s excludes", named.flag, listRobots(p.Swarm.Roster, excluded), p.Selection.Only)
		}
	}
	if both := intersect(c.First, c.Together); both.Count() > 0 {
		return problem(api.Usage, "choose other canaries", "%s cannot update both first (--canary) and last (--together %s)",
			listRobots(p.Swarm.Roster, both), p.Selection.Together)
	}
	return nil
}

// unavailable returns the members that cannot switch now. As canaries they would delay the rollout.
func (p *Planner) unavailable(component string) (set member.Set) {
	for i := range p.Nodes {
		n := &p.Nodes[i]
		offline := !n.Online()
		keepsSettings := !p.Selection.Settings.IsZero() && n.Labels[member.PinLabel(fleetconfig.Component)] != ""
		if offline || keepsSettings || n.Labels[member.PinLabel(component)] != "" {
			set = set.With(int(n.Index))
		}
	}
	return set.Union(p.Unready.Trim())
}

// CheckNotRollingOut returns an error if the component's open rollout is for this release.
func (s Swarm) CheckNotRollingOut(component string, release manifest.Digest) error {
	if r := s.OpenRollout(component); r != nil && r.Release.Digest == release {
		return problem(api.Refused, fmt.Sprintf("starling rollout watch %d", r.ID), "rollout %d is already rolling out %s %s", r.ID, component, &r.Release)
	}
	return nil
}

// CheckCanReplace returns an error if a plan for this release cannot replace the component's open
// rollout. The voters let a release replace its own rollout only before the first batch.
func (s Swarm) CheckCanReplace(component string, release manifest.Digest) error {
	r := s.OpenRollout(component)
	switch {
	case r == nil || r.Release.Digest != release:
		return nil
	case s.Status.Order.Level < feature.Replacement: // the rollback that precedes the start would block the release
		return s.CheckNotRollingOut(component, release)
	case r.Batch == 0:
		return nil
	}
	return problem(api.Refused, "to change the plan, ship the same files with a new --version and --replace; robots that have the files download nothing",
		"rollout %d is already rolling out %s %s, and its plan cannot change after the first batch has started", r.ID, component, &r.Release)
}

// Rebase sets plan.From for a plan that replaces an open rollout. Normally the plan starts from the
// active release. If the open rollout has updated all robots and is in its final soak time, the
// plan starts from that rollout's release. Choose already sets plan.From; call Rebase if the open
// rollout may have advanced since then.
func (p *Planner) Rebase(plan *rollout.Plan) error {
	open := p.Swarm.OpenRollout(plan.Component)
	if open == nil {
		return nil
	}
	plan.From = p.Swarm.Active(plan.Component)
	if open.StageValue() != order.Soak || open.StatusValue() != order.Running {
		return p.carry(plan)
	}
	replaced, err := p.PlanOf(open)
	if err != nil {
		return fmt.Errorf("replace rollout %d: %w", open.ID, err)
	}
	if len(replaced.Choice.Only) == 0 { // a partial rollout never changes the active release
		plan.From = open.Release.Ref()
	}
	return p.carry(plan)
}

// replace changes the plan so that its start ends the open rollout of the same component. If the
// user has not chosen canaries, replace selects robots that already run the open rollout's release
// as canaries.
func (p *Planner) replace(plan *rollout.Plan, c *rollout.Choice) error {
	open := p.Swarm.OpenRollout(plan.Component)
	if open == nil {
		return problem(api.Refused, "run the command again without --replace", "nothing to replace: no rollout of %s is in progress", plan.Component)
	}
	if err := p.Rebase(plan); err != nil {
		return err
	}
	c.Replaces = open.ID
	if !p.Selection.Canaries.IsZero() || plan.CanaryPermille == 0 && plan.CanaryMin == 0 {
		return nil
	}
	takesPart := func(n *node.NodeView) bool {
		return n.RoleValue() == member.Robot && !n.Revoked && p.Release.For(n.Labels) != nil && (len(c.Only) == 0 || c.Only.Has(int(n.Index)))
	}
	canaries := max(int(plan.CanaryMin), len(open.Opened)*int(plan.CanaryPermille)/1000, 1)
	onlyVoters := !slices.ContainsFunc(p.Nodes, func(n node.NodeView) bool { return takesPart(&n) && !n.Voter })
	if onlyVoters { // voters switch one at a time
		canaries = 1
	}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		eligible := takesPart(n) && n.StateValue() == gossip.Alive && n.Voter == onlyVoters && !c.Together.Has(int(n.Index))
		if eligible && c.First.Count() < canaries && n.Runs(open.Component, open.Release.Digest) {
			c.First = c.First.With(int(n.Index))
		}
	}
	return nil
}
