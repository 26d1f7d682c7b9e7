package container

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// composeInterval is how often the services of a compose file are checked.
	composeInterval = 5 * time.Second
	// createTimeout is how long the compose tool may take to create the next container on slow
	// storage.
	createTimeout = 2 * time.Minute
)

// ComposeWatches returns the probe for the services in a slot, or nil if it has no compose release.
func (r *Runtime) ComposeWatches(s update.Slot) []installtypes.Watch {
	if ComposeFile(r.slotDir(s)) == "" {
		return nil
	}
	e, err := r.composeEngine(context.Background()) // bounded by engineTimeout
	w := &composeWatch{engine: e, project: r.Project(), stopping: r.Stopping, restarts: map[string]int{}, due: time.Now().Add(createTimeout)}
	w.log, w.restarter = r.Log, &restarter{engine: e, appendTo: r.AppendLog, restarted: map[string]*restartedContainer{}}
	if c := r.composeReleaseIn(s); c.resolved() {
		w.services, w.always, w.restarter.limits = c.project.Started(), c.project.AlwaysRestarted(), c.project.RestartLimits()
	} else {
		err = errors.Join(err, readDocument(filepath.Join(r.slotDir(s), manifest.ComposeServices), &w.services))
	}
	if err != nil {
		return probe.Failing(err)
	}
	return []installtypes.Watch{{Name: "services", Prober: w, Every: composeInterval, Timeout: time.Minute}}
}

// A composeWatch checks that every service has a container that is either running and healthy, or
// has exited successfully.
type composeWatch struct {
	engine    *Engine
	restarter *restarter
	log       *slog.Logger
	project   string
	services  []string
	always    []string                   // the services that restart after exit status 0 too
	stopping  func(context.Context) bool // reports a systemctl stop in progress
	due       time.Time                  // after this time, a service without a container has failed
	restarts  map[string]int             // restart count at the last check, by container
	exits     int                        // number of checks that found an exited container
}

// A serviceContainer is the part of the engine's "inspect" output that is used here.
type serviceContainer struct {
	Name         string
	RestartCount int
	HostConfig   struct{ RestartPolicy struct{ Name string } }
	Config       struct{ Labels map[string]string }
	State        struct {
		Status   containerStatus
		Error    string
		ExitCode int
		// podman before version 4 uses the name Healthcheck.
		Health, Healthcheck struct{ Status healthStatus }
	}
}

// A containerStatus is the lifecycle state of a container, as the engines name it.
type containerStatus string

const (
	statusRunning containerStatus = "running"
	statusExited  containerStatus = "exited"
	statusStopped containerStatus = "stopped" // podman only
)

// A healthStatus is the state of a container's health check.
type healthStatus string

const (
	healthStarting  healthStatus = "starting"
	healthUnhealthy healthStatus = "unhealthy"
)

const serviceLabel = "com.docker.compose.service"

func (c *serviceContainer) service() string { return c.Config.Labels[serviceLabel] }

// containersOf returns the IDs of a project's containers.
func (e *Engine) containersOf(ctx context.Context, project string) ([]string, error) {
	out, err := e.query(ctx, "ps", "--all", "--quiet", "--filter", ofProject(project))
	return strings.Fields(out), err
}

func (e *Engine) inspect(ctx context.Context, ids []string) (all []serviceContainer, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	out, err := e.query(ctx, append([]string{"inspect"}, ids...)...)
	if err == nil {
		err = json.Unmarshal([]byte(out), &all)
	}
	return all, err
}

// failed reports whether c has ended with an error, or has ended although it should always run.
func (w *composeWatch) failed(c *serviceContainer) bool {
	policy := c.HostConfig.RestartPolicy.Name // set only by older releases
	always := slices.Contains(w.always, c.service()) || policy == "always" || policy == "unless-stopped"
	return c.State.ExitCode != 0 && c.State.Status != statusRunning || c.State.Status == statusExited && always
}

// Probe checks each container once, and restarts those that have failed.
func (w *composeWatch) Probe(ctx context.Context) error {
	ids, err := w.engine.containersOf(ctx, w.project)
	if err != nil {
		return err
	}
	all, err := w.engine.inspect(ctx, ids)
	if err != nil {
		return err
	}
	if w.stopping(ctx) {
		return outcome.ErrNotYet
	}
	err = w.evaluate(all, time.Now())
	for i := range all {
		if err := w.restarter.copyOutput(ctx, &all[i]); err != nil {
			w.log.Warn("the output of a restarted service is missing from the log", "service", all[i].service(), "err", err)
		}
		if !w.failed(&all[i]) {
			continue
		}
		if again := w.restarter.restart(ctx, &all[i]); again != nil {
			err = fmt.Errorf("%w; cannot restart %s: %v", err, all[i].service(), again)
		}
	}
	return err
}

// evaluate returns an error if a service has exited, is unhealthy or is still starting. An exited
// or unhealthy service takes precedence over a starting service.
func (w *composeWatch) evaluate(all []serviceContainer, now time.Time) error {
	var ended, unhealthy, starting error
	existing := map[string]bool{}
	for i := range all {
		c := &all[i]
		name, health := c.service(), cmp.Or(c.State.Health.Status, c.State.Healthcheck.Status)
		before, known := w.restarts[c.Name]
		w.restarts[c.Name], existing[name] = c.RestartCount, true
		if !known || health == healthStarting && c.State.Status == statusRunning { // other services may be waiting for it
			w.due = now.Add(createTimeout)
		}
		switch status := c.State.Status; {
		case w.failed(c):
			ended = fmt.Errorf("%s exited with status %d", name, c.State.ExitCode)
		case known && c.RestartCount > before:
			ended = fmt.Errorf("%s exited and was restarted", name)
		case status != statusRunning && c.State.Error != "":
			unhealthy = fmt.Errorf("%s failed to start: %s", name, errorReason(c.State.Error))
		case status == statusExited || status == statusStopped:
		case health == healthUnhealthy:
			unhealthy = fmt.Errorf("%s is unhealthy", name)
		case health == healthStarting || status != statusRunning:
			starting = fmt.Errorf("%w: %s is starting", outcome.ErrNotYet, name)
		}
	}
	for _, name := range w.services {
		switch {
		case existing[name]:
		case now.Before(w.due):
			starting = fmt.Errorf("%w: %s has no container", outcome.ErrNotYet, name)
		default:
			unhealthy = fmt.Errorf("%s has no container; see the log", name)
		}
	}
	if ended == nil {
		return cmp.Or(unhealthy, starting)
	}
	// A service that waits for a dependency may exit once or twice. Exits are counted in total,
	// because a service that runs for a while between crashes never fails consecutive checks.
	if w.exits++; w.exits >= installtypes.DefaultFailAfter {
		return outcome.Refuse(ended.Error(), probe.ErrFailNow)
	}
	return ended
}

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
