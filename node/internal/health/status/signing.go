package status

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// signing collects what a signer of trust metadata must know about the swarm.
func (sn *Snapshot) signing(v *verified.View) *model.SigningView {
	out := &model.SigningView{Level: sn.Level, Complete: true, SelectionsKnown: true}
	add := func(to *[]manifest.Digest, d manifest.Digest) {
		if _, listed := v.Trust.ReleaseByDigest(d); listed && !slices.Contains(*to, d) {
			*to = append(*to, d)
		}
	}
	levels := map[member.Index]uint{}
	for _, r := range sn.Health.All() {
		if m := v.Roster.At(r.Robot); m != nil && !m.Revoked {
			levels[r.Robot] = max(levels[r.Robot], r.Level)
			add(&out.Keep, r.Running)
			add(&out.Keep, r.Release)
		}
	}
	for i := range v.Roster.Members {
		m := &v.Roster.Members[i]
		if m.Revoked || m.Index == v.Self || sn.IsSpare != nil && sn.IsSpare(m) {
			continue
		}
		g, heard := sn.Members[m.Index]
		level, reported := levels[m.Index]
		if heard && g.State == gossip.Alive && m.Role == member.Robot && !reported && v.Order != nil {
			out.Complete = false
		}
		if heard && g.Meta.Level > 0 {
			level = uint(g.Meta.Level)
		}
		switch {
		case level == 0:
			out.Unknown = append(out.Unknown, m.ID)
		case level < feature.DigestSignatures:
			out.Older = append(out.Older, m.ID)
		}
	}
	o := v.Order
	if o == nil {
		return out
	}
	out.Level, out.Complete = o.Level, out.Complete && o.Trust == v.Trust.Ref() && len(v.SignedRollbacks.Pending) == 0 && sn.Quorum().OK
	s := sn.StateCopy
	out.SelectionsKnown = o.Level < feature.StoredSelections || o.Rollouts == 0 || s != nil && s.Generation == o.Generation && s.OrderIndex == o.Index
	if s != nil {
		for _, k := range s.Kept {
			add(&out.Targets, k.Digest)
		}
		for _, x := range s.Selections {
			add(&out.Targets, x.Release.Digest)
		}
		for _, r := range s.Beside {
			add(&out.Targets, r.Plan.Release.Digest)
			add(&out.Targets, r.Plan.Settings.Digest)
		}
	}
	return out
}
