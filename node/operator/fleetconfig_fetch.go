package operator

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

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
