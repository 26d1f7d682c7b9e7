package verified

import (
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// MemberNames returns the names of the members in s.
func (v *View) MemberNames(s member.Set) []string {
	if v.Roster == nil || s.Count() == 0 {
		return []string{}
	}
	return v.Roster.Names(s)
}

// RosterEntry returns the member with the given name, even if that member is revoked. It returns
// nil if there is no such member.
func RosterEntry(r *member.Roster, id member.ID) *member.Member {
	return lists.FirstPointer(r.Members, func(m member.Member) bool { return m.ID == id })
}

// ReleaseName looks up a release in the trust metadata and the discarded decisions. For any other, the result has
// only the digest. For a zero digest it returns nil.
func (v *View) ReleaseName(d manifest.Digest) *model.ReleaseName {
	if d.IsZero() {
		return nil
	}
	out := &model.ReleaseName{Digest: d}
	for _, r := range []manifest.Ref{update.Adopted, update.Packaged} {
		if d == r.Digest {
			out.Version = r.Version
		}
	}
	if v == nil || v.Trust == nil {
		return out
	}
	if l, ok := v.Trust.ReleaseByDigest(d); ok {
		return model.ReleaseByRef(l.Component, l.Ref)
	}
	for _, l := range v.Trust.WithdrawnReleases() {
		if l.Ref.Digest == d {
			return model.ReleaseByRef(l.Component, l.Ref)
		}
	}
	for _, x := range v.Split.Discarded {
		// A report has no proof, and a rollback may sign its counter.
		if x.Release.Digest == d && x.Release.Counter <= v.Trust.Counter(x.Component) {
			r := model.ReleaseByRef(x.Component, x.Release)
			if _, taken := v.Trust.Release(x.Component, r.Version); taken { // by another build
				r.Version = d.Short()
			}
			return r
		}
	}
	return out
}
