package maintenance

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

// imageName returns the image's name for messages.
func imageName(s *model.StoredImage) string {
	if len(s.Releases) == 0 {
		return "image " + s.Image.Short()
	}
	return human.ImageNames(s.Releases, " and ")
}

// A listing adds to a StoreView which images may not be removed manually either, which are obsolete
// (see inventory.Use), and which are kept only for a running command.
type listing struct {
	*model.StoreView
	required, obsolete, reserved map[manifest.Digest]bool
}

func (v listing) bytes() int64 {
	return lists.Sum(v.Images, func(s model.StoredImage) int64 { return s.Bytes })
}

// Stored lists the images in the cache.
func (im *Images) Stored() (*model.StoreView, error) {
	l, err := im.list()
	return l.StoreView, err
}

func (im *Images) list() (listing, error) {
	v := im.Cluster.ReadyView()
	if v == nil {
		return listing{}, nodeerr.ErrNotReady
	}
	out := listing{&model.StoreView{Schema: model.StoreSchema, Images: []model.StoredImage{}}, map[manifest.Digest]bool{}, map[manifest.Digest]bool{}, map[manifest.Digest]bool{}}
	var err error
	if out.Free, out.Disk, err = store.Disk(string(im.Cluster.Dir)); err != nil {
		return listing{}, err
	}
	all, _, err := im.Cache.List()
	if err != nil {
		return listing{}, err
	}
	uses, unknown := im.Cache.Uses(v, im.Cluster.Releases, im.needs(v), all), im.Cache.MissingRelease(v.Order)
	for _, d := range all {
		s := model.StoredImage{Image: d, Releases: []string{}, Served: im.Cache.At(d) != nil, Needed: unknown}
		if u := uses[d]; u != nil {
			s.Releases, s.Pack, s.Needed, out.required[d], out.obsolete[d] = u.Names, u.Pack, u.Reason, u.Required, u.Obsolete
		}
		if im.Cache.Refs.InUse(d) && !out.required[d] {
			s.Needed, out.required[d] = "in use by an export or a delta pack build", true
		}
		if s.Needed == "" && im.Cache.IsReserved(d) {
			s.Needed, out.reserved[d] = "in use by a running command", true
		}
		if s.Since, err = im.Cache.Since(d); err != nil {
			return listing{}, fmt.Errorf("inspect image %s: %w", d.Short(), err)
		}
		s.Since = s.Since.UTC()
		out.Images = append(out.Images, s)
	}
	slices.SortStableFunc(out.Images, func(a, b model.StoredImage) int { return a.Since.Compare(b.Since) })
	counted := map[manifest.Digest]bool{}
	for _, needed := range []bool{true, false} { // shared chunks count for the image that would be removed last
		for i := range slices.Backward(out.Images) {
			if s := &out.Images[i]; needed == (s.Needed != "") && err == nil {
				s.Bytes, err = im.Cache.Size(s.Image, counted)
			}
		}
	}
	if err != nil {
		return listing{}, fmt.Errorf("measure the images: %w", err)
	}
	return out, nil
}

// releaseNamed finds a release whose document is stored locally. If two unsigned releases have the
// same name, it returns the release with the higher counter.
func (im *Images) releaseNamed(component, version string) (*manifest.Release, error) {
	found := im.Cluster.Releases.Named(im.Cluster.ReadyView(), component, version)
	if found == nil {
		return nil, fmt.Errorf("%w: %s %s is not stored on this node", nodeerr.ErrNoRelease, component, version)
	}
	return found, nil
}

// releaseName returns a release's name for messages, such as "app 1.2".
func releaseName(r *manifest.Release) string { return r.Component + " " + r.Version }
