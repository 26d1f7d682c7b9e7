package nodecmd

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// requestPackages returns the system packages of a robot's releases, or nil if the robot cannot report them.
func requestPackages(ctx context.Context, c *cli.Env, cl *api.Client, w *node.NodeView) []node.ReleasePackages {
	if w.RoleValue() != member.Robot || w.Revoked || !w.Online() {
		return nil
	}
	all, err := cl.Packages(ctx, w.ID)
	if err != nil {
		c.Warn("system packages are not available: %v", err)
		return nil
	}
	return all.Releases
}

func printPackages(c *cli.Env, r *node.ReleasePackages) {
	c.Print("\nSystem packages for %s %s:", r.Component, r.Version)
	rows := [][]string{{"PACKAGE", "INSTALLED", "TESTED", "STATE"}}
	for _, p := range r.Packages {
		state := string(p.State)
		if p.Needs != "" {
			state += ": needs " + p.Needs
		}
		rows = append(rows, []string{p.Name, cli.OrDash(p.Installed), cli.OrDash(p.Tested), state})
	}
	c.Table(rows)
	if !r.Dpkg {
		c.Print("this robot has %s", syspkg.NoDpkg)
	}
	if command := r.Command(); command != "" {
		c.Print("run on the robot: %s", command)
	}
}
