package swarmdir

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// TrustBundle returns the node's trust metadata or the trust metadata that was last signed on this
// machine, whichever is newer.
func (h Dir) TrustBundle() (*trust.Bundle, error) {
	var best *trust.Bundle
	var newest *trust.Set
	for _, path := range []string{h.Path("node", "trust"), h.Path("trust")} {
		data, err := bounded.ReadFile(path, "trust metadata", trust.MaxBundleBytes)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the trust metadata: %w", err)
		}
		b, err := trust.DecodeBundle(data)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		s, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path, err)
		}
		if newest == nil || s.Ref().Timestamp > newest.Ref().Timestamp {
			best, newest = b, s
		}
	}
	if best == nil {
		return nil, problem.New(api.Usage, "select the swarm directory with --dir, or start the agent: starling agent", "no trust metadata in %s", h)
	}
	return best, nil
}

// Trust is like TrustBundle, but opens the metadata.
func (h Dir) Trust() (*trust.Set, error) {
	b, err := h.TrustBundle()
	if err != nil {
		return nil, err
	}
	return trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
}
