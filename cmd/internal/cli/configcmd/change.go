package configcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// configChange returns the command behind the web page's changes of settings. It is "config set" or "config
// unset", followed by "config apply", on a draft instead of the source file.
func configChange(c *cli.Env) *cobra.Command {
	k := &planflags.Flags{}
	var scope scopeFlags
	var unset bool
	cmd := &cobra.Command{Use: "change [NAME=VALUE | --unset NAME]", Hidden: true, Args: cobra.MaximumNArgs(1), Annotations: cli.Endless}
	k.Define(cmd)
	k.ForSettings()
	cmd.Flags().StringVar(&scope.only, "for", "", "the robots that the value is for")
	cmd.Flags().StringVar(&scope.component, "for-component", "", "the component that the value is for")
	cmd.Flags().BoolVar(&unset, "unset", false, "remove the variable")
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error {
		if err := checkPlanFlags(k); err != nil {
			return err
		}
		if r := s.v.Swarm().OpenRollout(fleetconfig.Component); r != nil && !k.Replace {
			return problem.New(api.Refused, "try again when it has ended",
				"nothing was changed: rollout %d (%s) has not ended, and a failure of this change would undo that one too", r.ID, fleetconfig.DescribeVersion(r.Release.Version))
		}
		err := s.Detach(ctx)
		switch {
		case err != nil || len(args) == 0:
		case unset:
			err = s.remove(ctx, &scope, args, false)
		default:
			err = s.set(ctx, &scope, args)
		}
		if err != nil {
			return err
		}
		return s.apply(ctx, k, true, false)
	})
}
