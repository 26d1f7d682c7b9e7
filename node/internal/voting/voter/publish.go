package voter

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/rollout"
)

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
