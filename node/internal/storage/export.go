package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/join"
)

// An Exporting is a release on its way out of the node as a bundle. Close it.
type Exporting struct {
	*bundle.Export
	held *images.Export
}

// Export makes a bundle of a release from the images that are here, in slots or beside
// them, with the trust metadata of this node: whoever has the file needs nothing else.
// With packs, those that lead to the release and are here go along; a Starling from
// before that refuses a file with any.
// The builder's word for the release is asked of other members if it is not here.
// Errors are ErrNoRelease, ErrNoImage if a variant's image is not here (a robot has
// its own only), ErrNoDocument, or those of trust metadata that does not list it.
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
		return nil, fmt.Errorf("export %s: %w", called(rel), err)
	}
	provenance, err := im.Documents.Get(ctx, join.ProvenanceDocument, rel.Provenance)
	if err != nil {
		return nil, fmt.Errorf("export %s: who built it is known where it was imported, and no such member is in reach: %w", called(rel), err)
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

// Close frees the images.
func (e *Exporting) Close() error { return e.held.Close() }
