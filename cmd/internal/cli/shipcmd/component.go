package shipcmd

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewComponent returns "starling component".
func NewComponent(c *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "component",
		Short:   "Remove a component that a release has added",
		Long:    "Manage the components that releases have added to the robots. To add one, use\n\"starling ship --component NAME --add\".",
		Example: "  starling component rm gripper",
		RunE:    cli.HelpOrUnknown,
	}
	cmd.AddCommand(newRemove(c))
	return cmd
}

func newRemove(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var opts shipping.Options
	cmd := &cobra.Command{
		Use:   "rm NAME",
		Short: "Stop an added component on all robots, and keep its data",
		Long: `Roll out an empty release of a component that a release has added. Each robot
stops the program, and keeps its STARLING_DATA. The rollout has the usual
canaries and waves, respects update locks, and also reaches robots that are
offline now.

To undo the removal, run "starling rollback --to NAME/VERSION" with the previous
active version, or ship a new release of the component.`,
		Example:     "  starling component rm gripper\n  starling component rm models --now\n  starling component rm gripper --careful --detach",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			k.Component = args[0]
			return removeComponent(cmd.Context(), c, k, opts)
		},
	}
	k.Define(cmd)
	cmd.Flags().Lookup("component").Hidden = true // the argument replaces it
	c.SignerFlag(cmd)
	cmd.Flags().BoolVar(&opts.Detach, "detach", false, "exit when the rollout has started, without showing its progress")
	return cmd
}

func removeComponent(ctx context.Context, c *cli.Env, k *planflags.Flags, opts shipping.Options) error {
	v, err := cli.CatchUp(ctx, c)
	if err != nil {
		return err
	}
	name, active := k.Component, v.Swarm().Active(k.Component)
	rel, err := releasebuild.AddingRelease(ctx, v, name)
	switch {
	case err != nil:
		return err
	case rel == nil:
		return problem.New(api.Refused, "to list the components, run: starling status; to remove one that robot.yaml defines, edit that file", "no release has added a component %s", name)
	case rel.Ref() == active && releasebuild.IsRemoval(active):
		return problem.New(api.Refused, "robots that were offline stop its program when they return; to see them, run: starling status", "component %s is already removed", name)
	}
	if err := checkNoDependents(ctx, v, name); err != nil {
		return err
	}
	dir, err := safefile.TempDir("starling-empty-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "REMOVED"), []byte("An operator has removed this component.\n"), 0o600); err != nil { // no image is empty
		return err
	}
	o := releasebuild.Removal(name, v.NextCounter(name))
	c.Note("Removing %s: robots install the release %s, which stops the program and keeps its data", name, o.Version)
	if !active.IsZero() && !releasebuild.IsRemoval(active) {
		c.Note("To undo the removal later, run: starling rollback --to %s/%s", name, active.Version)
	}
	return shipping.Run(ctx, c, []string{dir}, o, k, opts)
}

// checkNoDependents refuses to remove a component that an active release or an open rollout needs.
func checkNoDependents(ctx context.Context, v *operator.Operator, component string) error {
	for _, other := range v.Status.Components {
		releases := []manifest.Ref{other.Active.Ref()}
		if open := v.Swarm().OpenRollout(other.Name); open != nil {
			releases = append(releases, open.Release.Ref())
		}
		for _, ref := range slices.DeleteFunc(releases, manifest.Ref.IsZero) {
			rel, _, err := v.FetchRelease(ctx, ref)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(rel.Needs, func(n manifest.Need) bool { return n.Component == component }) {
				return problem.New(api.Refused, "first ship a release of "+rel.Component+" without --needs "+component, "cannot remove %s: %s %s depends on it", component, rel.Component, rel.Version)
			}
		}
	}
	return nil
}
