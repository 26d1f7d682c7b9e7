package admin

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// hasExtraPins reports whether r needs feature.ExtraPins. An older build rejects such a roster, and
// then cannot even update itself.
func hasExtraPins(r *member.Roster) bool {
	return slices.ContainsFunc(r.Members, func(m member.Member) bool { return len(m.Labels) > member.MaxLabels })
}

// checkExtraPins returns an error unless the members can read a roster with extra pins. The swarm's
// level does not prove that, because an offline member does not block an upgrade. An operator's node of
// unknown version is no obstacle: it is rarely online, and is updated by hand.
func checkExtraPins(v *verified.View, known map[member.Index]gossip.Member, id member.ID) error {
	var older []string
	for _, m := range v.Roster.Members {
		level := known[m.Index].Meta.Level
		if !m.Revoked && m.Index != v.Self && level < feature.ExtraPins && (level > 0 || m.Role != member.Operator) {
			older = append(older, string(m.ID))
		}
	}
	remedy := "update Starling on " + human.JoinFirst(older, 8, ", ") + " or bring them online"
	if v.Order == nil || v.Order.Level < feature.ExtraPins {
		remedy = "run: starling swarm upgrade"
	} else if len(older) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s would have more than %d labels and pins, which requires feature level %d on every member; remove a label, or %s",
		nodeerr.ErrRequest, id, member.MaxLabels, feature.ExtraPins, remedy)
}
