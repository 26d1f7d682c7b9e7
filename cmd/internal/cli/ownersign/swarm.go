// Package ownersign adapts a change of the trust metadata to the swarm. It determines the old
// releases that leave the list, and the kind of signature that an external key makes.
package ownersign

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// inspect returns the local node's list of releases. Both results are nil if the node is not running.
func inspect(ctx context.Context, c *cli.Env) (*api.Client, *node.Releases, error) {
	cl, err := c.Client()
	if err != nil {
		return nil, nil, err
	}
	all, err := cl.Releases(ctx)
	if problem.HasCode(err, api.Unreachable) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, fmt.Errorf("list the signed releases: %w", err)
	}
	return cl, all, nil
}
