package inventory

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// MinPackBytes is the minimum number of missing bytes for which a delta pack is built or downloaded.
// Below it, downloading the chunks is just as fast.
const MinPackBytes = 64 << 10

// A Pack describes the savings of a delta pack for one variant.
type Pack struct {
	Variant string
	Image   int64
	Missing int64 // bytes of the new image that the old image lacks
	Wire    int64 // transfer size of those bytes as chunks
	Fetch   int64 // transfer size with the pack, including chunks that it does not cover
	Text    string
}

// The values of Pack.Text.
const (
	packExists  = "the delta pack already exists"
	packUseless = "no delta pack: it would barely reduce the download"
	packServed  = "the delta pack is signed and served by this node"
)

// PackLogMessages gives the log message for each Pack.Text.
var PackLogMessages = map[string]string{
	packExists:  "the delta pack already exists",
	packUseless: "no delta pack created: it would save too little",
	packServed:  "signed the delta pack and started serving it",
}

// BuildPacks builds, signs and serves the delta packs from one release to another. It builds a pack
// for each variant of the newer release, and reports progress separately for each variant. It holds
// the lock only while storing a finished pack. Calls must not overlap.
func (s *Cache) BuildPacks(ctx context.Context, v *verified.View, key ed25519.PrivateKey, from, to *manifest.Release, progress func(done, total int64)) ([]Pack, error) {
	var out []Pack
	for i := range to.Variants {
		fresh := &to.Variants[i]
		old := VariantBefore(from, fresh)
		if old == nil || old.Manifest == fresh.Manifest {
			continue
		}
		p, err := s.makePack(ctx, v, key, old.Manifest, fresh.Manifest, progress)
		if err != nil {
			return nil, fmt.Errorf("delta pack from %s to %s%s: %w", from.Version, to.Version, human.VariantSuffix(fresh.Name), err)
		}
		p.Variant, p.Image = fresh.Name, int64(fresh.Bytes)
		out = append(out, *p)
	}
	return out, nil
}

// VariantBefore returns the variant of the old release that corresponds to v. This is the variant
// with the same name as v or, if the old release has only one variant, that variant.
func VariantBefore(old *manifest.Release, v *manifest.Variant) *manifest.Variant {
	return lists.FirstPointer(old.Variants, func(o manifest.Variant) bool { return o.Name == v.Name || len(old.Variants) == 1 })
}

// makePack builds one delta pack. It stores the pack only if the pack reduces the download size
// enough.
func (s *Cache) makePack(ctx context.Context, v *verified.View, key ed25519.PrivateKey, from, to manifest.Digest, progress func(done, total int64)) (*Pack, error) {
	if x, err := s.Notice(v, from, to); err == nil && s.servesPack(x.Pack) {
		return &Pack{Missing: int64(x.Covers), Wire: int64(x.Wire), Fetch: int64(x.Bytes), Text: packExists}, nil
	}
	defer s.Refs.Hold(from)()
	defer s.Refs.Hold(to)()
	old, err := s.Open(from)
	if err != nil {
		return nil, err
	}
	defer old.Close() //nolint:errcheck // open for reading only
	fresh, err := s.Open(to)
	if err != nil {
		return nil, err
	}
	defer fresh.Close() //nolint:errcheck // open for reading only
	dir, err := os.MkdirTemp(s.dir, TempPrefix)
	if err != nil {
		return nil, fmt.Errorf("build a delta pack: %w", err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the next start removes what is left
	b, err := buildPack(ctx, old, fresh, filepath.Join(dir, delta.PackFile), progress)
	if err != nil {
		return nil, err
	}
	fetch, useful := FetchBytes(b)
	p := &Pack{Missing: b.Missing, Wire: b.Wire, Fetch: fetch}
	if !useful {
		p.Text = packUseless
		return p, nil
	}
	p.Text = packServed
	done, err := s.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	return p, s.StorePack(ctx, v, key, dir, delta.Notice{From: from, To: to, Bytes: uint64(b.Pack), Covers: uint64(b.Covered), Wire: uint64(b.Saved)})
}

// FetchBytes returns how much a robot downloads, and whether the pack saves enough to be used for that.
func FetchBytes(s delta.Stats) (bytes int64, withPack bool) {
	bytes = s.Wire - s.Saved + s.Pack
	if s.Missing < MinPackBytes || s.Covered == 0 || bytes*1000 > s.Wire*delta.WorthPermille {
		return s.Wire, false
	}
	return bytes, true
}

// servesPack reports whether a pack is served from the cache or by a component that used it.
func (s *Cache) servesPack(d manifest.Digest) bool {
	return slices.ContainsFunc(s.slots, func(r *Slots) bool { return r.usedPack(d) != nil }) || s.At(d) != nil
}

func buildPack(ctx context.Context, old, fresh delta.Image, path string, progress func(done, total int64)) (delta.Stats, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return delta.Stats{}, fmt.Errorf("build a delta pack: %w", err)
	}
	s, err := delta.Build(ctx, old, fresh, f, progress)
	if err == nil {
		err = f.Sync()
	}
	return s, errors.Join(err, f.Close())
}

// StorePack moves the pack in dir into the cache, serves it, and signs its notice. The caller must
// hold the lock.
func (s *Cache) StorePack(ctx context.Context, v *verified.View, key ed25519.PrivateKey, dir string, notice delta.Notice) error {
	m, err := bundle.BuildImage(ctx, dir, nil)
	if err != nil {
		return err
	}
	notice.Format, notice.Pack = delta.NoticeFormat, m.Digest()
	place, _ := s.Paths(notice.Pack)
	if _, err := os.Stat(place); errors.Is(err, fs.ErrNotExist) && !s.IsPooled(notice.Pack) {
		if err := os.Rename(dir, place); err != nil {
			return fmt.Errorf("store a delta pack: %w", err)
		}
		if err := durable.SyncDir(s.dir); err != nil {
			return err
		}
		if _, err := s.docs.Put(join.ManifestDocument, m.Encode()); err != nil {
			return err
		}
		if err := s.Serve(notice.Pack); err != nil {
			return err
		}
	}
	sealed := notice.Seal(v.Root, key).Encode()
	if _, err := OpenNotice(v, sealed, notice.From, notice.To); err != nil {
		return fmt.Errorf("this node's operator key cannot sign delta packs for this swarm: %w", err)
	}
	return s.docs.Replace(join.DeltaDocument, sealed)
}

// ApplyPack writes the chunks of img that a downloaded pack produces from the image old.
func ApplyPack(ctx context.Context, x *delta.Notice, pack, old, img *store.Image, progress func(done, total int64)) (delta.Applied, error) {
	p, err := delta.Open(delta.NewReader(pack), int64(x.Bytes))
	if err != nil {
		return delta.Applied{}, err
	}
	a, err := p.Apply(ctx, old, img, progress)
	if err != nil {
		return a, err
	}
	_, _, err = img.CopyFrom(img) // the pack produces each repeated chunk only once
	return a, err
}

// Notice returns the verified, locally stored notice of the pack between two images.
func (s *Cache) Notice(v *verified.View, from, to manifest.Digest) (*delta.Notice, error) {
	data, err := s.docs.Get(join.DeltaDocument, delta.Name(from, to))
	if err != nil {
		return nil, err
	}
	return OpenNotice(v, data, from, to)
}

// OpenNotice verifies the notice of a pack between two images.
func OpenNotice(v *verified.View, data []byte, from, to manifest.Digest) (*delta.Notice, error) {
	if v.Trust == nil {
		return nil, errNoTrust
	}
	return delta.OpenNotice(data, v.Root, v.Trust.Roles().Plan, from, to)
}

var errNoTrust = fmt.Errorf("%w: no trust metadata to verify the delta pack", verified.ErrNoDocument)
