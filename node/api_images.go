package node

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Collect removes all images beside the slots that nobody needs: not those of what the
// swarm runs, goes to or may go back to, nor what is newer, nor intermediate releases.
// With dryRun it only says which.
func (n *Node) Collect(ctx context.Context, dryRun bool) (*Collected, error) {
	return n.images.Collect(ctx, dryRun)
}

// RemoveRelease removes the images of a release from beside the slots. It stays signed,
// and can be imported again. ErrNeeded is returned for one that the swarm runs, goes to
// or may go back to.
func (n *Node) RemoveRelease(ctx context.Context, component, version string) (*Collected, error) {
	return n.images.RemoveRelease(ctx, component, version)
}

// Export makes a bundle of a release from the images that are here, in slots or beside
// them, with the trust metadata of this node: whoever has the file needs nothing else.
// With packs, those that lead to the release and are here go along; a Starling from
// before that refuses a file with any.
// The builder's word for the release is asked of other members if it is not here.
// Errors are ErrNoRelease, ErrNoImage if a variant's image is not here (a robot has
// its own only), ErrNoDocument, or those of trust metadata that does not list it.
func (n *Node) Export(ctx context.Context, component, version string, packs bool) (*Exporting, error) {
	return n.images.Export(ctx, component, version, packs)
}

// Pack makes, signs and serves the packs that take robots from one release to another.
// Both must be served here. It takes a second or two for each 20 MB that have changed,
// half of the processors, and some 300 MiB of memory while it runs. Packs that are here
// already are not made again. Errors are ErrNotOperator, ErrRequest for a release that is
// not here, ErrNoImage, or those of the disk.
func (n *Node) Pack(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	return n.packer.Pack(ctx, from, to)
}

// PackBeside is Pack, but returns after a second at the latest. If the packs are still being
// made then, it says so: the node goes on with them, and robots that still fetch when they are
// ready take them.
func (n *Node) PackBeside(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	return n.packer.PackBeside(ctx, from, to)
}

// Import takes the images of a .star file and serves them to other members. If the
// file carries trust metadata that is newer than what this node knows, it takes
// that too. What it holds already is not read again. It works on every node: robots
// near one that was given a file take the release from it.
//
// Packs in the file are taken before the images, so that robots find them as soon as
// they can fetch, unless an image might want for their room: then after them. Those that
// nobody has signed whom this node knows get another chance once the file's metadata is in
// force.
func (n *Node) Import(ctx context.Context, path string) (*Import, error) {
	return n.images.Import(ctx, path)
}

// VerifyStore reads every byte of every image here, in the slots and beside them. What
// is damaged is not served any more, and an import of its .star file mends it; in a
// slot, the next release does.
func (n *Node) VerifyStore(ctx context.Context) (*StoreCheck, error) {
	return n.images.VerifyStore(ctx)
}

// Stored lists the images beside the slots.
func (n *Node) Stored() (*StoreView, error) { return n.images.Stored() }

// Works is what this node does for those who wait for it, the oldest first.
func (n *Node) Works() *Works { return n.images.Works() }
