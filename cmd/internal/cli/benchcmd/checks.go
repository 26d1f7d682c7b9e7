package benchcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/bench"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/planning"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// prepare finds or drafts the rollout, and checks the preconditions of the run. It changes nothing
// in the swarm.
func (b *benchRun) prepare(ctx context.Context, name string) error {
	component, version, err := cli.ParseRelease(name, b.flags.Component)
	if err != nil {
		return err
	}
	if err := b.v.CheckBootstrapped(); err != nil {
		return err
	}
	l, err := b.v.FindRelease(component, version)
	if err != nil {
		return err
	}
	if b.release, _, err = b.v.FetchRelease(ctx, l.Ref); err != nil {
		return err
	}
	b.component = component
	history, err := b.v.Client.Rollouts(ctx)
	if err != nil {
		return err
	}
	if passed, err := b.findRollout(ctx, history.Rollouts); err != nil || passed {
		return err
	}
	all, err := b.v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	var above []manifest.Ref
	for _, o := range b.v.Trust.Releases() {
		if o.Component == component && o.Ref.Counter > b.v.Swarm().Active(component).Counter {
			above = append(above, o.Ref)
		}
	}
	if err := cmp.Or(b.findRobots(all.Nodes), b.checkOthersUnaffected(all.Nodes, history.Rollouts, l.Ref, above)); err != nil {
		return err
	}
	if b.v.Status.Halted {
		return problem.New(api.Refused, "to clear the freeze, run: starling freeze --clear", "updates are frozen: %s", b.v.Status.Halt)
	}
	if b.key, err = cli.OperatorKey(b.c); err != nil {
		return err
	}
	if may := b.v.Trust.Roles().Report; !slices.Contains(may.Keys, envelope.KeyOf(b.key)) {
		return problem.New(api.Refused, "have the result signed with an authorized key, then run: starling report submit FILE", "your operator key is not authorized to sign bench test results in this swarm")
	}
	return b.v.AwaitQuorum(ctx)
}

// findRollout looks for an existing rollout of the release and stores it in b.r. If there is none
// to continue, it stores a new draft in b.draft. In both cases it sets b.plan. The result passed is
// true if the rollout is already past its bench test.
func (b *benchRun) findRollout(ctx context.Context, history []node.RolloutView) (passed bool, err error) {
	i := slices.IndexFunc(history, func(r node.RolloutView) bool { return r.Release.Digest == b.release.Digest() })
	last := slices.IndexFunc(history, func(r node.RolloutView) bool { return r.Component == b.component })
	if i >= 0 && i == last && history[i].Plan != "" && (!history[i].Final || bench.RolledBack(&history[i])) {
		b.r, b.heldFor = &history[i], history[i].Reason
		if b.plan, err = b.v.FetchPlan(ctx, b.r); err != nil {
			return false, err
		}
		return b.checkRollout(ctx)
	}
	if err := b.v.CheckCanStart(b.component, false); err != nil {
		return false, err
	}
	if i >= 0 && bench.RolledBack(&history[i]) { // the release is blocked, but has not failed
		b.c.Note("The plan of rollout %d, which an earlier bench test rolled back, is no longer available. Creating a new plan from the flags.", history[i].ID)
		b.flags.AllowBlocked, b.flags.Reason = true, cmp.Or(b.flags.Reason, "a bench run was interrupted")
	}
	return false, b.draftRollout(ctx)
}

// checkRollout returns an error if the rollout does not wait for a bench test, or is held for
// another reason. The result passed is true if the rollout is already past its bench test.
func (b *benchRun) checkRollout(ctx context.Context) (passed bool, err error) {
	r := b.r
	switch stage := r.Stage; {
	case bench.RolledBack(r):
	case r.StatusValue() == order.RollingOff:
		return false, problem.New(api.Refused, operator.NextStep(r), "%s", r.Text)
	case !b.plan.HIL:
		return false, problem.New(api.Refused, fmt.Sprintf("let the rollout continue, or run starling rollback %d and then: starling bench run %s --allow-blocked --reason TEXT", r.ID, b.name()),
			"rollout %d (%s %s) is not waiting for a bench test: it was started without --bench-result", r.ID, r.Component, &r.Release)
	case b.plan.Sim && (stage == order.Sim.String() || stage == order.Verify.String()):
		return false, problem.New(api.Refused, "submit the simulation result, then run this command again; for instructions, run: starling rollout explain", "rollout %d is still waiting for its simulation result", r.ID)
	case stage != order.HIL.String() && stage != order.Verify.String():
		return true, nil
	case r.StatusValue() == order.Held && !bench.IsHeld(r):
		return false, problem.New(api.Refused, fmt.Sprintf("run starling rollout resume %d, then run this command again", r.ID), "%s", r.Text)
	}
	if err := b.flags.LoadFile(b.flags.File); err != nil {
		return false, err
	}
	for name, ofPlan := range planflags.Names() {
		if ofPlan && name != "require-provenance" && b.flags.Cmd.Flags().Changed(name) {
			b.c.Warn("the plan flags are ignored, because rollout %d already has a plan", r.ID)
			break
		}
	}
	if err := b.flags.Demand.Check(b.component, buildverify.Fetch(ctx, b.v, b.release)); err != nil {
		return false, err
	}
	return false, b.checkCanRollBack()
}

func (b *benchRun) checkCanRollBack() error {
	if b.plan.From.IsZero() {
		return problem.New(api.Refused, "skip the bench test; if the rollout is waiting for a result, test the release manually and run: starling report sign "+b.name()+" --stage bench --by BENCH",
			"cannot test the rollback: %s is the first release of %s", b.release.Version, b.component)
	}
	return nil
}

// draftRollout drafts a plan whose rollout updates only the bench robots. The other robots are not
// affected until a user resumes the rollout.
func (b *benchRun) draftRollout(ctx context.Context) (err error) {
	k := b.flags
	if f := k.Cmd.Flags(); !f.Changed("prefetch") { // otherwise prefetching would overwrite the canaries' inactive slots
		if err := f.Set("prefetch", "stage"); err != nil {
			return err
		}
	}
	if err := k.Cmd.Flags().Set("bench-result", "true"); err != nil {
		return err
	}
	if k.AllowBlocked && k.Reason == "" {
		return problem.Usage("--allow-blocked requires --reason")
	}
	k.BenchReason = bench.PlanReason(legacy.BenchMark{Holds: true, Reason: k.Reason})
	if b.draft, err = planning.DraftVersion(ctx, b.c, b.v, b.component+"/"+b.release.Version, k); err != nil {
		return err
	}
	if b.plan = b.draft.Plan; b.plan.Sim {
		return problem.New(api.Refused, "run starling rollout start "+b.name()+" --sim --bench-result, submit the simulation result, then run this command again", "the plan requires a simulation result before the bench test")
	}
	return b.checkCanRollBack()
}

// findRobots sets b.robots to the robots labeled role=hil that the release and the plan apply to.
// It returns an error if any of them cannot switch now.
func (b *benchRun) findRobots(all []node.NodeView) error {
	var labelled []string
	for i := range all {
		n := &all[i]
		if n.RoleValue() != member.Robot || n.Revoked || n.Labels["role"] != "hil" {
			continue
		}
		id := string(n.ID)
		if labelled = append(labelled, id); b.release.For(n.Labels) == nil || len(b.plan.Choice.Only) > 0 && !b.plan.Choice.Only.Has(int(n.Index)) {
			continue
		}
		instead := "; or remove the robot from the bench: starling node label " + id + " role="
		switch runs := drill.ReportOf(all, id, b.component).Running.Ref(); {
		case n.StateValue() != gossip.Alive:
			return problem.New(api.Refused, "bring the robot online"+instead, "bench robot %s is %s", id, n.Presence())
		case n.Labels[member.PinLabel(b.component)] != "":
			return problem.New(api.Refused, "unpin the robot: starling pin "+id+" --clear"+instead, "bench robot %s is pinned", id)
		case n.Held:
			return problem.New(api.Refused, "release the lock on the robot (starling lock shows its holder)"+instead, "the update lock of bench robot %s is locked", id)
		case runs.IsZero():
			return problem.New(api.Refused, "to see the cause, run: starling rollout explain "+id+instead, "bench robot %s has not reported a running release of %s", id, b.component)
		}
		b.robots = append(b.robots, id)
	}
	switch {
	case len(labelled) == 0:
		return problem.New(api.Refused, "to add a bench robot, run: starling node label ROBOT role=hil", "the swarm has no bench robots (label role=hil)")
	case len(b.robots) == 0:
		return problem.New(api.Refused, "to add a matching robot to the bench, run: starling node label ROBOT role=hil",
			"%s has no variant for the bench robots (%s), or the plan excludes them (--only)", b.release.Version, human.JoinFirst(labelled, 8, " "))
	}
	for _, v := range b.release.Variants {
		if !slices.ContainsFunc(all, func(n node.NodeView) bool {
			return slices.Contains(b.robots, string(n.ID)) && b.release.For(n.Labels).Name == v.Name
		}) {
			b.c.Warn("variant %s will not be tested, because no bench robot uses it", v.Name)
		}
	}
	return nil
}

// checkOthersUnaffected rejects a run whose rollback would affect a robot that is not on the bench.
// A rollback blocks the rollout's release. It also blocks every other release that is newer than
// the active release and has no completed rollout.
func (b *benchRun) checkOthersUnaffected(all []node.NodeView, history []node.RolloutView, release manifest.Ref, above []manifest.Ref) error {
	moves := map[manifest.Digest]bool{} // releases that the rollback would block
	unsure := ""                        // a version among them that other robots may run
	for _, l := range append(above, release) {
		i := slices.IndexFunc(history, func(r node.RolloutView) bool { return r.Release.Digest == l.Digest && (b.r == nil || r.ID != b.r.ID) })
		moves[l.Digest] = l == release || i < 0 || history[i].StatusValue() != order.Finished
		if i >= 0 && moves[l.Digest] && history[i].StatusValue() != order.Reverted && history[i].StageValue() != order.HIL {
			unsure = l.Version
		}
	}
	for _, n := range all {
		id := string(n.ID)
		if n.RoleValue() != member.Robot || n.Revoked || n.Labels["role"] == "hil" || b.r != nil && slices.Contains(b.r.Opened, id) {
			continue
		}
		next := "test the release manually, and when its rollout is waiting for the result, run: starling report sign " + b.name() + " --stage bench --by BENCH"
		i := slices.IndexFunc(n.Reports, func(r node.ReportView) bool { return r.Component == b.component })
		if i >= 0 && moves[n.Reports[i].Running.Ref().Digest] {
			return problem.New(api.Refused, next, "the test's rollback would also affect %s, which is not a bench robot but runs %s", id, n.Reports[i].Running)
		}
		if n.AwaitsReport(b.component) && unsure != "" {
			return problem.New(api.Refused, "bring the robot online, or "+next, "the test's rollback could also affect %s, which is not a bench robot, has not reported, and may run %s", id, unsure)
		}
	}
	return nil
}

// restartReason returns why an existing rollout can no longer deliver the release to every bench
// robot. It returns "" if the rollout still can, or already has.
func (b *benchRun) restartReason(ctx context.Context) (why string, err error) {
	if b.r.StatusValue() == order.Held && b.r.Code() != cause.RolloutBenchOver {
		return "its bench test failed, and robots try a release only once per rollout", nil
	}
	err = b.await(ctx, b.installDeadline(), true, func(all []node.NodeView) bool {
		if i := slices.IndexFunc(b.r.Open, func(id string) bool { return !slices.Contains(b.robots, id) }); i >= 0 {
			why = "it is waiting for " + b.r.Open[i] + ", which is no longer a bench robot"
			return true
		}
		if b.r.StageValue() != order.HIL || len(b.r.Open) > 0 && !b.allRun(all, b.release.Ref()) {
			return false
		}
		for _, id := range b.robots {
			rep := drill.ReportOf(all, id, b.component)
			if !slices.Contains(b.r.Opened, id) || rep.Running.Ref() != b.release.Ref() && rep.PhaseValue() != member.Trial && !failedWith(rep, b.release.Ref()) {
				why = id + " missed its batch"
			}
		}
		return true
	})
	return why, err
}
