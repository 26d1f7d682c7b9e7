package netsim

import (
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// repair runs the commands that the status requests after the loss of a member. It uses only what the
// operator's node shows.
func (c *command) repair(ctx context.Context) error {
	for _, step := range []func(context.Context) error{c.merge, c.replaceRevokedVoters, c.repeatRollback, c.importLostImages} {
		if err := step(ctx); err != nil {
			return err
		}
		if err := c.Refresh(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replaceRevokedVoters chooses new voters if a revocation has ended the quorum.
func (c *command) replaceRevokedVoters(ctx context.Context) error {
	revoked := func(v node.Voter) bool { return c.Roster.ByID(v.ID) == nil }
	if q := c.Status.Quorum; q.OK || !slices.ContainsFunc(q.Voters, revoked) {
		return nil
	}
	return c.setVoters(ctx, &scenario.SetVoters{})
}

// repeatRollback rolls back the active release if robots report that its rollback was discarded.
func (c *command) repeatRollback(ctx context.Context) error {
	for _, d := range c.Status.Discarded {
		if d.Kind != "rollback" || d.Release == nil {
			continue
		}
		for _, x := range c.Status.Components {
			if x.Active.Ref() == d.Release.Ref() && x.Previous != nil {
				to := scenario.Ref(x.Name + "/" + x.Previous.Version)
				return c.intervene(ctx, &scenario.Step{Rollback: &scenario.Rollback{To: to, Reason: "repeated"}})
			}
		}
	}
	return nil
}

// importLostImages imports the releases that robots cannot download from any member.
func (c *command) importLostImages(ctx context.Context) error {
	nodes, err := c.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range nodes.Nodes {
		for _, report := range n.Reports {
			r := c.o.w.release(report.Release.Ref().Digest)
			if r == nil || report.Cause().Code != cause.PiecesUnavailable {
				continue
			}
			if _, err := c.Client.Import(ctx, r.star); err != nil {
				return fmt.Errorf("import %s again: %w", r.Version, err)
			}
		}
	}
	return nil
}
