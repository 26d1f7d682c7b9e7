package model

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// An Import is the result of importing a .star file.
type Import struct {
	Release *manifest.Release
	Packs   int     // the number of the file's delta packs that are stored and served
	Refused []error // why the other packs were refused; robots download chunks instead
	Text    string
}

// A Watermark is a limit for the image cache, which holds the images outside the slots. Permille
// limits the total usage of the disk, and Bytes limits the size of the cached images. The zero
// value means no limit.
type Watermark struct {
	Permille int
	Bytes    int64
}

// IsZero reports whether w sets no limit.
func (w Watermark) IsZero() bool { return w == Watermark{} }

// A Collected lists the images that were removed or, with DryRun, would be removed.
type Collected struct {
	Schema  string        `json:"schema"`
	DryRun  bool          `json:"dry_run"`
	Removed []StoredImage `json:"removed"`
	Bytes   int64         `json:"bytes"`
	Text    string        `json:"text"`
}

// A Work is a running operation that a client waits for, and whose duration depends on the size of
// an image.
type Work struct {
	Kind  string `json:"kind"` // "import", "pack" or "verify"
	Name  string `json:"name"` // the file, or the releases, as in "1.4.2 to 1.5.0"; empty for verify
	Done  int64  `json:"done_bytes"`
	Total int64  `json:"total_bytes"` // 0 if not yet known
}

// Works lists the long operations that are running on this node.
type Works struct {
	Schema string `json:"schema"`
	Works  []Work `json:"works"`
}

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
	Needed string `json:"needed,omitempty"`
}

// Packs lists the delta packs from one release to another, by variant of the newer release.
type Packs struct {
	Schema string     `json:"schema"`
	From   string     `json:"from"`
	To     string     `json:"to"`
	Packs  []PackView `json:"packs"`
	// Making is true if the packs are still being built. They are served when they are ready.
	Making bool `json:"making,omitempty"`
}

// A PackView shows how much a delta pack saves the robots of one variant.
type PackView struct {
	Variant string `json:"variant"`
	Image   int64  `json:"image_bytes"`
	Missing int64  `json:"missing_bytes"` // bytes of the image that the older image does not contain
	Wire    int64  `json:"wire_bytes"`    // the transfer size of the missing bytes as chunks
	Fetch   int64  `json:"fetch_bytes"`   // the transfer size with the pack, including chunks that it does not cover
	Text    string `json:"text"`
}

// A StoreCheck is the result of verifying all images of this node.
type StoreCheck struct {
	Schema string         `json:"schema"`
	OK     bool           `json:"ok"`
	Bytes  int64          `json:"bytes"` // the number of bytes read
	Images []CheckedImage `json:"images"`
	Text   string         `json:"text"`
}

// A CheckedImage is the result of verifying one image.
type CheckedImage struct {
	Image    manifest.Digest `json:"image"`
	Place    string          `json:"place"` // "images", or a slot such as "app/a"
	Releases []string        `json:"releases"`
	Chunks   int             `json:"chunks"`
	Damaged  int             `json:"damaged"` // chunks that do not match the manifest
	Missing  int             `json:"missing"` // chunks that were already known to be missing
	// Modified and Added are set for slots, and have up to 100 paths each. Added files are not damage.
	Modified []string `json:"modified,omitempty"`
	Added    []string `json:"added,omitempty"`
	Text     string   `json:"text"`
}
