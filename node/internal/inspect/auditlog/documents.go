package auditlog

import (
	"bytes"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// rosterDelayPerByte rate-limits roster records in proportion to the roster's size, to one per
	// two minutes for 1,000 robots. While robots join, a new roster appears for every few of them.
	rosterDelayPerByte = time.Millisecond
	// maxReleases limits the releases whose documents are copied into a new segment. Those in the
	// order come first, then those that robots run.
	maxReleases = 64
)

// recordView records the documents that are new in a view.
func (r *Recorder) recordView(at time.Time, v *verified.View) {
	was := r.seen
	if was == nil || was.Trust != v.Trust {
		r.keepProofs(at, was, v)
		signers := v.Trust.Owner()
		signers.Keys = append(signers.Keys, v.Trust.ReleaseKeys()...)
		keys := manifest.Sum(canonical.Encode([]any{v.Trust.Roles(), signers}))
		r.recordIfChanged(audit.Trust, at, keys.Short(), v.Trust.Bundle().Encode())
	}
	if have := r.current[subject{audit.Roster, ""}].Data; at.Sub(r.rosterAt).Abs() >= time.Duration(len(have))*rosterDelayPerByte || len(have) < 8<<10 {
		if !bytes.Equal(have, v.SealedRoster) {
			r.record(audit.Roster, at, "", v.SealedRoster)
			r.rosterAt = at
		}
	}
	if r.seen = v; was == v {
		return
	}
	if was != nil && was.GenesisRef != v.GenesisRef && was.Generation() == v.Generation() {
		r.decided = order.Pointer{} // the other history has used the same indexes
	}
	r.documentsChecked = false
	r.recordIfChanged(audit.Genesis, at, "", v.SealedGenesis)
	r.recordIfChanged(audit.Halt, at, "", v.SealedHalt)
	for _, w := range v.SignedRollbacks.Pending {
		if was == nil || was.SignedRollbacks.Of(w.Releases[0].Digest) == nil {
			r.record(audit.Withdrawal, at, "", w.Sealed)
		}
	}
	recorded := len(v.Chain)
	for recorded > 0 && !r.has(audit.Seats, v.Chain[recorded-1].Order.Pointer().String()) {
		recorded--
	}
	for _, p := range v.Chain[recorded:] {
		r.record(audit.Seats, at, p.Order.Pointer().String(), proof(p))
	}
	if v.Proven.Certificate != nil {
		r.recordIfChanged(audit.Order, at, "", proof(v.Proven))
	}
}

// keepProofs records the previous trust metadata for each release that has left the list, although a
// robot runs it as far as this node knows. Later segments can then still prove the owners' signature.
func (r *Recorder) keepProofs(at time.Time, was, v *verified.View) {
	if was == nil {
		return
	}
	for _, d := range r.releases(was) {
		_, before := was.Trust.ReleaseByDigest(d)
		if _, now := v.Trust.ReleaseByDigest(d); before && !now {
			r.record(audit.Trust, at, proofPrefix+d.String(), was.Trust.Bundle().Encode())
		}
	}
}

func proof(p order.Proven) []byte { return canonical.Encode(verified.EncodeProofs(p)[0]) }

// recordDecision records a decision that carries evidence or a signed command. It skips duplicates,
// because a voter replays its log at each start.
func (r *Recorder) recordDecision(e event) {
	if r.decided.Generation == e.decision.Generation && !r.decided.Before(e.decision) { // a stolen key may have started a higher generation, so compare within one only
		return
	}
	d, err := rollout.DecodeDecision(e.data)
	if err != nil || d.Kind == rollout.KindAdvance || d.Kind == rollout.KindCheckpoint {
		return
	}
	r.decided = e.decision
	r.record(audit.Decision, e.at, e.decision.String(), e.data)
	if d.Start != nil {
		release := manifest.Sum(d.Start.Release).String()
		r.recordIfChanged(audit.Release, e.at, release, d.Start.Release)
		r.recordIfChanged(audit.Plan, e.at, release, d.Start.Plan)
	}
}

// releases returns the owner-signed releases that the order names or that robots run.
func (s *state) releases(v *verified.View) (all []manifest.Digest) {
	met := map[manifest.Digest]bool{}
	add := func(d manifest.Digest) {
		if _, listed := v.Trust.ReleaseByDigest(d); !met[d] && len(all) < maxReleases && (listed || s.has(audit.Release, d.String())) {
			all = append(all, d)
		}
		met[d] = true
	}
	if o := v.Order; o != nil {
		for _, c := range o.Components {
			add(c.Active.Digest)
		}
		if o.Rollout != nil {
			add(o.Rollout.Release.Digest)
		}
	}
	for _, b := range s.robots {
		for i := range b.reports {
			add(b.reports[i].Running)
		}
	}
	return all
}

// recordDocuments records the locally available documents of the relevant releases.
func (r *Recorder) recordDocuments(now time.Time, v *verified.View) {
	if r.documentsChecked && len(r.batch) == 0 {
		return
	}
	r.documentsChecked = true
	for _, d := range r.releases(v) {
		name := d.String()
		if !r.has(audit.Release, name) {
			r.recordIfChanged(audit.Release, now, name, r.document(join.ReleaseDocument, d))
		}
		rel, err := manifest.DecodeRelease(r.current[subject{audit.Release, name}].Data)
		if err != nil {
			continue // not downloaded yet
		}
		if !r.has(audit.Builder, name) {
			if data, err := r.cfg.Docs.Get(join.ProvenanceDocument, rel.Provenance); err == nil { // present on the node that imported the release
				r.record(audit.Builder, now, name, data)
			}
		}
		for _, w := range rel.Variants {
			if slices.Contains(w.Requires, manifest.SettingsRequirement) && !r.has(audit.Settings, name+"/"+w.Name) {
				r.recordIfChanged(audit.Settings, now, name+"/"+w.Name, settingsOf(r.cfg.Image(w.Manifest)))
			}
		}
	}
	if o := v.Order; o != nil && o.Rollout != nil {
		name := o.Rollout.Release.Digest.String()
		if e, err := envelope.Decode(r.current[subject{audit.Plan, name}].Data, envelope.Plan); err != nil || e.Digest() != o.Rollout.Plan {
			r.recordIfChanged(audit.Plan, now, name, r.document(join.PlanDocument, o.Rollout.Plan))
		}
	}
}

// document returns a stored document, or nil if the document is missing. A missing document is
// requested from other members, but only once.
func (r *Recorder) document(k join.DocumentKind, d manifest.Digest) []byte {
	data, err := r.cfg.Docs.Get(k, d)
	if err != nil && !r.requested[d] {
		r.requested[d] = r.cfg.Want(k, d)
	}
	return data
}

// settingsOf reads a release's settings file from verified chunks. It returns nil if the chunks are
// missing.
func settingsOf(img *store.Image) []byte {
	if img == nil {
		return nil
	}
	data, _ := bundle.ReadFile(img, manifest.SettingsFile, manifest.MaxSettingsBytes) // the next call tries again
	return data
}
