package operator

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/api"
)

// ConfigVariant writes a sealed fleet configuration into the empty directory dir. It returns the only
// variant of the release, whose component must be [fleetconfig.Component].
func ConfigVariant(doc *fleetconfig.Document, dir string) (bundle.VariantSpec, error) {
	data, err := doc.Encode()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, fleetconfig.File), data, 0o600)
	}
	if err != nil {
		return bundle.VariantSpec{}, fmt.Errorf("build the fleet configuration: %w", err)
	}
	return bundle.VariantSpec{Name: "all", Path: dir, Driver: fleetconfig.Component, Requires: fleetconfig.Requirements(data)}, nil
}

// FetchConfig returns the document of a published release of the fleet configuration, verified
// against the trust metadata. For the zero release it returns nil, which is the empty configuration.
func (v *Operator) FetchConfig(ctx context.Context, release manifest.Ref) (*fleetconfig.Document, error) {
	if release.IsZero() {
		return nil, nil
	}
	data, err := v.Client.FleetConfig(ctx, release.Version)
	if err != nil {
		return nil, err
	}
	rel, _, err := v.FetchRelease(ctx, release)
	if err != nil {
		return nil, err
	}
	m, err := v.Manifest(ctx, rel.Variants[0].Manifest)
	if err != nil {
		return nil, err
	}
	if !isWholeImage(data, m) {
		return nil, fmt.Errorf("%s from the agent: %w", rel.Describe(), manifest.ErrDigest)
	}
	return fleetconfig.Decode(data)
}

// isWholeImage reports whether data is the content of an image that has only one file.
func isWholeImage(data []byte, m *manifest.Manifest) bool {
	for _, c := range m.Chunks {
		if len(data) < int(c.Bytes) || manifest.Sum(data[:c.Bytes]) != c.Digest {
			return false
		}
		data = data[c.Bytes:]
	}
	return len(data) == 0
}

// secretsCheckTimeout bounds the delay that the check for restored secrets adds to a rollback.
const secretsCheckTimeout = 5 * time.Second

// warnRestoredSecrets warns if a rollback of the settings restores secrets that were rotated or removed.
// It never prevents the rollback.
func (v *Operator) warnRestoredSecrets(ctx context.Context, from, to manifest.Ref) {
	ctx, cancel := context.WithTimeout(ctx, secretsCheckTimeout)
	defer cancel()
	restored, err := v.FetchConfig(ctx, to)
	var current *fleetconfig.Document
	if err == nil && len(fleetconfig.Retired(restored, nil)) > 0 {
		current, err = v.FetchConfig(ctx, from)
	}
	if err != nil {
		v.warn("cannot check whether this rollback restores a secret that was rotated: %s", api.ProblemOf(err).Reason)
	} else if names := fleetconfig.Retired(restored, current); len(names) > 0 {
		v.warn("this rollback restores the earlier value of %s, rotated or removed since %s: %s. That value may be revoked or leaked. "+
			"To keep the current secrets, correct the settings instead, and run: starling config apply",
			human.Count(len(names), "secret"), fleetconfig.DescribeVersion(to.Version), human.JoinFirst(names, 8, ", "))
	}
}
