package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// failing is a release that no driver keeps: its program ends, and its probe says no.
var failing = map[string]string{
	"run":                     "#!/bin/sh\necho 'this is a drill'\nexit 3\n",
	operator.SettingsFiles[0]: "probes: [{name: drill, exec: [./run], fail_after: 1}]\n",
}

// reportOf is what a robot says of a component; zero if it is off, or has said nothing.
func reportOf(all []node.NodeView, robot, component string) (out node.ReportView) {
	for _, n := range all {
		for _, rep := range n.Reports {
			if string(n.ID) == robot && n.State == "alive" && rep.Component == component {
				out = rep
			}
		}
	}
	return out
}

func (r *drillRun) revert(ctx context.Context) error {
	all, err := r.v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	before := reportOf(all.Nodes, r.arg, r.component).Running
	switch {
	case r.component == manifest.AgentComponent:
		return usageError("this drill is for the robot's own software, not for component agent")
	case r.v.Roster.ByID(member.ID(r.arg)) == nil:
		return problem(api.Refused, "starling node ls", "there is no robot %s", r.arg)
	case before == nil:
		return problem(api.Refused, "starling node show "+r.arg, "%s is off, or has not said that it runs a release of %s", r.arg, r.component)
	case r.v.Status.Halted:
		return problem(api.Refused, "when that is over: starling freeze --clear", "updates are frozen: %s", r.v.Status.Halt)
	}
	if err := r.c.confirm(fmt.Sprintf("Is %s parked? Its %s is stopped, and the release before %s is overwritten there.", r.arg, r.component, before)); err != nil {
		return err
	}
	started, err := r.shipFailing(ctx)
	if err != nil {
		return err
	}
	began, now, rep := time.Now(), started, node.ReportView{}
	back := func() bool {
		return rep.Phase == "reverted" && rep.Release.Ref().Digest == started.Release.Digest && rep.Running.Ref().Digest == before.Digest
	}
	_, err = r.until(ctx, began.Add(r.limit), func(s *node.Status, all []node.NodeView) bool {
		now, rep = cmp.Or(operator.LatestRollout(s, started.ID), now), reportOf(all, r.arg, r.component)
		return now.Final && back()
	})
	if err == nil {
		r.saw(back(), "%s has tried %s and is back on %s after %s; it says: %s, %s", r.arg, &started.Release, before, since(began), rep.Phase, orDash(rep.Reason))
		r.saw(now.Status == "reverted", "the swarm has taken it back: %s", now.Text)
	}
	if !now.Final { // the robot must not meet it when it is at work again
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
		defer cancel()
		if left := r.v.Submit(ctx, rollout.Intent{Verb: rollout.VerbRollback, Rollout: started.ID, Reason: "the drill is over"}); left != nil {
			plain.Fprintf(r.c.err, "the drill's rollout may still be open (%s): keep %s parked, and type: starling rollback %d\n", problemOf(left).Reason, r.arg, started.ID)
		}
	}
	return err
}

// shipFailing starts the rollout. Its plan ends soon, whatever becomes of this laptop.
func (r *drillRun) shipFailing(ctx context.Context) (*node.RolloutView, error) {
	dir, err := scratch("starling-drill-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	image := filepath.Join(dir, "image")
	for name, text := range failing {
		if err := errors.Join(os.MkdirAll(image, 0o755), os.WriteFile(filepath.Join(image, name), []byte(text), 0o755)); err != nil {
			return nil, err
		}
	}
	out := &node.RolloutView{}
	return out, r.inner(ctx, (*cli).shipCommand, out, image, "--version", "drill-"+r.record.Time.Format(drillStamp), "--component", r.component,
		"--only", r.arg, "--bench", "--expires", max(r.limit, 10*time.Minute).Round(time.Second).String(), "--reason", "a drill", "--detach", "--out", filepath.Join(dir, "drill.star"))
}
