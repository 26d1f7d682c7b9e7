package ownersign

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A signFunc signs a change of the trust metadata.
type signFunc func(trust.Signers) (*trust.Bundle, error)

// Sign calls sign with the given keys, and decides whether external keys sign digests, which older
// members cannot verify. If that is uncertain, they sign digests only if they cannot sign the whole
// document, or if base already has a digest signature.
func Sign(ctx context.Context, c *cli.Env, base *trust.Bundle, keys trust.Signers, sign signFunc) (*trust.Bundle, error) {
	if c.Keys().Signer == "" {
		return sign(keys)
	}
	_, all, err := inspect(ctx, c)
	if err != nil {
		return nil, err
	}
	obstacle, remedy, doubt := "", operator.UpgradeHint, "any member"
	switch {
	case all == nil:
	case all.Signing == nil:
		obstacle, remedy = "the agent runs an older version of Starling", "restart the agent"
	case all.Signing.Level < feature.DigestSignatures:
		obstacle = fmt.Sprintf("a shorter message requires feature level %d", feature.DigestSignatures)
	case len(all.Signing.Older) > 0:
		obstacle, remedy = "members with an older version of Starling cannot verify a shorter message: "+names(all.Signing.Older), "update or revoke those members"
	default:
		doubt = names(all.Signing.Unknown)
	}
	keys.Digests = obstacle == "" && (doubt == "" || base.Format == trust.DigestFormat)
	b, err := sign(keys)
	switch failed := tooLong(ctx, err); {
	case failed == nil:
		return b, err
	case obstacle != "":
		return nil, &lengthError{problem.New(api.Refused, "if the signer limits the size, sign with an owner's key file for now, and "+remedy,
			"%s (the message has %d bytes; %s)", problem.Of(err).Reason, failed.Bytes, obstacle)}
	}
	keys.Digests = true
	if b, err = sign(keys); err == nil {
		c.Warn("the signer could sign only a digest of the trust metadata. If %s runs an older version of Starling, it gets no updates until an owner runs starling key renew while it is online.", doubt)
	}
	return b, err
}

func names(members []member.ID) string {
	return human.JoinFirst(lists.Strings(members), 4, ", ")
}

// tooLong returns the signer's error in err if the size of the message may be its cause, or nil.
func tooLong(ctx context.Context, err error) *trust.SignerError {
	if e, ok := errors.AsType[*trust.SignerError](err); ok && e.Bytes > trust.PortableMessageBytes && ctx.Err() == nil {
		return e
	}
	return nil
}

// A lengthError means that a signer has failed on a long message, and may not sign a digest.
type lengthError struct{ error }

// Unwrap returns the problem to display.
func (e *lengthError) Unwrap() error { return e.error }

// Publish returns trust metadata that lists rel, and omits the releases that have become obsolete.
func Publish(ctx context.Context, c *cli.Env, set *trust.Set, rel *manifest.Release, keys trust.Signers, now time.Time) (*trust.Bundle, error) {
	if l, _ := set.Release(rel.Component, rel.Version); l.Ref == rel.Ref() {
		return set.Bundle(), nil
	}
	without := func(remove []trust.Listed) (*trust.Bundle, error) {
		return Sign(ctx, c, set.Bundle(), keys, func(keys trust.Signers) (*trust.Bundle, error) {
			return trust.Replace(set.Bundle(), remove, []*manifest.Release{rel}, keys, now)
		})
	}
	remove, err := obsolete(ctx, c, set, rel, trust.RecentReleases)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(set.Releases(), func(l trust.Listed) bool { return IsGenerated(l.Ref) }) {
		tries, err := obsolete(ctx, c, set, rel, RecentGenerated)
		if err != nil {
			return nil, err
		}
		remove = append(remove, slices.DeleteFunc(tries, func(l trust.Listed) bool { return !IsGenerated(l.Ref) || slices.Contains(remove, l) })...)
	}
	b, refusal := without(remove)
	if _, ok := errors.AsType[*lengthError](refusal); !ok || c.Keys().Signer == "ssh-agent" { // its limit is far higher
		return b, refusal
	}
	// The shortest list may fit, so that the swarm can still ship the update of Starling itself.
	more, err := obsolete(ctx, c, set, rel, 1)
	if err != nil || slices.Equal(more, remove) {
		return nil, errors.Join(refusal, err)
	}
	if b, err = without(more); err == nil {
		c.Warn("removed %d unused releases from the list, because the signer could not sign the whole list. To avoid this, %s", len(more), operator.UpgradeHint)
	}
	return b, err
}

// ExcludesMembers reports whether set has a digest signature that some member cannot verify.
func ExcludesMembers(ctx context.Context, c *cli.Env, set *trust.Set) (bool, error) {
	if set.Bundle().Format != trust.DigestFormat {
		return false, nil
	}
	_, all, err := inspect(ctx, c)
	return all != nil && all.Signing != nil && len(all.Signing.Older) > 0, err
}

// WarnOfReuse warns if the trust metadata cannot rule out that the version of rel was used before.
func WarnOfReuse(c *cli.Env, set *trust.Set, rel *manifest.Release) {
	if _, listed := set.Release(rel.Component, rel.Version); !listed && set.MayBeForgotten(rel.Component, rel.Version) {
		c.Warn("cannot check whether a very old release of %s also had the version %s. Versions that increase are always checked.", rel.Component, rel.Version)
	}
}
