package maintenance

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// needs returns the reasons for keeping releases.
func (im *Images) needs(v *verified.View) *inventory.Needs {
	var concurrent []*order.Rollout
	for _, w := range im.Plans.ConcurrentViews(v) {
		concurrent = append(concurrent, w.Order.Rollout)
	}
	return im.Cache.Needs(v, im.Cluster.Releases, concurrent)
}

// Seeded returns the signed releases that describe the served images; see inventory.Cache.Seeded.
func (im *Images) Seeded(v *verified.View) []trust.Listed {
	return im.Cache.Seeded(v, im.Cluster.Releases)
}

// MarkInUse sets InUse for each release in the list, and returns the list.
func (im *Images) MarkInUse(list *model.Releases) *model.Releases {
	if v := im.Cluster.ReadyView(); v != nil {
		needs := im.needs(v)
		for i, r := range list.Releases {
			list.Releases[i].InUse = needs.InUse(r.Component, r.Digest)
		}
	}
	return list
}

// DocumentsInUse returns the documents of a kind that belong to a served image or to a release in
// use. Without this protection, the releases of a frequently updated component would evict the
// documents of a rarely updated one, and its image could not be served after a restart.
func (im *Images) DocumentsInUse(k join.DocumentKind) map[manifest.Digest]bool {
	if k != join.ManifestDocument && k != join.ReleaseDocument && k != join.ProvenanceDocument {
		return nil
	}
	inUse := map[manifest.Digest]bool{} // of all three kinds, whose digests differ
	var releases []manifest.Digest
	if v := im.Cluster.ReadyView(); v != nil {
		releases = slices.Collect(im.needs(v).Releases())
	}
	for _, image := range im.Cache.Held() {
		inUse[image] = true
		if with := im.Cluster.Releases.WithImage(image); len(with) > 0 {
			releases = append(releases, with[len(with)-1].Ref.Digest)
		}
	}
	for _, d := range releases {
		inUse[d] = true
		if rel := im.Cluster.Releases.Get(d); rel != nil {
			inUse[rel.Provenance] = true
			for _, variant := range rel.Variants {
				inUse[variant.Manifest] = true
			}
		}
	}
	return inUse
}
