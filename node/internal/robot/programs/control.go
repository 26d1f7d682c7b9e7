package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// SetProgram stops or starts a component's program. A stop returns when all of the program's
// processes have exited. A start returns as soon as the program is starting. A stopped program
// stays stopped until it is started or the machine reboots, even if this process restarts. A stop
// also ends the program of a former component with that name. The action "restart" returns when the
// program runs again and passes its probes. No action waits for the update lock.
func (ps *Set) SetProgram(ctx context.Context, q model.ProgramRequest) (*model.ComponentView, error) {
	if q.Action == "stop" {
		if found, err := ps.stopFormer(ctx, q.Component); err != nil {
			return nil, err
		} else if found && ps.Named(q.Component) == nil {
			return &model.ComponentView{Name: q.Component, Program: member.ProgramNone, Gate: viewGate(install.GateState{})}, nil
		}
	}
	r, err := ps.Find(q.Component)
	if err != nil {
		return nil, err
	}
	if r == ps.Config.Load() {
		return nil, fmt.Errorf("%w: component %s holds settings and has no program", nodeerr.ErrRequest, r.Name())
	}
	if r.IsSelf() {
		return nil, fmt.Errorf("%w: component %s contains the node itself; %s its service, for example with systemctl", nodeerr.ErrRequest, r.Name(), q.Action)
	}
	if !async.IsClosed(r.Ready()) {
		return nil, nodeerr.ErrNotReady
	}
	switch q.Action {
	case "stop":
		err = r.Stop(ctx, len(ps.Components()) == 1)
	case "start":
		err = r.Start(ctx)
	case "restart":
		err = restart(ctx, r)
	default:
		err = fmt.Errorf(`%w: unknown action %q: expected "stop", "start" or "restart"`, nodeerr.ErrRequest, q.Action)
	}
	if err != nil {
		return nil, err
	}
	return ps.viewOf(r)
}

func restart(ctx context.Context, r *component.Runner) error {
	if s := r.Status(); s.Program == member.ProgramStopped { // another person may be working on the robot
		return fmt.Errorf("%w: %s cannot be restarted, because it is %s", nodeerr.ErrRequest, r.Name(), s.ProgramCause)
	}
	if err := r.Restart(ctx); err != nil {
		return err
	}
	return r.AwaitRunning(ctx)
}

// Gate returns the state of a component's update lock. The name may be empty if there is only one
// component.
func (ps *Set) Gate(component string) (*model.GateView, error) {
	r, err := ps.Find(component)
	if err != nil {
		return nil, err
	}
	g := viewGate(r.Lock())
	g.Schema, g.Component, g.UpdateWaiting = model.GateSchema, r.Name(), ps.blocksUpdate(r)
	return &g, nil
}

// UpdatesWaiting returns the components whose update lock keeps a release or new settings waiting.
func (ps *Set) UpdatesWaiting() (names []string) {
	for _, r := range ps.Components() {
		if ps.blocksUpdate(r) {
			names = append(names, r.Name())
		}
	}
	return names
}

func (ps *Set) blocksUpdate(r *component.Runner) bool {
	settings := ps.Config.Load()
	return !r.Lock().Open && (!r.Waiting().IsZero() || settings != nil && !settings.Waiting().IsZero())
}

// SetGate changes a component's update lock and returns its new state. Errors wrap
// install.ErrGateMode, install.ErrLease, install.ErrLeaseLost or nodeerr.ErrRequest.
func (ps *Set) SetGate(q model.GateRequest) (*model.GateView, error) {
	r, err := ps.Find(q.Component)
	if err != nil {
		return nil, err
	}
	if r == ps.Config.Load() {
		return nil, fmt.Errorf("%w: component %s holds settings, and obeys the update locks of the programs", nodeerr.ErrRequest, r.Name())
	}
	ttl := time.Duration(q.Seconds * float64(time.Second))
	switch q.Action {
	case "permit":
		err = r.Gate().Grant(q.Owner, ttl)
	case "hold":
		err = r.Gate().Hold(q.Owner, ttl, q.Reason)
	case "renew":
		err = r.Gate().Renew(q.Owner, ttl)
	case "release":
		err = r.Gate().Release(q.Owner)
		ps.History.NotifyChange() // the owner may be waiting in a renewal
	default:
		err = fmt.Errorf(`%w: unknown action %q: expected "permit", "hold", "renew" or "release"`, nodeerr.ErrRequest, q.Action)
	}
	if err != nil {
		return nil, err
	}
	return ps.Gate(q.Component)
}

// Rollback manually rolls a component of this robot back to its previous release. It needs no key,
// no other member and no network. It returns the component's status once the previous release has passed
// its trial, or at once if the rollback has no trial or the program is stopped. If the robot belongs to
// no swarm, nothing is installed, and the error is nodeerr.ErrNotReady.
func (ps *Set) Rollback(ctx context.Context, name, reason string) (*model.ComponentView, error) {
	r, err := ps.Find(name)
	if err != nil {
		return nil, err
	}
	if !async.IsClosed(r.Ready()) {
		return nil, nodeerr.ErrNotReady
	}
	if !slices.Contains(ps.Visible(), r) {
		return nil, fmt.Errorf("%w: starlingd has not been updated since it was installed, so there is no version to roll back to", nodeerr.ErrRequest)
	}
	reason = cmp.Or(reason, "requested on the robot")
	from, err := r.RollBack(ctx, assign.Request{Local: true, Reason: reason})
	refusal, refused := errors.AsType[*assign.Refusal](err)
	switch {
	case refused && refusal.Rule == assign.NoRollbackTarget: // the state machine reports this, and ends automatic retries
		err = r.Dispatch(ctx, update.Back{Reason: reason, ByHand: true})
	case refused:
		err = fmt.Errorf("the previous release (%s %s) %w", r.Name(), refusal.To.Version, nodeerr.ErrBlocked)
	}
	if err != nil {
		return nil, err
	}
	ps.History.Record(model.Event{Kind: "rollback", Member: string(ps.Cluster.ID()), Component: r.Name(), Text: r.Name() + ": " + reason})
	if !refused {
		if err := r.AwaitTrial(ctx, from); err != nil && !errors.Is(err, component.ErrTrialPaused) {
			return nil, fmt.Errorf("the rollback of %s failed: %w", r.Name(), err)
		}
	}
	r.CheckImage(ctx) // only afterwards, because a modified slot must neither delay nor prevent the rollback
	return ps.viewOf(r)
}

// viewOf returns the status of a visible component.
func (ps *Set) viewOf(r *component.Runner) (*model.ComponentView, error) {
	for _, c := range ps.Views() {
		if c.Name == r.Name() {
			return &c, nil
		}
	}
	return nil, nodeerr.ErrNotReady
}
