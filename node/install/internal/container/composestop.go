package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/update"
)

// stopOrder returns the groups of services in the order in which they stop. Each group has at least
// the given grace period. The first group names no services: it stands for the containers that
// belong to no other group.
func (c *Compose) stopOrder(grace time.Duration) []composefile.StopGroup {
	if !c.resolved() { // a service may inherit its stop_grace_period
		var seconds uint16
		if err := readDocument(filepath.Join(c.dir, manifest.ComposeGrace), &seconds); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.log.Warn("cannot read the compose file's stop_grace_period", "err", err)
		}
		grace = max(grace, time.Duration(seconds)*time.Second)
	}
	groups := make([]composefile.StopGroup, 1)
	if c.project != nil {
		groups = append(groups, c.project.StopOrder()...)
	}
	for i := range groups {
		groups[i].Grace = max(groups[i].Grace, grace)
	}
	return groups
}

// StopTimeout returns the longest time that stopping all services can take.
func (c *Compose) StopTimeout(grace time.Duration) time.Duration {
	return lists.Sum(c.stopOrder(grace), func(group composefile.StopGroup) time.Duration { return group.Grace })
}

// hasStopHooks reports whether services have pre_stop hooks, which only the tool can run.
func (c *Compose) hasStopHooks() bool { return c.resolved() && c.project.Uses("pre_stop") }

func (c *Compose) stopCommand() []string {
	return append(c.command(filepath.Join(c.rendered, composefile.Rendered)), "stop")
}

// StopScript returns shell commands that stop the services in order. systemd runs them for
// "systemctl stop" and at shutdown, before it signals all of the tool's processes at once.
func (c *Compose) StopScript(grace time.Duration) string {
	var script strings.Builder
	if c.hasStopHooks() {
		for _, word := range c.stopCommand() {
			script.WriteString(human.ShellQuote(word) + " ")
		}
		return script.String() + "\n"
	}
	engine := human.ShellQuote(c.tool.engine.path)
	running := engine + " ps --quiet --filter " + human.ShellQuote(ofProject(c.name))
	fmt.Fprintf(&script, "[ -n \"$(%s)\" ] || exit 0\n", running)
	for _, group := range c.stopOrder(grace)[1:] {
		for _, name := range group.Services {
			fmt.Fprintf(&script, "%s --filter %s | xargs -r %s stop -t %.0f >/dev/null &\n",
				running, human.ShellQuote("label="+serviceLabel+"="+name), engine, math.Ceil(group.Grace.Seconds()))
		}
		script.WriteString("wait\n")
	}
	return script.String()
}

// podmanScopes is the drop-in directory for the scopes in which podman runs containers.
const podmanScopes = "/run/systemd/system/libpod-.scope.d"

// ShutdownProperties returns the systemd properties that let the named unit run its StopScript at
// shutdown, before systemd stops the engine or its containers. podman runs containers in scope
// units whose names are not known in advance. With podman, the unit therefore installs a drop-in
// for all those scopes, and removes the drop-in when it stops. The drop-in makes the scopes stop
// after the unit.
func (c *Compose) ShutdownProperties(unit string) []string {
	if !c.tool.Podman {
		return []string{"After=docker.service"}
	}
	dropIn := podmanScopes + "/" + unit + ".conf"
	return []string{
		"After=podman.service",
		fmt.Sprintf(`ExecStartPre=-/bin/sh -c 'mkdir -p %s && { echo "[Unit]"; echo Before=%s; } >%s'`, podmanScopes, unit, dropIn),
		"ExecStopPost=-/bin/rm -f " + dropIn,
	}
}

// stopServices stops containers in reverse dependency order. Failures are only logged, because the
// containers are removed by force afterwards.
func (c *Compose) stopServices(ctx context.Context, e *Engine, ids []string, grace time.Duration) {
	if c.hasStopHooks() {
		if err := c.stopWithTool(ctx, e, grace); err != nil {
			c.log.Warn("pre_stop hooks did not complete", "err", err)
		}
	}
	groups := c.stopOrder(grace)
	containers, err := e.inspect(ctx, ids)
	if err := errors.Join(err, c.loadErr); err != nil {
		c.log.Warn("cannot determine the order of the services; stopping all at once", "err", err)
		e.stop(ctx, c.log, c.StopTimeout(grace), ids...)
		return
	}
	names := make([][]string, len(groups))
	for _, container := range containers {
		i := max(0, slices.IndexFunc(groups, func(g composefile.StopGroup) bool { return slices.Contains(g.Services, container.service()) }))
		names[i] = append(names[i], strings.TrimPrefix(container.Name, "/"))
	}
	for i, group := range groups {
		if len(names[i]) > 0 {
			e.stop(ctx, c.log, group.Grace, names[i]...)
		}
	}
}

func (c *Compose) stopWithTool(ctx context.Context, e *Engine, grace time.Duration) error {
	if err := c.SelectTool(ctx, e); err != nil {
		return err
	}
	argv := c.stopCommand()
	tool := Engine{path: argv[0], launcher: e.launcher, env: c.env}
	_, err := tool.run(ctx, c.StopTimeout(grace)+engineTimeout, nil, argv[1:]...)
	return err
}

// StopCompose stops the project's containers and removes them with their networks, because the next
// release may need the same names. Named volumes stay.
func (r *Runtime) StopCompose(ctx context.Context) error {
	slots := slices.DeleteFunc([]update.Slot{update.A, update.B}, func(s update.Slot) bool { return ComposeFile(r.slotDir(s)) == "" })
	if len(slots) == 0 {
		return nil
	}
	e, err := r.composeEngine(ctx)
	if err != nil {
		return nil // without an engine, no container runs
	}
	e = r.engineChoice(manifest.ComposeDriver).previous(ctx, e)
	ids, err := e.containersOf(ctx, r.Project())
	if err != nil {
		return err
	}
	if len(ids) > 0 {
		slot := slots[0]
		if len(slots) > 1 {
			slot = r.CurrentSlot()
		}
		c := r.composeReleaseIn(slot)
		c.stopServices(ctx, e, ids, r.Grace(slot))
		// In an older release, anonymous volumes may hold the only copy of a service's data.
		if err := e.remove(ctx, ids, c.resolved()); err != nil {
			return err
		}
	}
	if _, err := e.query(ctx, "network", "prune", "--force", "--filter", ofProject(r.Project())); err != nil {
		r.Log.Info("cannot remove the compose file's networks", "err", err)
	}
	return nil
}

// remove removes the given containers. It may need several attempts, because podman refuses to
// remove a container on which another container depends.
func (e *Engine) remove(ctx context.Context, all []string, anonymousVolumes bool) error {
	args := []string{"rm", "--force"}
	if anonymousVolumes {
		args = append(args, "--volumes")
	}
	for {
		_, err := e.query(ctx, slices.Concat(args, all)...)
		if err == nil {
			return nil
		}
		existing, unknown := e.query(ctx, "ps", "--all", "--quiet")
		before := len(all)
		all = slices.DeleteFunc(all, func(id string) bool { return !strings.Contains(existing, id) })
		if unknown != nil || len(all) == before {
			return err
		}
		if len(all) == 0 {
			return nil
		}
	}
}
