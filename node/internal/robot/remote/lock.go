package remote

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// signedByPerson reports whether e has a signature by a key with the role plan and another role. A job's
// key has only the role plan. Signatures by keys without that role have not been verified.
func signedByPerson(roles order.Roles, e *envelope.Envelope) bool {
	others := slices.Concat(roles.Roster.Keys, roles.Genesis.Keys, roles.Report.Keys, roles.Estop.Keys, roles.EstopClear.Keys)
	return slices.ContainsFunc(e.Signatures, func(s envelope.Signature) bool {
		return slices.Contains(roles.Plan.Keys, s.Key) && slices.Contains(others, s.Key)
	})
}

// executeOnLock is like execute, for a command on the update lock. It changes nothing but the lock, so a
// freeze, a window, a manual stop and the locks of other components still apply.
func executeOnLock(j *job, robot string) (control.Receipt, cause.Code) {
	gate := j.program.Gate()
	lock := gate.State()
	done := func(format string, args ...any) control.Receipt {
		return control.Receipt{Outcome: control.Done, Text: fmt.Sprintf(format, args...)}
	}
	refused := func(why any) control.Receipt {
		return control.Receipt{Outcome: control.Refused, Text: fmt.Sprintf(legacy.CommandRefusedFormat, robot, j.Action, j.Component, why)}
	}
	overridden := slices.ContainsFunc(lock.Leases, func(l install.Lease) bool { return l.Owner == install.OverrideOwner })
	switch {
	case j.Action == control.Release && (lock.Mode != install.GatePermit || !overridden):
		return done("%s has no operator's permit for %s", robot, j.Component), ""
	case j.Action == control.Release:
		if err := gate.Release(install.OverrideOwner); err != nil {
			return refused(err), ""
		}
		return done("%s has released the operator's permit for %s", robot, j.Component), ""
	case lock.Mode == install.GateNone:
		return done("%s has no update lock for %s, and needs no permit", robot, j.Component), cause.CommandWithoutLock
	case lock.Mode == install.GateHold:
		return refused(human.WithCause("the update lock is in mode hold, which an operator cannot override", lock.Reason)), cause.CommandLocked
	case j.program.Status().StopCause.Code == cause.StoppedLocally:
		return refused(component.ErrStoppedLocally), cause.CommandAfterLocalStop
	}
	if err := gate.Override(j.Duration(), j.operator+": "+j.Reason); err != nil {
		return refused(err), ""
	}
	return done("%s permits updates and restarts of %s for %s, or until its node restarts", robot, j.Component, human.FormatDuration(j.Duration())), ""
}
