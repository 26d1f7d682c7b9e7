//go:build linux

package machines

import "testing"

// TestRotation: a robot is off while keys are replaced three times, and all others lose their power
// right after the last. Nobody touches any of them, and the next release reaches all.
func TestRotation(t *testing.T) {
	s := newSwarm(New(t), 5)
	t.Parallel()
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 3s}")
	}
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	s.knowAddresses()
	s.robots[4].Cut()
	for _, roles := range []string{"operator", "operator owner", "operator --stolen"} {
		s.laptop.Run(unlocked + "starling key rotate --yes " + roles)
	}
	for _, r := range s.robots[:4] {
		r.Cut()
	}
	s.Boot(s.robots...)
	s.wholeAgain("after three rotations")
	s.ship("1.0", quickly)
	s.arrives("1.0")
}
