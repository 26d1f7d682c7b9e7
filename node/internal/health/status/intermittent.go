package status

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// In a swarm with intermittent power, robots and laptops are offline most of the time. This file
// decides which consequences of that need no attention. Base stations must still be online.

// bootGrace is how long a robot may take to start its update after it has come online.
const bootGrace = 2 * time.Minute

func expectsPowerCuts(v *verified.View) bool { return policy.ExpectsPowerCuts(v.Roster, v.Electorate) }

// mayBeAlone reports whether it is normal that no other member is online.
func mayBeAlone(v *verified.View, s *model.Status) bool {
	return s.IntermittentPower && !slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Base && !m.Revoked && m.Index != v.Self
	})
}

// mayLackQuorum reports whether a missing quorum is normal: no update is waiting for the voters, and
// no base station is among the offline voters.
func mayLackQuorum(v *verified.View, s *model.Status) bool {
	return s.IntermittentPower && len(s.Open()) == 0 && len(s.Waits) == 0 && !slices.ContainsFunc(s.Quorum.Voters, func(w model.Voter) bool {
		m := v.Roster.At(w.Index)
		return !w.Alive && m != nil && m.Role == member.Base
	})
}

// awaitsPower reports whether a rollout only waits until robots are switched on, as expected.
func awaitsPower(v *verified.View, r *order.Rollout) bool {
	return expectsPowerCuts(v) && awaitsOffline(r)
}

// awaitsOffline reports whether a rollout waits because the robots of its stage are offline.
func awaitsOffline(r *order.Rollout) bool {
	return r.Code() == cause.RolloutAwaitsOffline || r.Code() == cause.RolloutAwaitsSoak
}

// suspects returns those of the robots whose lack of progress in the rollout r may be a fault. With
// intermittent power, these are the robots that have been online for some time, and those that went
// offline during their trial, which the release may have broken.
func suspects(v *verified.View, r *order.Rollout, all []model.NodeView, robots member.Set) (out member.Set) {
	if !expectsPowerCuts(v) {
		return robots
	}
	for i := range all {
		w := &all[i]
		settled := w.Online() && time.Duration(w.SinceSeconds)*time.Second >= bootGrace
		if robots.Has(int(w.Index)) && (settled || silentOnTrial(w, r)) {
			out = out.With(int(w.Index))
		}
	}
	return out
}

// silentOnTrial reports whether a robot lost power or contact during its trial of r's release.
func silentOnTrial(w *model.NodeView, r *order.Rollout) bool {
	rep := w.ReportOf(r.Component)
	return !w.Online() && !w.Goodbye && rep != nil && rep.PhaseValue() == member.Trial && rep.Release.Ref().Digest == r.Release.Digest
}
