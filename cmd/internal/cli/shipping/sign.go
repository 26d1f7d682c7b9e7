package shipping

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/cli/keychange"
	"github.com/starling-swarm/starling/cmd/internal/cli/ownersign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// SignResult is the output of "starling release sign".
type SignResult struct {
	Schema    string           `json:"schema"`
	File      string           `json:"file"`
	Release   node.ReleaseName `json:"release"`
	Published bool             `json:"published"` // the voters have accepted the new trust metadata
	Text      string           `json:"text"`
}

// Sign publishes the release in a .star file under the owner's key.
func Sign(ctx context.Context, c *cli.Env, file string) (*SignResult, error) {
	return signExpected(ctx, c, file, nil)
}

// signExpected is like Sign, but signs nothing unless the file has the release that the user has confirmed. Another
// command may have replaced the file during the prompt. confirmed may be nil.
func signExpected(ctx context.Context, c *cli.Env, file string, confirmed *manifest.Release) (*SignResult, error) {
	b, err := bundle.Open(file)
	if err != nil {
		return nil, err
	}
	rel := b.Release()
	if err := b.Close(); err != nil {
		return nil, err
	}
	if confirmed != nil && rel.Ref() != confirmed.Ref() {
		return nil, problem.New(api.Refused, "run the command again", "nothing was signed: another command has replaced %s since its plan was shown", file)
	}
	t, err := keychange.LoadCurrent(ctx, c)
	if err != nil {
		return nil, err
	}
	next, err := publish(ctx, c, t, file, rel)
	if err != nil {
		return nil, err
	}
	out := &SignResult{
		Schema: "starling.signed/v1", File: file, Text: "the local node is not running and gets the signature when the file is imported",
		Release: cli.NameOf(rel),
	}
	// Publish before the file is marked as signed, so that the swarm resolves a conflict between
	// two laptops first.
	if t.Client != nil {
		done, err := c.NewOperator(t.Client).Publish(ctx, next)
		if err != nil {
			return nil, err
		}
		out.Published, out.Text = done.Published, done.Text
	}
	if err := safefile.Replacing(safefile.Resolve(file), safefile.HiddenPrefix, func() error { return bundle.SetMetadata(file, next.Encode()) }); err != nil {
		return nil, err
	}
	return out, safefile.Write(t.Home.Path("trust"), next.Encode(), 0o600)
}

// renewWithin is how long before its expiry the trust metadata is renewed even if it is unchanged.
// The metadata is valid for 30 days.
const renewWithin = 15 * 24 * time.Hour

// publish returns trust metadata that lists the release, signed with the owner's and the operator's
// key. If the release is already listed, publish returns the metadata unchanged. The exception is
// metadata that is about to expire, which publish renews with the operator's key.
func publish(ctx context.Context, c *cli.Env, t *keychange.Current, file string, rel *manifest.Release) (*trust.Bundle, error) {
	h, base, set, s := t.Home, t.Bundle, t.Set, t.Status
	if t.Client != nil {
		if err := (&operator.Operator{Client: t.Client, Status: s}).CheckNeeds(ctx, len(rel.Needs)); err != nil {
			return nil, err
		}
	}
	now, err := c.SigningTime(time.Now(), set, s)
	if err != nil {
		return nil, err
	}
	l, listed := set.Release(rel.Component, rel.Version)
	if listed = listed && l.Ref == rel.Ref(); listed && set.Expires().Sub(now) < renewWithin {
		operator, err := c.Keys().Open(h, trust.RoleOperator)
		if err != nil {
			return nil, err
		}
		return trust.Renew(base, trust.Signers{Operator: []ed25519.PrivateKey{operator}}, now)
	}
	ownersign.WarnOfReuse(c, set, rel)
	if alone, err := cosign.SignsAlone(c, h, set); err != nil {
		return nil, err
	} else if !alone && listed {
		return base, nil
	} else if !alone {
		return cosign.CollectRelease(ctx, c, h, set, file, rel, now)
	}
	owners, err := c.Keys().OpenOwner(ctx, h, slices.Concat(set.Owner().Keys, set.ReleaseKeys()))
	if err != nil {
		return nil, err
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{External: owners, Operator: []ed25519.PrivateKey{operator}}
	return ownersign.Publish(ctx, c, set, rel, signers, now)
}

// isPublished reports whether the swarm already has an owner's signature on rel that needs no
// renewal. If so, shipping rel needs neither the owner's key nor write access to the release file.
func isPublished(ctx context.Context, v *operator.Operator, rel *manifest.Release, now time.Time) (bool, error) {
	l, ok := v.Trust.Release(rel.Component, rel.Version)
	if !ok || l.Ref != rel.Ref() || v.Trust.Expires().Sub(now) < renewWithin {
		return false, nil
	}
	all, err := v.Client.Releases(ctx)
	if err != nil {
		return false, fmt.Errorf("list the signed releases: %w", err)
	}
	return all.Trust.Published, nil
}
