package node

import (
	"context"
	"io"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Collect removes unused images from the image store, which caches images outside the A/B slots. It
// keeps the images of the active release, of a rollout's target, of rollback targets and of newer
// releases. It also keeps the images of intermediate releases, which robots install on the way to
// the active release. If dryRun is set, Collect only lists the images that it would remove.
func (n *Node) Collect(ctx context.Context, dryRun bool) (*Collected, error) {
	return n.images.Collect(ctx, dryRun)
}

// RemoveRelease removes the images of a release from the image store. The release stays signed and
// can be imported again. RemoveRelease returns ErrNeeded if the release is active, is rolling out,
// or is a rollback target.
func (n *Node) RemoveRelease(ctx context.Context, component, version string) (*Collected, error) {
	return n.images.RemoveRelease(ctx, component, version)
}

// Export prepares a self-contained bundle of a release. The bundle holds the images, taken from the
// slots or the image store, and this node's trust metadata. If the builder's provenance for the
// release is not stored locally, Export requests it from other members.
//
// If packs is true, the bundle also holds the stored delta packs that lead to the release. Starling
// versions that predate packs reject such a bundle.
//
// If the image of a variant is missing, the error is ErrNoImage; a robot stores only its own
// variant. If the trust metadata does not list the release, the error comes from package trust.
// Other errors are ErrNoRelease and ErrNoDocument.
func (n *Node) Export(ctx context.Context, component, version string, packs bool) (*Exporting, error) {
	export, images, err := n.images.Export(ctx, component, version, packs)
	if err != nil {
		return nil, err
	}
	return &Exporting{export, images}, nil
}

// An Exporting is a release that is being exported as a bundle. The caller must close it.
type Exporting struct {
	*bundle.Export
	images io.Closer
}

// Close releases the images.
func (e *Exporting) Close() error { return e.images.Close() }

// Pack builds, signs and serves the delta packs that update robots from one release to another.
// This node must serve both releases. Existing packs are not rebuilt.
//
// Building takes one to two seconds per 20 MB of changed data, and uses half of the CPUs and about
// 300 MiB of memory. Errors are ErrNotOperator, ErrRequest for a release that is not stored here,
// ErrNoImage, or file system errors.
func (n *Node) Pack(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	return n.packer.Pack(ctx, from, to)
}

// PackBeside is like Pack, but returns within one second and continues to build the packs in the
// background. The result shows whether the packs are still being built. Once the packs are ready,
// robots that have not finished their download use the packs.
func (n *Node) PackBeside(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	return n.packer.PackBeside(ctx, from, to)
}

// Import stores the images of a .star file and serves them to other members. It also applies the
// file's trust metadata if that is newer than the node's. Images that are already stored are not
// read again. Import works on every node, and nearby robots then download the release from that
// node.
//
// Delta packs in the file are imported before the images, so that they are available as soon as
// robots can download. If the packs could leave too little disk space for an image, they are
// imported last. Packs signed by an unknown key are retried after the file's metadata has been
// applied.
func (n *Node) Import(ctx context.Context, path string) (*Import, error) {
	return n.images.Import(ctx, path)
}

// VerifyStore reads and verifies every local image, in the slots and in the image store. The node
// stops serving damaged images. Importing the .star file again repairs an image in the store; a
// damaged slot is repaired when a release is installed in it.
func (n *Node) VerifyStore(ctx context.Context) (*StoreCheck, error) {
	return n.images.VerifyStore(ctx)
}

// Stored lists the images in the image store, which holds the images outside the slots.
func (n *Node) Stored() (*StoreView, error) { return n.images.Stored() }

// Works lists the long-running operations that are in progress on this node, oldest first.
func (n *Node) Works() *Works { return n.images.Works() }

// FleetConfig returns the encoded document of a signed version of the fleet configuration; see
// package fleetconfig. If this node does not have the image, it downloads the image from other
// members. Errors include ErrNoRelease, and ErrNoDocument if no reachable member has the version.
func (n *Node) FleetConfig(ctx context.Context, version string) ([]byte, error) {
	return n.transfer.FleetConfig(ctx, version)
}

// Departure reports whether the swarm can continue without this node, which is usually an operator's.
// It can if the voters have this node's metadata, and a base station or enough robots have each current
// image that a robot needs from this node. Departure queries the base stations, which may take a few
// seconds. Errors are ErrNotReady or ctx's error.
func (n *Node) Departure(ctx context.Context) (*Departure, error) { return n.departure.Departure(ctx) }
