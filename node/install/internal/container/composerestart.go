package container

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/command"
)

// A restarter restarts the failed containers of a compose project, so that the engine does not have
// to. It also copies the output of restarted containers to the log, because compose tools stop
// following a container once it has exited.
type restarter struct {
	engine   *Engine
	limits   map[string]int // restarts allowed, by service; unlimited if absent
	appendTo func(text string) error

	restarted map[string]*restartedContainer // by name
}

type restartedContainer struct {
	restarts int
	copied   time.Time // the log has its output up to here
}

// restart starts a failed container again, unless its service's restart policy forbids it.
func (r *restarter) restart(ctx context.Context, c *serviceContainer) error {
	state := r.restarted[c.Name]
	if state == nil {
		state = &restartedContainer{copied: time.Now()}
	}
	if limit, limited := r.limits[c.service()]; limited && state.restarts >= limit {
		return nil
	}
	state.restarts++
	r.restarted[c.Name] = state
	_, err := r.engine.query(ctx, "start", strings.TrimPrefix(c.Name, "/"))
	return err
}

// copyOutput appends the new output of container c to the log. It does nothing unless r has
// restarted c.
func (r *restarter) copyOutput(ctx context.Context, c *serviceContainer) error {
	state, now := r.restarted[c.Name], time.Now()
	if state == nil {
		return nil
	}
	out := &command.Tail{Max: command.MaxStdout}
	err := r.engine.stream(ctx, nil, out, out, "logs", "--since", state.copied.Format(time.RFC3339Nano),
		"--until", now.Format(time.RFC3339Nano), strings.TrimPrefix(c.Name, "/"))
	state.copied = now
	var text strings.Builder
	for line := range strings.Lines(string(out.Data)) { // after a failure, this is the engine's reason
		fmt.Fprintf(&text, "%s | %s\n", c.service(), strings.TrimSuffix(line, "\n"))
	}
	return errors.Join(err, r.appendTo(text.String()))
}
