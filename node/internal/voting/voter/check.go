package voter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// maxAhead is how far an order's time may be ahead of the voter's own time.
const maxAhead = rollout.MaxAheadSeconds * time.Second

// check returns nil if this voter may sign the order that results from the state given as next. A
// voter signs only orders that it has verified itself.
//
// The replicated state cannot be undone, so check may fail only for reasons that honest members can
// fix: with a new timestamp, by delivering a document, or by observing a report. Apply must refuse
// every other invalid decision. For the same reason, check uses the documents that the new state
// refers to, and not this node's newest documents.
func (vt *Voter) check(prev, next *rollout.State) error {
	if r := vt.Replica(); r != nil {
		return vt.checkAt(prev, next, r.State())
	}
	return vt.checkAt(prev, next, next)
}

// checkAt is check on a replica whose newest state is applied.
func (vt *Voter) checkAt(prev, next, applied *rollout.State) error {
	v := vt.Cluster.View()
	if vt.Renewal.isPaused(next.Generation, renewPauseCalls*vt.Cluster.Timing.Call) {
		return errRenewing
	}
	if err := checkTime(v, next); err != nil {
		return err
	}
	if v.Trust == nil {
		return errors.New("no trust metadata yet")
	}
	listed := v.Trust
	if prev.Trust != next.Trust {
		var err error
		if listed, err = vt.checkTrust(v, next); err != nil {
			return err
		}
	}
	if prev.Roster != next.Roster || prev.Electorate.Version != next.Electorate.Version {
		roster, err := vt.loadRoster(v, next.Roster, v.Trust, listed)
		if err != nil {
			return err
		}
		if err := checkVoters(roster, prev, next); err != nil {
			return err
		}
	}
	if next.Rollout == nil {
		return nil
	}
	// Each start is checked once, because its documents may be gone later. The operator has signed all of a
	// carried rollout.
	for _, r := range append([]*rollout.Rollout{next.Rollout}, next.Beside...) {
		same := func(p *rollout.Rollout) bool { return p != nil && p.ID == r.ID }
		if r.Generation != 0 || same(prev.Rollout) || slices.ContainsFunc(prev.Beside, same) {
			continue
		}
		if err := vt.checkStart(v, r); err != nil {
			return err
		}
	}
	// No later order can supersede a change of voters, so it is enough that the log has the failure by now.
	if prev.Electorate.Version != next.Electorate.Version {
		next = applied
	}
	return vt.checkWithheld(v, next)
}

// checkTime refuses a time that is ahead of this voter's time, or earlier than a time that a quorum
// has certified. A later decision with a correct timestamp fixes both cases.
func checkTime(v *verified.View, next *rollout.State) error {
	at := time.Unix(next.OrderTime, 0)
	if at.After(v.Now().Add(maxAhead)) {
		return fmt.Errorf("%w: %s", consensus.ErrAhead, at.UTC().Format(time.RFC3339))
	}
	if o := v.Order; o != nil && o.Pointer().Before(order.Pointer{Generation: next.Generation, Index: next.OrderIndex}) && next.OrderTime < o.Time {
		return fmt.Errorf("the new swarm state is dated %s, which is before the current swarm state %s (dated %s)", at.UTC().Format(time.RFC3339), o.Pointer(), time.Unix(o.Time, 0).UTC().Format(time.RFC3339))
	}
	return nil
}

// checkTrust verifies the trust metadata of the new state against that of the newest certified order. It
// also checks that the roles in the new state are the roles that its metadata delegates.
func (vt *Voter) checkTrust(v *verified.View, next *rollout.State) (*trust.Set, error) {
	current := v.Trust // may be unpublished, or come from another history
	if v.Order != nil {
		if ordered, missing := vt.loadTrust(v, v.Order.Trust.Digest, nil); missing == nil {
			current = ordered
		}
	}
	set, err := vt.loadTrust(v, next.Trust.Digest, current.Bundle())
	if err != nil {
		return nil, err
	}
	if set.Ref() != next.Trust {
		return nil, errors.New("the versions of the trust metadata do not match the decision")
	}
	if string(canonical.Encode(set.Roles())) != string(canonical.Encode(next.Roles)) {
		return nil, errors.New("the signing roles in the new swarm state do not match the trust metadata")
	}
	return set, nil
}

// loadTrust returns the verified trust metadata with digest d. If the bundle given as stored is not
// nil, the metadata must not be older than that bundle.
func (vt *Voter) loadTrust(v *verified.View, d manifest.Digest, stored *trust.Bundle) (*trust.Set, error) {
	if v.Trust.Ref().Digest == d {
		return v.Trust, nil
	}
	doc, err := vt.Cluster.Docs.Get(join.TrustDocument, d)
	if err != nil {
		vt.Documents.Want(join.TrustDocument, d)
		return nil, fmt.Errorf("the trust metadata is %w: %w", consensus.ErrNotHere, err)
	}
	b, err := trust.DecodeBundle(doc)
	if err != nil {
		return nil, err
	}
	return trust.Open(v.Root, b, stored, v.TimeFloor())
}

// loadRoster returns the roster that ref identifies. The roster must be signed by a roster key from
// one of the given sets of trust metadata.
func (vt *Voter) loadRoster(v *verified.View, ref order.RosterRef, sets ...*trust.Set) (*member.Roster, error) {
	if v.RosterRef == ref && v.Roster != nil {
		return v.SignedRoster().Roster, nil
	}
	doc, err := vt.Cluster.Docs.Get(join.RosterDocument, ref.Digest)
	if err != nil {
		vt.Documents.Want(join.RosterDocument, ref.Digest)
		return nil, fmt.Errorf("the member list is %w: %w", consensus.ErrNotHere, err)
	}
	var errs []error
	for _, s := range sets {
		r, e, err := member.OpenRoster(doc, v.Swarm, s.Roles().Roster)
		switch {
		case err != nil:
			errs = append(errs, err)
		case e.Digest() != ref.Digest || r.Epoch != ref.Epoch:
			return nil, errors.New("the member list does not match the decision")
		default:
			return r, nil
		}
	}
	return nil, errors.Join(errs...)
}

// checkVoters checks that each new voter is in the roster and is allowed to vote. A quorum has
// endorsed the change under this same roster; see rollout.SetVoters.
func checkVoters(roster *member.Roster, prev, next *rollout.State) error {
	for _, s := range next.Electorate.Voters {
		if prev.Electorate.Has(s.Member) && prev.Electorate.Seat(s.Key) >= 0 {
			continue
		}
		if m := roster.At(s.Member); m == nil || m.Key != s.Key || m.NoVote {
			return fmt.Errorf("the member list does not allow member %d to be a voter", s.Member)
		}
	}
	return nil
}

// checkStart repeats the operator's checks for a new rollout. The owner must have signed the
// release and the settings that it carries. The rollout's extract (its copy of the roster data that it
// needs) must match the roster.
func (vt *Voter) checkStart(v *verified.View, r *rollout.Rollout) error {
	doc, err := vt.Cluster.Docs.Get(join.ReleaseDocument, r.Plan.Release.Digest)
	if err != nil {
		vt.Documents.Want(join.ReleaseDocument, r.Plan.Release.Digest)
		return fmt.Errorf("the release is %w: %w", consensus.ErrNotHere, err)
	}
	listed, err := vt.loadTrust(v, r.Extract.Trust, nil)
	if err != nil {
		return err
	}
	rel, err := listed.VerifyRelease(doc)
	if err != nil {
		return err
	}
	if settings := r.Plan.Settings; !settings.IsZero() {
		if l, ok := listed.Release(fleetconfig.Component, settings.Version); !ok || l.Ref != settings {
			return fmt.Errorf("the owner has not signed %s", fleetconfig.DescribeVersion(settings.Version))
		}
	}
	roster, err := vt.loadRoster(v, r.Extract.Roster, listed, v.Trust)
	if err != nil {
		return err
	}
	x, err := rollout.NewExtract(&r.Plan, rel, roster, r.Extract.Roster, r.Extract.Trust)
	if err != nil {
		return err
	}
	if x.Digest() != r.Extract.Digest() {
		return errors.New("the rollout's list of robots does not match the member list")
	}
	return nil
}

// checkWithheld returns an error if this voter holds a robot's signed failure report that is
// missing from the new replicated state. This keeps a leader from advancing a rollout by omitting
// failure reports. A report is ignored if its signing key differs from the robot's key in the
// rollout's copy of the roster data, because the state could never accept that report.
func (vt *Voter) checkWithheld(v *verified.View, next *rollout.State) error {
	r := next.Rollout
	if r == nil {
		return nil
	}
	components := []string{r.Plan.Component}
	if !r.Plan.Settings.IsZero() {
		components = append(components, fleetconfig.Component)
	}
	for _, i := range r.Opened.All() {
		for _, component := range components {
			f, ok := vt.Health.Failure(member.Index(i), component)
			if !ok || !next.Lacks(&f.Health) {
				continue
			}
			if _, _, err := member.OpenHealth(f.Sealed, v.Swarm, r.Extract.Key); err == nil {
				return fmt.Errorf("the leader has omitted the failure of member %d: %s", i, f.Reason)
			}
		}
	}
	return nil
}

// decodePublish parses a publish decision without verifying its signature.
func decodePublish(sealed []byte) (w rollout.Publish, err error) {
	e, err := envelope.Decode(sealed, envelope.Publish)
	if err == nil {
		err = e.Open(rollout.PublishFormat, &w)
	}
	return w, err
}

// checkPublished returns an error unless the signers of new trust metadata may make its changes, as
// trust.Set.CheckNext defines, and the roster is validly signed. The error wraps consensus.ErrNotHere if
// a document is still missing.
//
// Only the leader can check this, before it appends the decision. Apply cannot read the metadata, and a
// voter that refused to sign the result would stop the swarm, because a decision cannot be undone.
func (vt *Voter) checkPublished(s *rollout.State, sealed []byte) error {
	w, err := decodePublish(sealed)
	if err != nil || w.Trust == s.Trust && w.Roster == s.Roster {
		return err
	}
	if w.ExpectTrust != s.Trust.Digest || w.ExpectRoster != s.Roster.Digest {
		// Apply would refuse it too, unless the expected documents were published in the meantime.
		return cmp.Or(s.Clone().Apply(s.Index+1, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindPublish, Publish: sealed, Time: s.Time}), rollout.ErrStale)
	}
	v := vt.Cluster.View()
	current, err := vt.loadTrust(v, s.Trust.Digest, nil)
	if err != nil && v.Trust.Ref() == w.Trust {
		current = v.Trust // signed on this laptop, whose node has checked it
	} else if err != nil {
		return err
	}
	next := current
	if w.Trust != current.Ref() {
		if next, err = vt.loadTrust(v, w.Trust.Digest, current.Bundle()); err != nil {
			return err
		}
	}
	if w.Roster != s.Roster {
		if _, err := vt.loadRoster(v, w.Roster, current, next); err != nil {
			return fmt.Errorf("member list rejected: %w", err)
		}
	}
	if w.Trust == s.Trust {
		return nil
	}
	if next.Ref() != w.Trust || string(canonical.Encode(next.Roles())) != string(canonical.Encode(w.Roles)) {
		return errors.New("the versions or the signing roles in the request do not match the trust metadata")
	}
	if err := current.CheckNext(next); err != nil {
		return err
	}
	for _, c := range s.Components {
		_, was := current.ReleaseByDigest(c.Active.Digest)
		if _, is := next.ReleaseByDigest(c.Active.Digest); was && !is {
			return fmt.Errorf("cannot remove %s %s, which is the active release; first run: starling rollback", c.Name, c.Active.Version)
		}
	}
	return nil
}
