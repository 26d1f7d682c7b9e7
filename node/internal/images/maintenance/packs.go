package maintenance

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// packGrace is how long PackBeside waits. A pack for a small change is ready by then, so the
	// first robot also benefits from it.
	packGrace = time.Second
	// maxPackJobs limits the queued background builds.
	maxPackJobs = 8
)

// A packJob is a request to build the packs between two releases.
type packJob struct {
	from, to *manifest.Release
	done     chan packResult // capacity 1
}

type packResult struct {
	packs *model.Packs
	err   error
}

// A Packer builds and signs delta packs on an operator's node.
type Packer struct {
	Images *Images
	key    func() ed25519.PrivateKey
	jobs   chan packJob  // from PackBeside to Run
	busy   chan struct{} // full during a build, because two builds would double the memory use
}

// NewPacker returns a Packer that signs with the operator's current key.
func NewPacker(im *Images, key func() ed25519.PrivateKey) *Packer {
	return &Packer{Images: im, key: key, jobs: make(chan packJob, maxPackJobs), busy: make(chan struct{}, 1)}
}

// Pack builds, signs and serves the delta packs from one release to another. This node must serve
// both releases. Existing packs are not rebuilt. A build takes one or two seconds per 20 MB of
// changes. It uses half of the processors and about 300 MiB of memory. Errors wrap
// nodeerr.ErrNotOperator, nodeerr.ErrRequest for a missing release, nodeerr.ErrNoImage, or a disk error.
func (pk *Packer) Pack(ctx context.Context, from, to manifest.Digest) (*model.Packs, error) {
	j, err := pk.packJob(from, to)
	if err != nil {
		return nil, err
	}
	return pk.build(ctx, j)
}

// PackBeside is like Pack, but returns after at most a second. If the build has not finished by
// then, it continues in the background and the result has Making set. Robots that are still
// downloading use the packs once they are ready.
func (pk *Packer) PackBeside(ctx context.Context, from, to manifest.Digest) (*model.Packs, error) {
	j, err := pk.packJob(from, to)
	if err != nil {
		return nil, err
	}
	select {
	case pk.jobs <- j:
	default:
		return nil, fmt.Errorf("%w: the queue is full: %d delta packs are waiting to be built", nodeerr.ErrRequest, maxPackJobs)
	}
	select {
	case m := <-j.done:
		return m.packs, m.err
	case <-time.After(packGrace):
		return &model.Packs{Schema: model.PacksSchema, From: j.from.Version, To: j.to.Version, Packs: []model.PackView{}, Making: true}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (pk *Packer) packJob(from, to manifest.Digest) (packJob, error) {
	if !pk.Images.Cluster.OperatorNode {
		return packJob{}, nodeerr.ErrNotOperator
	}
	if !pk.Images.Cluster.IsReady() {
		return packJob{}, nodeerr.ErrNotReady
	}
	j := packJob{from: pk.Images.Cluster.Releases.Get(from), to: pk.Images.Cluster.Releases.Get(to), done: make(chan packResult, 1)}
	if j.from == nil || j.to == nil || j.from.Component != j.to.Component {
		return j, fmt.Errorf("%w: releases %s and %s must belong to one component and be stored on this node; to import a release, run: starling release import FILE.star", nodeerr.ErrRequest, from.Short(), to.Short())
	}
	return j, nil
}

// build waits for any other build to finish, and then builds the packs of j.
func (pk *Packer) build(ctx context.Context, j packJob) (*model.Packs, error) {
	select {
	case pk.busy <- struct{}{}:
		defer func() { <-pk.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	progress, end := pk.Images.operations.begin("pack", j.from.Version+" to "+j.to.Version)
	defer end()
	defer debug.FreeOSMemory() // the machine is someone's workstation, and builds are rare
	packs, err := pk.Images.Cache.BuildPacks(ctx, pk.Images.Cluster.View(), pk.key(), j.from, j.to, progress)
	if err != nil {
		return nil, err
	}
	out := &model.Packs{Schema: model.PacksSchema, From: j.from.Version, To: j.to.Version, Packs: []model.PackView{}}
	for _, p := range packs {
		out.Packs = append(out.Packs, model.PackView(p))
	}
	return out, nil
}

// Run builds the packs that PackBeside has queued, one job at a time.
func (pk *Packer) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case j := <-pk.jobs:
			packs, err := pk.build(ctx, j)
			j.done <- packResult{packs, err}
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				pk.Images.Log.Warn("cannot create a delta pack; robots will download whole chunks", "component", j.to.Component, "from", j.from.Version, "to", j.to.Version, "err", err)
				continue
			}
			for _, p := range packs.Packs {
				pk.Images.Log.Info(inventory.PackLogMessages[p.Text], "component", j.to.Component, "variant", p.Variant, "from", packs.From, "to", packs.To, "fetch", p.Fetch, "chunks", p.Wire)
			}
		}
	}
}
