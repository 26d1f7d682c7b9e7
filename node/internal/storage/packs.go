package storage

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/model"
)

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

// Packs are the packs from one release to another, by the variants of the newer one.
type Packs struct {
	Schema string     `json:"schema"`
	From   string     `json:"from"`
	To     string     `json:"to"`
	Packs  []PackView `json:"packs"`
	// Making says that they are still being made, and will be served then.
	Making bool `json:"making,omitempty"`
}

// A PackView says what robots of one variant save.
type PackView struct {
	Variant string `json:"variant"`
	Image   int64  `json:"image_bytes"`
	Missing int64  `json:"missing_bytes"` // of the image, which the older one does not have
	Wire    int64  `json:"wire_bytes"`    // what those take on the wire as chunks
	Fetch   int64  `json:"fetch_bytes"`   // what a robot fetches instead: the pack, and chunks that are not in it
	Text    string `json:"text"`
}

const (
	// packGrace is how long PackBeside waits: a pack for a few changes is ready by then, and
	// helps the first robot, too.
	packGrace = time.Second
	// maxPackJobs is how many packs may wait to be made beside a rollout.
	maxPackJobs = 8
)

// A packJob is packs to be made beside everything else.
type packJob struct {
	from, to *manifest.Release
	done     chan packsMade // of depth 1
}

type packsMade struct {
	packs *Packs
	err   error
}

// Pack makes, signs and serves the packs that take robots from one release to another.
// Both must be served here. It takes a second or two for each 20 MB that have changed,
// half of the processors, and some 300 MiB of memory while it runs. Packs that are here
// already are not made again. Errors are ErrNotOperator, ErrRequest for a release that is
// not here, ErrNoImage, or those of the disk.
func (pk *Packer) Pack(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	j, err := pk.packJob(from, to)
	if err != nil {
		return nil, err
	}
	return pk.build(ctx, j)
}

// PackBeside is Pack, but returns after a second at the latest. If the packs are still being
// made then, it says so: the node goes on with them, and robots that still fetch when they are
// ready take them.
func (pk *Packer) PackBeside(ctx context.Context, from, to manifest.Digest) (*Packs, error) {
	j, err := pk.packJob(from, to)
	if err != nil {
		return nil, err
	}
	select {
	case pk.jobs <- j:
	default:
		return nil, fmt.Errorf("%w: %d packs are waiting to be made already", model.ErrRequest, maxPackJobs)
	}
	grace := time.NewTimer(packGrace)
	defer grace.Stop()
	select {
	case m := <-j.done:
		return m.packs, m.err
	case <-grace.C:
		return &Packs{Schema: model.PacksSchema, From: j.from.Version, To: j.to.Version, Packs: []PackView{}, Making: true}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (pk *Packer) packJob(from, to manifest.Digest) (packJob, error) {
	if !pk.Images.Cluster.OperatorNode {
		return packJob{}, model.ErrNotOperator
	}
	if !pk.Images.Cluster.IsReady() {
		return packJob{}, model.ErrNotReady
	}
	j := packJob{from: pk.Images.Cluster.Releases.Get(from), to: pk.Images.Cluster.Releases.Get(to), done: make(chan packsMade, 1)}
	if j.from == nil || j.to == nil || j.from.Component != j.to.Component {
		return j, fmt.Errorf("%w: releases %s and %s of one component must be here: starling release import FILE.star", model.ErrRequest, from.Short(), to.Short())
	}
	return j, nil
}

// build makes packs when it is their turn.
func (pk *Packer) build(ctx context.Context, j packJob) (*Packs, error) {
	select {
	case pk.busy <- struct{}{}:
		defer func() { <-pk.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	tell, end := pk.Images.works.begin("pack", j.from.Version+" to "+j.to.Version)
	defer end()
	defer debug.FreeOSMemory() // the owner works with the machine, and the next pack is far
	packs, err := pk.Images.Cache.BuildPacks(ctx, pk.Images.Cluster.View(), pk.key(), j.from, j.to, tell)
	if err != nil {
		return nil, err
	}
	out := &Packs{Schema: model.PacksSchema, From: j.from.Version, To: j.to.Version, Packs: []PackView{}}
	for _, p := range packs {
		out.Packs = append(out.Packs, PackView(p))
	}
	return out, nil
}

// Run makes what PackBeside was asked for, one after the other.
func (pk *Packer) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case j := <-pk.jobs:
			packs, err := pk.build(ctx, j)
			j.done <- packsMade{packs, err}
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				pk.Images.Log.Warn("no pack: robots fetch whole chunks", "component", j.to.Component, "from", j.from.Version, "to", j.to.Version, "err", err)
				continue
			}
			for _, p := range packs.Packs {
				pk.Images.Log.Info(p.Text, "component", j.to.Component, "variant", p.Variant, "from", packs.From, "to", packs.To, "fetch", p.Fetch, "chunks", p.Wire)
			}
		}
	}
}
