package maintenance

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/join"
)

// An Exporting is a release that is being exported as a bundle. The caller must close it.
type Exporting struct {
	*bundle.Export
	held *inventory.Export
}

// Export creates a bundle of a release from the images in the slots and the cache. The bundle
// includes this node's trust metadata, so it is self-contained. The release's provenance is fetched
// from other members if necessary. If packs is true, the bundle also includes the local delta packs
// that lead to the release. Starling versions that do not support packs reject a bundle that
// contains them.
//
// Errors wrap model.ErrNoRelease, model.ErrNoImage or verified.ErrNoDocument. model.ErrNoImage
// means that a variant's image is missing; a robot has only the image of its own variant. If the
// trust metadata does not list the release, the error wraps the error from that check.
func (im *Images) Export(ctx context.Context, component, version string, packs bool) (*Exporting, error) {
	v := im.Cluster.ReadyView()
	if v == nil || v.Trust == nil {
		return nil, model.ErrNotReady
	}
	rel, err := im.releaseNamed(component, version)
	if err != nil {
		return nil, err
	}
	doc := rel.Encode()
	if _, err := v.Trust.VerifyRelease(doc); err != nil {
		return nil, fmt.Errorf("export %s: %w", releaseName(rel), err)
	}
	provenance, err := im.Documents.Get(ctx, join.ProvenanceDocument, rel.Provenance)
	if err != nil {
		return nil, fmt.Errorf("export %s: cannot get the release's provenance, because no member that imported it is reachable: %w", releaseName(rel), err)
	}
	held, err := im.Cache.OpenExport(ctx, v, rel, packs)
	if err != nil {
		return nil, err
	}
	out, err := bundle.NewExport(doc, provenance, v.Trust.Bundle().Encode(), held.Images, held.Packs)
	if err != nil {
		return nil, errors.Join(err, held.Close())
	}
	return &Exporting{out, held}, nil
}

// Close releases the images.
func (e *Exporting) Close() error { return e.held.Close() }
