package keychange

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// Current is the newest trust metadata on this machine: that of the local node or, if the node is
// unreachable, the copy in the swarm directory.
type Current struct {
	Home   swarmdir.Dir
	Bundle *trust.Bundle
	Set    *trust.Set
	Client *api.Client  // nil if the node is unreachable
	Status *node.Status // nil if the node is unreachable
}

// LoadCurrent returns the newest trust metadata.
func LoadCurrent(ctx context.Context, c *cli.Env) (t *Current, err error) {
	t = &Current{}
	if t.Home, err = c.Home(); err != nil {
		return nil, err
	}
	if t.Client, err = c.Client(); err != nil {
		return nil, err
	}
	var data []byte
	if _, err = cli.CatchUp(ctx, c); err == nil {
		data, err = t.Client.Trust(ctx)
	}
	if problem.HasCode(err, api.Unreachable) {
		t.Client = nil
		t.Bundle, err = t.Home.TrustBundle()
	} else if err == nil {
		if t.Bundle, err = trust.DecodeBundle(data); err == nil {
			t.Status, err = t.Client.Status(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	t.Set, err = trust.Open(manifest.Sum(t.Bundle.Roots[0]), t.Bundle, nil, time.Time{})
	return t, err
}
