package remote

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
)

// find returns the component that a command may control. An empty name selects the only component.
func find(ps *programs.Set, name string) (*component.Runner, error) {
	var names []string
	for _, r := range ps.Components {
		if names = append(names, r.Name()); name != r.Name() && (name != "" || len(ps.Components) > 1) {
			continue
		}
		if r.IsSelf() {
			return nil, fmt.Errorf("component %s contains the node itself, and cannot be controlled remotely", r.Name())
		}
		if script, ok := r.Driver().(*install.Script); ok && script.Capabilities().Reboot {
			return nil, fmt.Errorf("the driver of component %s reboots the robot, so it cannot be controlled remotely", r.Name())
		}
		return r, nil
	}
	switch {
	case len(names) == 0:
		return nil, errors.New("this member runs no program")
	case name == "":
		return nil, fmt.Errorf("the robot has several components; select one with --component: %s", strings.Join(names, ", "))
	case name == manifest.AgentComponent:
		return nil, fmt.Errorf("component %s is Starling itself, and cannot be controlled remotely", name)
	case name == fleetconfig.Component:
		return nil, fmt.Errorf("component %s holds settings and has no program", name)
	}
	return nil, fmt.Errorf("the robot has no component %s (its components: %s)", name, strings.Join(names, ", "))
}

var pastTense = map[control.Action]string{control.Restart: "restarted", control.Stop: "stopped", control.Start: "started"}

// execute carries out a job on the named robot, and returns the unsigned receipt with the result, and
// the cause if it is a refusal.
func execute(ctx context.Context, j *job, robot string) (control.Receipt, cause.Code) {
	r := j.program
	start := model.StartCommand(robot, j.Component, j.sole)
	err := r.Control(ctx, j.Action, cause.Cause{Code: cause.StoppedRemotely, Detail: "by " + string(j.operator), Command: start})
	unchanged := errors.Is(err, component.ErrUnchanged)
	if unchanged {
		err = nil
	}
	if err == nil && j.Action != control.Stop {
		err = r.AwaitRunning(ctx)
	}
	release := strings.TrimSpace(j.Component + " " + r.Status().Running.Version)
	refusal, refused := errors.AsType[component.Refusal](err)
	code := refusalCodes[refusal]
	receipt := func(o control.Outcome, next, format string, args ...any) (control.Receipt, cause.Code) {
		return control.Receipt{Outcome: o, Text: fmt.Sprintf(format, args...), Next: next}, code
	}
	switch {
	case refused:
		return receipt(control.Refused, legacy.CommandHint(code, robot, start), legacy.CommandRefusedFormat, robot, j.Action, j.Component, err)
	case err != nil:
		return receipt(control.Failed, "starling logs "+robot, "the %s of %s on %s failed: %v", j.Action, release, robot, err)
	case unchanged && j.Action == control.Stop:
		return receipt(control.Done, start, "%s is already stopped on %s", release, robot)
	case unchanged:
		return receipt(control.Done, "", "%s is already running on %s", release, robot)
	case j.Action == control.Stop:
		return receipt(control.Done, start, "%s has stopped %s", robot, release)
	}
	return receipt(control.Done, "", "%s has %s %s, and it is running", robot, pastTense[j.Action], release)
}
