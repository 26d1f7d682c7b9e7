package shipping

import (
	"context"
	"errors"
	"sync"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/logtail"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// withLogs calls ship, and prints the output of the robots' programs from the moment of the start. If
// the robots then run the release, it continues until ctx ends.
func (s *Shipment) withLogs(ctx context.Context, c *cli.Env, v *operator.Operator, ship func() error) error {
	robots, err := selectedRobots(ctx, v, s.Plan.Only)
	if err != nil {
		return err
	}
	following, stop := context.WithCancel(ctx)
	defer stop()
	wait := func() {}
	start := sync.OnceFunc(func() { wait = logtail.FollowPrograms(following, c, v.Client, s.Release.Component, robots) })
	s.starting = start
	err = ship()
	if o, ok := errors.AsType[problem.Outcome](err); err == nil || ok && o.Code == api.Missing {
		start()
		c.Note("Following the program's output; press Ctrl-C to stop")
	} else {
		stop()
	}
	wait()
	return err
}
