package daemon

import (
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/checkup"
	"github.com/starling-swarm/starling/node/join"
)

// Checkup is like node.Node.Checkup for a machine whose node is not running or has not joined. It checks
// the clock, the disk and the container engine of a configuration. If invite is not nil, the result has
// a path for each of its addresses.
func Checkup(ctx context.Context, c *config.Config, invite *join.Invite) (*node.Checkup, error) {
	var synchronized func() bool
	if !c.TrustClock {
		synchronized = clockSynchronized(queryClock, slog.New(slog.DiscardHandler))
	}
	machine := checkup.NewMachine(c.Dir, int64(c.Reserve), synchronized)
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		if cc := c.Components[name]; !c.Base && machine.EngineError == "" {
			limited, cancel := context.WithTimeout(ctx, systemdTimeout)
			machine.EngineNeeded = machine.EngineNeeded || cc.Container.Engine != ""
			machine.SetEngine(install.CheckEngine(limited, filepath.Join(placeOf(name, cc.Dir).root, name), cc.Container.Engine))
			cancel()
		}
	}
	out := &node.Checkup{Schema: node.CheckupSchema, Self: node.CheckupMember{Machine: machine}, Paths: []node.CheckupPath{}}
	var err error
	if invite != nil {
		out.Paths, err = checkup.CheckInvite(ctx, invite)
	}
	return out, err
}
