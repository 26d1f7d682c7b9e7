//go:build linux

package machines

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

// TestRotation keeps one robot off for two months, during which all of its trust metadata expires
// and the keys are rotated three times. The other robots lose power right after the first and the
// last rotation. The next release must reach all robots without manual intervention.
func TestRotation(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only on amd64 can the clocks of machines be moved")
	}
	const twoMonths = 61 * 24 * time.Hour
	s := newSwarm(New(t), 5)
	t.Parallel()
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 3s}")
	}
	s.Boot(s.all()...)
	s.found()
	s.wholeAgain("at first")
	s.knowAddresses()
	away, others := s.robots[4], s.all()[:5]
	away.Cut()
	s.laptop.Run(unlocked + "starling key rotate --yes operator")

	for _, m := range others {
		m.Cut()
	}
	s.AdvanceClock(twoMonths, s.all()...)
	s.Boot(others...)
	s.agent()
	s.Until(5*time.Minute, "the others decide again", func() error {
		st, err := status(s.laptop)
		if err == nil && (!st.Quorum.OK || st.Quorum.Leader == "") {
			err = errors.New(st.Quorum.Text)
		}
		return err
	})
	require.True(t, expired(s.statusOf(s.robots[0])), "what was signed before is two months old")
	for _, roles := range []string{"operator owner", "operator --stolen"} {
		s.laptop.Run(unlocked + "starling key rotate --yes " + roles)
	}

	for _, r := range s.robots[:4] {
		r.Cut()
	}
	s.Boot(s.robots...)
	s.wholeAgain("after two months and three rotations")
	s.ship("1.0", quickly)
	s.arrives("1.0")
	back := s.statusOf(away)
	require.WithinDuration(t, time.Now().Add(twoMonths), back.Time, time.Minute)
	require.EqualValues(t, 4, back.Order.Generation)
	require.False(t, expired(back))
}

func (s *swarm) statusOf(m *Machine) *node.Status {
	s.t.Helper()
	st, err := status(m)
	require.NoError(s.t, err)
	return st
}

func expired(s *node.Status) bool {
	return slices.ContainsFunc(s.Warnings, func(w node.Warning) bool { return w.Code == "trust_expired" })
}
