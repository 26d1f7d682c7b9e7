package maintenance

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// addPacks appends a summary of the packs to i.Text.
func addPacks(i *model.Import) {
	if i.Packs > 0 {
		i.Text += fmt.Sprintf("; delta packs imported: %d", i.Packs)
	}
	if len(i.Refused) > 0 {
		i.Text += fmt.Sprintf("; delta packs rejected: %d (%v), so robots download the changed chunks instead", len(i.Refused), i.Refused[0])
	}
}

// Import stores the images of a .star file and serves them to other members. It also adopts the
// file's trust metadata if that is newer than this node's. Data that the node already has is
// verified, and replaced if it is damaged. Import works on every node, and nearby robots then download the
// release from that node.
//
// Delta packs are imported before the images, so that robots find them as soon as they can
// download. If disk space may be too short for the images, the packs are imported afterwards. Packs
// with an unknown signer are tried again after the file's trust metadata is adopted.
func (im *Images) Import(ctx context.Context, path string) (*model.Import, error) {
	if !im.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	done, err := im.Cache.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	b, err := bundle.Open(path)
	if err != nil {
		return nil, err
	}
	rel := b.Release()
	progress, end := im.operations.begin("import", path)
	defer end()
	var before, total int64 // bytes of the variants imported so far, and of all variants
	for _, v := range rel.Variants {
		total += int64(v.Bytes)
	}
	if room, err := im.Cache.SpaceNeeded(b); err != nil {
		return nil, errors.Join(err, b.Close())
	} else if store.Admit(im.Cluster.Dir.Path("images"), room, im.ReserveBytes) == nil {
		im.Cache.ImportPacks(ctx, im.Cluster.View(), b)
	}
	importImage := im.Cache.Import
	if b.Thin() {
		importImage = im.Cache.ImportThin
	}
	for _, v := range rel.Variants {
		img, err := b.Image(v.Manifest)
		if err == nil {
			err = importImage(ctx, img, func(done int64) { progress(before+done, total) })
			before += int64(v.Bytes)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("import %s%s: %w", rel.Describe(), human.VariantSuffix(v.Name), err), b.Close())
		}
	}
	if _, err := im.Cluster.Docs.Put(join.ReleaseDocument, b.ReleaseBytes()); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	if _, err := im.Cluster.Docs.Put(join.ProvenanceDocument, b.ProvenanceBytes()); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	if md := b.Metadata(); len(md) > 0 {
		offer := im.Cluster.Keeper.Offer
		if im.Cluster.OperatorNode {
			offer = im.Cluster.Keeper.OfferLocal
		}
		if err := im.checkRemovals(rel, md); err != nil {
			return nil, errors.Join(fmt.Errorf("trust metadata in %s: %w", path, err), b.Close())
		}
		if err := offer(ctx, &join.MetaReply{Trust: md}); err != nil && !im.isSuperseded(err, b.ReleaseBytes()) {
			return nil, errors.Join(fmt.Errorf("trust metadata in %s: %w", path, err), b.Close())
		}
	}
	out := &model.Import{Release: rel, Text: rel.Describe() + " is imported, and robots can now download it from this machine"}
	out.Packs, out.Refused = im.Cache.ImportPacks(ctx, im.Cluster.View(), b)
	addPacks(out)
	im.Log.Info("release imported", "release", rel.Describe(), "packs", out.Packs)
	if len(out.Refused) > 0 {
		im.Log.Warn("ignoring delta packs", "release", rel.Describe(), "err", errors.Join(out.Refused...))
	}
	im.History.Record(model.Event{Kind: "imported", Release: rel.Version, Text: out.Text})
	return out, b.Close()
}

// checkRemovals refuses a release that has left the list. It also refuses newer trust metadata that
// omits a release in use, which a machine without contact with the swarm may have removed as obsolete.
func (im *Images) checkRemovals(rel *manifest.Release, metadata []byte) error {
	v := im.Cluster.ReadyView()
	if v == nil || v.Trust == nil {
		return nil
	}
	if v.Trust.Removed(rel.Component, rel.Version) {
		return fmt.Errorf("%w: %s has been removed from the list of releases; ship its files with a new version", nodeerr.ErrRequest, rel.Describe())
	}
	b, err := trust.DecodeBundle(metadata)
	if err != nil || !im.Cluster.OperatorNode {
		return nil // the keeper reports invalid metadata, and only an operator's node publishes it
	}
	next, err := trust.Open(v.Root, b, v.Trust.Bundle(), v.TimeFloor())
	if err != nil {
		return nil
	}
	needs := im.needs(v)
	for _, l := range v.Trust.Releases() {
		d := l.Ref.Digest
		if _, listed := next.ReleaseByDigest(d); needs.Requires(d) && !listed && !next.Withdrawn(d) {
			return fmt.Errorf("%w: it omits %s %s, which is in use (%s); sign the file again on a machine whose agent is connected to the swarm",
				nodeerr.ErrRequest, l.Component, l.Ref.Version, needs.InUse(l.Component, d))
		}
	}
	return nil
}

// isSuperseded reports whether err is harmless for an import. Two conditions must hold. First, err
// means that the bundle's trust metadata is older than this node's or has forked from it. Second,
// this node's own metadata lists the release.
func (im *Images) isSuperseded(err error, release []byte) bool {
	if !errors.Is(err, trust.ErrRollback) && !errors.Is(err, trust.ErrFork) {
		return false
	}
	_, err = im.Cluster.View().Trust.VerifyRelease(release)
	return err == nil
}

// Export creates a bundle of a release from the images in the slots and the cache. The bundle
// includes this node's trust metadata, so it is self-contained. The release's provenance is fetched
// from other members if necessary. If packs is true, the bundle also includes the local delta packs
// that lead to the release. Starling versions that do not support packs reject a bundle that
// contains them. The Closer releases the images.
//
// Errors wrap nodeerr.ErrNoRelease, nodeerr.ErrNoImage or verified.ErrNoDocument. nodeerr.ErrNoImage
// means that a variant's image is missing; a robot has only the image of its own variant. If the
// trust metadata does not list the release, the error wraps the error from that check.
func (im *Images) Export(ctx context.Context, component, version string, packs bool) (*bundle.Export, io.Closer, error) {
	v := im.Cluster.ReadyView()
	if v == nil || v.Trust == nil {
		return nil, nil, nodeerr.ErrNotReady
	}
	rel, err := im.releaseNamed(component, version)
	if err != nil {
		return nil, nil, err
	}
	doc := rel.Encode()
	if _, err := v.Trust.VerifyRelease(doc); err != nil {
		return nil, nil, fmt.Errorf("export %s: %w", releaseName(rel), err)
	}
	provenance, err := im.Documents.Get(ctx, join.ProvenanceDocument, rel.Provenance)
	if err != nil {
		return nil, nil, fmt.Errorf("export %s: cannot get the release's provenance, because no member that imported it is reachable: %w", releaseName(rel), err)
	}
	held, err := im.Cache.OpenExport(ctx, v, rel, packs)
	if err != nil {
		return nil, nil, err
	}
	out, err := bundle.NewExport(doc, provenance, v.Trust.Bundle().Encode(), held.Images, held.Packs)
	if err != nil {
		return nil, nil, errors.Join(err, held.Close())
	}
	return out, held, nil
}
