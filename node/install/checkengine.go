package install

import (
	"context"

	"github.com/starling-swarm/starling/node/install/internal/container"
)

// CheckEngine returns the name of the container engine that the component uses or would use, and an
// error if that engine does not respond. If compose is set, a compose tool must be installed too.
// The name is empty if no engine is installed.
func (d *DirSlot) CheckEngine(ctx context.Context, compose bool) (name string, err error) {
	return d.containers.Check(ctx, compose)
}

// CheckEngine is like DirSlot.CheckEngine for a component whose driver is not open. dir holds the
// component's slots, and engine is DirSlotConfig.Engine.
func CheckEngine(ctx context.Context, dir, engine string) (name string, err error) {
	return (&container.Runtime{Dir: dir, Engine: engine}).Check(ctx, false)
}
