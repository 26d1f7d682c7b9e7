package rollout

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
)

// The beginnings of the reasons that a staged robot reports while an update window keeps it from
// switching. Apply matches them, so they never change.
const (
	// ReasonWindowClosed also starts the reason of a rollout that waits for a window.
	ReasonWindowClosed = legacy.ReportWindowClosed
	// ReasonWindowUnusable means that waiting does not help, for example because of a wrong clock.
	ReasonWindowUnusable = legacy.ReportWindowUnusable
)

// BlockedByWindow reports whether the reason of a health report starts with ReasonWindowClosed or
// ReasonWindowUnusable.
func BlockedByWindow(reason string) bool {
	blocked, _ := legacy.ReportedWindow(reason)
	return blocked
}

// Restrict sets the plan's Window and updates its Format to match.
func (p *Plan) Restrict(w window.Window) {
	p.Window = w
	p.Format = p.minFormat()
}

// WindowReason returns the reason for waiting for a window that opens at the given time. It is
// stored in the state, so its wording is frozen.
func WindowReason(opens time.Time) string { return storedText(awaitsWindow(opens)) }

func awaitsWindow(opens time.Time) cause.Reason {
	return because(cause.RolloutAwaitsWindow, nil, opens.Format("Mon 2006-01-02 15:04 MST"))
}

// windowClosed reports whether the plan's window is closed at the swarm's time.
func (s *State) windowClosed() bool { return !s.Rollout.Plan.Window.Contains(time.Unix(s.Time, 0)) }

// windowState reports whether h shows a robot that cannot switch because of a window, and whether
// that ends when the window opens.
func (s *State) windowState(h *member.Health) (blocked, opensLater bool) {
	if s.Level < feature.UpdateWindows || h.Phase != member.Staged || h.Release != s.Rollout.Plan.Release.Digest {
		return false, false
	}
	if s.Level < readsWindowCodes { // released voters read the text
		return legacy.ReportedWindow(h.Reason)
	}
	code := h.Cause().Code
	return code.BlockedByWindow(), code == cause.OutsideWindow
}

// noteWindow updates the sets OutsideWindow and UnusableWindow from a report.
func (s *State) noteWindow(h *member.Health) {
	r := s.Rollout
	d := &r.Deferrals
	blocked, opensLater := s.windowState(h)
	if r.gathers() && r.Open.Has(int(h.Robot)) && d.OutsideWindow.Has(int(h.Robot)) {
		r.BatchAt = s.Clock // the group's install deadline starts when the last window opens
	}
	d.OutsideWindow = withMember(d.OutsideWindow, h.Robot, opensLater)
	d.UnusableWindow = withMember(d.UnusableWindow, h.Robot, blocked && !opensLater)
}

// windowChanged reports whether noteWindow would change a set.
func (s *State) windowChanged(h *member.Health) bool {
	d := &s.Rollout.Deferrals
	blocked, opensLater := s.windowState(h)
	return blocked != d.blockedByWindow(h.Robot) || opensLater != d.OutsideWindow.Has(int(h.Robot))
}

func (d *deferrals) blockedByWindow(i member.Index) bool {
	return d.OutsideWindow.Has(int(i)) || d.UnusableWindow.Has(int(i))
}

// outsideWindow returns the online robots of the current stage that have been in a batch, and have
// reported that they wait for a window. Only the canary stage and the waves wait for them.
func (s *State) outsideWindow() (out member.Set) {
	r := s.Rollout
	if r.Stage != order.Canary && r.Stage != order.Wave {
		return nil
	}
	for _, i := range members(minus(intersect(r.Deferrals.OutsideWindow, r.cohort()), r.Excused)) {
		if s.onlineRecord(i) != nil {
			out = out.With(int(i))
		}
	}
	return normalize(out)
}

// windowWait returns the reason why the current stage waits for a window, or nil. A stage that only
// has to soak does not wait.
func (s *State) windowWait() cause.Reason {
	r, outside := s.Rollout, s.outsideWindow()
	if r.Stage < order.Soak && s.windowClosed() {
		toUpdate := union(minus(r.cohort(), r.Opened), intersect(r.cohort(), s.dueForExtraTurn()))
		if len(toUpdate)+len(outside) > 0 || s.awaitsDeferred() {
			return awaitsWindow(r.Plan.Window.Next(time.Unix(s.Time, 0)))
		}
	}
	if len(outside) > 0 {
		return because(cause.RolloutAwaitsRobotWindows, outside)
	}
	return nil
}

// followWindows performs one transition that the opening or closing of a window requires, and
// reports whether there was one.
func (s *State) followWindows() bool {
	r := s.Rollout
	switch waits := s.windowClosed() || len(s.outsideWindow()) > 0; {
	case waits && r.WindowWaitAt == 0:
		r.WindowWaitAt = s.Clock
	case !waits && r.WindowWaitAt != 0: // the wait does not count towards a stall
		r.StageAt, r.WindowWaitAt = r.StageAt+s.Clock-max(r.WindowWaitAt, r.StageAt), 0
	case r.code().IsWindowWait() && r.Reason != storedText(s.windowWait()):
		s.setReason(s.windowWait()) // for example, the swarm was off for a whole window
	default:
		return false
	}
	return true
}
