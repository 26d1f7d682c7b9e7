package maintenance

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/model"
)

// A StoreView lists the images that this node stores outside its slots, oldest first.
type StoreView struct {
	Schema string        `json:"schema"`
	Free   int64         `json:"free_bytes"` // on the disk of the node's state directory
	Disk   int64         `json:"disk_bytes"`
	Images []StoredImage `json:"images"`
}

// A StoredImage is an image or delta pack that a node stores outside its slots.
type StoredImage struct {
	Image    manifest.Digest `json:"image"`
	Releases []string        `json:"releases"` // such as "app 1.2 mk1": each variant with this image, or the two releases of a pack
	Pack     bool            `json:"pack"`
	Bytes    int64           `json:"bytes"` // size on disk; data that images share counts for one of them
	Since    time.Time       `json:"since"`
	Served   bool            `json:"served"`
	// Needed explains why the image is needed. If it is empty, the image may be garbage collected.
	Needed   string `json:"needed,omitempty"`
	required bool   // the image may not be removed manually either
	obsolete bool   // see inventory.Use
}

// name returns the image's name for messages.
func (s *StoredImage) name() string {
	if len(s.Releases) == 0 {
		return "image " + s.Image.Short()
	}
	return human.ImageNames(s.Releases, " and ")
}

func (v *StoreView) bytes() int64 {
	return lists.Sum(v.Images, func(s StoredImage) int64 { return s.Bytes })
}

// Stored lists the images in the cache.
func (im *Images) Stored() (*StoreView, error) {
	v := im.Cluster.ReadyView()
	if v == nil {
		return nil, model.ErrNotReady
	}
	out := &StoreView{Schema: model.StoreSchema, Images: []StoredImage{}}
	var err error
	if out.Free, out.Disk, err = store.Disk(string(im.Cluster.Dir)); err != nil {
		return nil, err
	}
	all, _, err := im.Cache.List()
	if err != nil {
		return nil, err
	}
	uses, unknown := im.Cache.Uses(v, im.Cluster.Releases, im.needs(v), all), im.Cache.MissingRelease(v.Order)
	for _, d := range all {
		s := StoredImage{Image: d, Releases: []string{}, Served: im.Cache.At(d) != nil, Needed: unknown}
		if u := uses[d]; u != nil {
			s.Releases, s.Pack, s.Needed, s.required, s.obsolete = u.Names, u.Pack, u.Reason, u.Required, u.Obsolete
		}
		if im.Cache.Refs.InUse(d) && !s.required {
			s.Needed, s.required = "in use by an export or a delta pack build", true
		}
		if s.Since, err = im.Cache.Since(d); err != nil {
			return nil, fmt.Errorf("inspect image %s: %w", d.Short(), err)
		}
		s.Since = s.Since.UTC()
		out.Images = append(out.Images, s)
	}
	slices.SortStableFunc(out.Images, func(a, b StoredImage) int { return a.Since.Compare(b.Since) })
	counted := map[manifest.Digest]bool{}
	for _, needed := range []bool{true, false} { // shared chunks count for the image that would be removed last
		for i := range slices.Backward(out.Images) {
			if s := &out.Images[i]; needed == (s.Needed != "") && err == nil {
				s.Bytes, err = im.Cache.Size(s.Image, counted)
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("measure the images: %w", err)
	}
	return out, nil
}

// releaseNamed finds a release whose document is stored locally. If two unsigned releases have the
// same name, it returns the release with the higher counter.
func (im *Images) releaseNamed(component, version string) (*manifest.Release, error) {
	found := im.Cluster.Releases.Named(im.Cluster.ReadyView(), component, version)
	if found == nil {
		return nil, fmt.Errorf("%w: %s %s is not stored on this node", model.ErrNoRelease, component, version)
	}
	return found, nil
}

// releaseName returns a release's name for messages, such as "app 1.2".
func releaseName(r *manifest.Release) string { return r.Component + " " + r.Version }
