package verified

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/node/join"
)

// ErrNoDocument is returned for a document that is not stored locally. Request it from another
// member.
var ErrNoDocument = errors.New("node: document not found")

const (
	// evictionGrace protects a new document from eviction, until a kind has graceOverflow times its
	// limit. A thousand robots that join within a minute produce several hundred rosters.
	evictionGrace = time.Minute
	graceOverflow = 8
	// rosterHistoryBytes is the space in which small rosters may exceed their limit.
	rosterHistoryBytes = 512 << 10
	// manifestBytes is the space for unused manifests, of which at least minManifests are kept.
	manifestBytes, minManifests = 32 << 20, 16
	// touchInterval is the minimum time between updates of a document's last-use time.
	touchInterval = 24 * time.Hour
)

// maxDocs returns the maximum number of stored documents of one kind. The least recently used
// documents are evicted first. The limit is high for releases and manifests, because local images
// and intermediate releases depend on these documents.
func maxDocs(k join.DocumentKind) int {
	switch k {
	case join.ReleaseDocument, join.ManifestDocument, join.ProvenanceDocument:
		return 1024
	case join.TrustDocument, join.RosterDocument:
		return 8
	}
	return 64
}

// Documents is a content-addressed store of small documents, for this node and for other members.
// It has one directory per kind and one file per document. Being stored does not make a document
// trusted: every user must verify it.
type Documents struct {
	dir     string
	lineage *lineage
	shared  *sharedState
}

// sharedState is the state that all copies of a Documents share.
type sharedState struct {
	releasesStored atomic.Uint64 // counts the release documents written, to invalidate a catalog
	inUse          func(join.DocumentKind) map[manifest.Digest]bool
}

// NewDocuments returns the store in dir.
func NewDocuments(dir string) Documents { return Documents{dir, &lineage{}, &sharedState{}} }

// Protect exempts the documents that inUse returns from eviction, however old they are. They do not
// count towards the limit of their kind. Protect must be called before the store is used.
func (d Documents) Protect(inUse func(join.DocumentKind) map[manifest.Digest]bool) {
	d.shared.inUse = inUse
}

func (d Documents) file(k join.DocumentKind, g manifest.Digest) string {
	return filepath.Join(d.dir, string(k), g.String())
}

// Put stores a document and returns its digest.
func (d Documents) Put(k join.DocumentKind, data []byte) (manifest.Digest, error) {
	g, err := k.Digest(data)
	if err != nil {
		return g, err
	}
	if len(data) > k.Limit() {
		return g, fmt.Errorf("store a %s of %d bytes: the limit is %d", k, len(data), k.Limit())
	}
	path := d.file(k, g)
	if _, err := os.Lstat(path); err == nil {
		return g, nil
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return g, fmt.Errorf("store a %s: %w", k, err)
	}
	if err := durable.WriteFile(path, data, 0o600); err != nil {
		return g, err
	}
	if k == join.ReleaseDocument {
		defer d.shared.releasesStored.Add(1)
	}
	return g, errors.Join(touch(path), d.trim(k, len(data)))
}

// touch sets a document's last-use time from this node's clock.
func touch(path string) error {
	now := time.Now()
	return os.Chtimes(path, now, now)
}

// Replace stores a document and overwrites any stored document with the same digest. Pack notices
// need this, because their digest identifies the pair of images and not the content. So does a plan with
// damaged signatures.
func (d Documents) Replace(k join.DocumentKind, data []byte) error {
	g, err := k.Digest(data)
	if err != nil {
		return err
	}
	if err := os.Remove(d.file(k, g)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replace a %s: %w", k, err)
	}
	_, err = d.Put(k, data)
	return err
}

// Get returns a document. It checks the digest to detect disk corruption, and removes a damaged
// file.
func (d Documents) Get(k join.DocumentKind, g manifest.Digest) ([]byte, error) {
	data, err := d.read(k, g)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(d.file(k, g)); err == nil && time.Since(filetime.Modified(info)) > touchInterval {
		touch(d.file(k, g)) //nolint:errcheck // a disk that takes no date takes no newer document either
	}
	return data, nil
}

// read is like Get, but does not count as a use of the document.
func (d Documents) read(k join.DocumentKind, g manifest.Digest) ([]byte, error) {
	data, err := os.ReadFile(d.file(k, g))
	if err != nil {
		return nil, fmt.Errorf("%w: %s %s", ErrNoDocument, k, g.Short())
	}
	if got, err := k.Digest(data); err != nil || got != g {
		if err := os.Remove(d.file(k, g)); err != nil {
			return nil, fmt.Errorf("%w: %s %s is damaged on disk, and cannot be removed: %v", ErrNoDocument, k, g.Short(), err)
		}
		return nil, fmt.Errorf("%w: %s %s was damaged on disk", ErrNoDocument, k, g.Short())
	}
	return data, nil
}

// All lists the documents of a kind, in the order of their digests.
func (d Documents) All(k join.DocumentKind) ([]manifest.Digest, error) {
	entries, err := os.ReadDir(filepath.Join(d.dir, string(k)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // no document of this kind was ever stored
	}
	if err != nil {
		return nil, fmt.Errorf("list %s documents: %w", k, err)
	}
	var out []manifest.Digest
	for _, e := range entries {
		if g, err := manifest.ParseDigest(e.Name()); err == nil { // other names are incomplete temporary files
			out = append(out, g)
		}
	}
	return out, nil
}

// trim evicts the documents of a kind that exceed its limit. size is that of the newest document.
func (d Documents) trim(k join.DocumentKind, size int) error {
	limit := maxDocs(k)
	if k == join.RosterDocument { // a merge needs the roster that both sides started from
		limit = min(max(limit, rosterHistoryBytes/size), graceOverflow*limit)
	}
	if k == join.ManifestDocument {
		limit = min(max(minManifests, manifestBytes/max(size, 1)), limit)
	}
	entries, err := os.ReadDir(filepath.Join(d.dir, string(k)))
	if err != nil || len(entries) <= limit {
		return err
	}
	type aged struct {
		path string
		at   time.Time
	}
	var inUse map[manifest.Digest]bool
	if d.shared.inUse != nil {
		inUse = d.shared.inUse(k)
	}
	var all []aged
	for _, e := range entries {
		if g, err := manifest.ParseDigest(e.Name()); err == nil && inUse[g] {
			continue
		}
		info, err := e.Info()
		if err != nil {
			continue
		}
		at := filetime.Modified(info)
		if time.Since(at) < -evictionGrace { // written while the clock was ahead, so treat it as the oldest
			at = at.AddDate(-1000, 0, 0)
		}
		all = append(all, aged{filepath.Join(d.dir, string(k), e.Name()), at})
	}
	slices.SortStableFunc(all, func(a, b aged) int { return a.at.Compare(b.at) })
	var errs []error
	for left := len(all); left > limit; left-- {
		oldest := all[len(all)-left]
		if time.Since(oldest.at) <= evictionGrace && left <= graceOverflow*maxDocs(k) {
			break
		}
		errs = append(errs, os.Remove(oldest.path))
	}
	return errors.Join(errs...)
}

// maxDecoded limits the entries of one cache of decoded documents.
const maxDecoded = 64

// DecodedCache caches decoded and verified documents by digest, so that repeated status requests do not
// read the disk. Entries never go stale, because documents are content-addressed. The cache is
// cleared when it reaches maxDecoded entries. The zero value is ready to use. It is safe for
// concurrent use.
type DecodedCache[T any] struct {
	mu  sync.Mutex // guards all; never held across I/O
	all map[manifest.Digest]*T
}

// Get returns the cached document, or nil.
func (c *DecodedCache[T]) Get(g manifest.Digest) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all[g]
}

// Put adds a document to the cache.
func (c *DecodedCache[T]) Put(g manifest.Digest, x *T) {
	if onlooker.Looks() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil || len(c.all) >= maxDecoded {
		c.all = map[manifest.Digest]*T{}
	}
	c.all[g] = x
}
