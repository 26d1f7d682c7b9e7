package promotecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// maxListed limits the robots in a table or a sentence.
const maxListed = 12

// evidence is what this laptop knows about a release in its source swarm. Robots report only their present
// state, so nothing but the outcome of its rollout is known about a release that they have left.
type evidence struct {
	swarm   string
	release *manifest.Release
	active  bool
	blocked bool
	rollout *node.RolloutView // the release's latest rollout, or nil
	soaked  bool              // that rollout has completed, after a soak time
	robots  int               // in the swarm
	runs    []run             // failures first
	builder string
}

// A run is a robot's report about the release.
type run struct {
	robot          *node.NodeView
	report         node.ReportView
	passed, failed bool // neither is set during a trial
}

func (s *source) evidence(ctx context.Context) (*evidence, error) {
	ref := s.release.Ref()
	e := &evidence{swarm: s.swarm, release: s.release, active: s.v.Swarm().Active(s.release.Component) == ref, builder: s.build.Builder}
	var err error
	if e.blocked, err = s.v.IsBlocked(ctx, ref.Digest); err != nil {
		return nil, err
	}
	rollouts, err := s.v.Client.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	e.rollout = lists.FirstPointer(rollouts.Rollouts, func(r node.RolloutView) bool { return r.Release.Digest == ref.Digest })
	if e.rollout != nil && e.rollout.StatusValue() == order.Finished {
		detail, err := s.v.Client.Rollout(ctx, e.rollout.ID)
		if err != nil {
			return nil, err
		}
		e.soaked = hasSoaked(detail.Events)
	}
	all, err := s.v.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	e.addRobots(all.Nodes)
	return e, nil
}

// minFinalSoak distinguishes a final soak from the moment that a plan without one spends in that stage.
const minFinalSoak = time.Minute

// hasSoaked reports whether the events of a completed rollout show canaries or a final soak. Its plan may be gone.
func hasSoaked(events []node.Event) bool {
	return slices.ContainsFunc(events, func(e node.Event) bool {
		return e.Stage == order.Canary.String() || e.Stage == order.Soak.String() && events[len(events)-1].Time.Sub(e.Time) >= minFinalSoak
	})
}

func (e *evidence) addRobots(all []node.NodeView) {
	digest := e.release.Digest()
	for i := range all {
		n := &all[i]
		if n.Revoked || n.RoleValue() != member.Robot {
			continue
		}
		e.robots++
		for _, r := range n.Reports {
			running, subject := r.Running.Ref().Digest == digest, r.Release.Ref().Digest == digest
			x := run{robot: n, report: r, failed: subject && r.ResultValue() == member.Failed || running && (r.Program.Failing() || r.Exits > 0)}
			x.passed = running && !x.failed && !(subject && (r.PhaseValue() == member.Trial || r.PhaseValue() == member.Reverting))
			if x.failed {
				e.runs = slices.Insert(e.runs, 0, x)
			} else if running {
				e.runs = append(e.runs, x)
			}
		}
	}
}

// passed returns the number of robots on which the release has passed its trial.
func (e *evidence) passed() int { return lists.Count(e.runs, func(x run) bool { return x.passed }) }

func (e *evidence) print(c *cli.Env) {
	c.Print("Source:    %s %s in swarm %s, built by key %.8s", e.release.Component, e.release.Ref(), e.swarm, e.builder)
	if e.rollout != nil {
		c.Print("           %s", e.rollout.Text)
	}
	if len(e.runs) == 0 {
		c.Print("           No robot reports this release now, so its healthy time is unknown.")
		return
	}
	c.Print("           Installed on %d of %s. Healthy time counts from the last start or failed probe.", e.passed(), human.Count(e.robots, "robot"))
	rows := [][]string{{"  ROBOT", "PLATFORM", "HEALTHY FOR", "STATE"}}
	for _, x := range e.runs[:min(len(e.runs), maxListed)] {
		r, healthy, state := &x.report, "-", "on trial"
		switch {
		case r.Exits > 0 && !r.Program.Failing() && r.Running.Ref() == e.release.Ref():
			healthy, state = human.FormatAge(int64(r.HealthySeconds)), "exited "+human.Count(r.Exits, "time")+" since its trial"
		case x.failed && r.Running.Ref() == e.release.Ref():
			state = human.WithCause(string(r.Program), cmp.Or(r.ProgramCause, r.Why()))
		case x.failed:
			state = human.WithCause("failed", r.Why())
		case x.passed:
			healthy, state = human.FormatAge(int64(r.HealthySeconds)), string(r.Program)
		}
		if r.Stale {
			state += fmt.Sprintf(" (offline; reported %s ago)", human.FormatAge(r.AgeSeconds))
		}
		rows = append(rows, []string{"  " + string(x.robot.ID), x.robot.Labels[member.PlatformLabel], healthy, state})
	}
	if c.Table(rows); len(e.runs) > maxListed {
		c.Print("  and %d more (to list all, run: starling node ls --swarm %s)", len(e.runs)-maxListed, e.swarm)
	}
}

// doubt returns why the release does not count as tested, or "".
func (e *evidence) doubt() string {
	subject := e.release.Component + " " + e.release.Version
	failed := lists.Map(lists.Filter(e.runs, func(x run) bool { return x.failed }), func(x run) string { return string(x.robot.ID) })
	switch superseded := !e.active && e.rollout != nil && e.rollout.StatusValue() == order.Finished; {
	case e.blocked || e.rollout != nil && e.rollout.StatusValue() == order.RollingOff:
		return fmt.Sprintf("%s was rolled back in swarm %s", subject, e.swarm)
	case len(failed) > 0:
		return fmt.Sprintf("%s has failed in swarm %s, on %s", subject, e.swarm, human.JoinFirst(failed, maxListed, ", "))
	case superseded && !e.soaked && e.passed() == 0:
		return fmt.Sprintf("%s is not known to have stayed healthy in swarm %s: no robot runs it now, and this laptop has seen no soak time in its rollout", subject, e.swarm)
	case !superseded && e.passed() == 0:
		return fmt.Sprintf("no robot of swarm %s has reported that %s has passed its trial", e.swarm, subject)
	}
	return ""
}

// checkRobots compares the target's robots with those that run the release. An image cannot be inspected for
// its processor as a build is, so a run on the same platform is the only sign that it fits.
func (e *evidence) checkRobots(c *cli.Env, target []member.Member) error {
	var untried []string
	matched := len(target) == 0
	for _, m := range target {
		v := e.release.For(m.Labels)
		if matched = matched || v != nil; v != nil && !slices.ContainsFunc(e.runs, func(x run) bool {
			ran := e.release.For(x.robot.Labels)
			return x.passed && ran != nil && ran.Manifest == v.Manifest && x.robot.Labels[member.PlatformLabel] == m.Labels[member.PlatformLabel]
		}) {
			untried = append(untried, string(m.ID))
		}
	}
	if !matched {
		return problem.New(api.Refused, "give the robots the labels of a variant (starling node label); to list the variants, run: starling release show "+e.release.Target()+" --swarm "+e.swarm,
			"no variant of %s %s matches a robot of this swarm", e.release.Component, e.release.Version)
	}
	if len(untried) > 0 {
		c.Warn("no robot of swarm %s is known to run the image for these robots on their platform: %s", e.swarm, human.JoinFirst(untried, maxListed, ", "))
	}
	return nil
}
