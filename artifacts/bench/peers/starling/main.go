// Command starling is a benchmark member that runs package artifacts as in production. It uses
// libp2p with TLS 1.3, verifies every chunk, and stores data with flushes and a journal.
package main

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bench/peer"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/store"
)

func main() { os.Exit(peer.Main(&robot{})) }

type robot struct {
	spec     peer.Spec
	key      ed25519.PrivateKey
	host     *p2p.Host
	exchange *artifacts.Exchange
	image    *store.Image
	pack     *store.Image // the delta pack for image; may be nil
	old      *store.Image // the installed image; may be nil
	release  []func()     // each ends a Hold
	stop     context.CancelFunc
	stopped  chan error // receives the result of host.Run; capacity 1

	mu     sync.Mutex // guards the fields below
	others map[envelope.Key]peer.Address
	from   map[int]int64 // bytes read from each member
}

// Open implements peer.System.
func (r *robot) Open(spec peer.Spec) (addr, id string, err error) {
	r.spec, r.others, r.from = spec, map[envelope.Key]peer.Address{}, map[int]int64{}
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", "", err
	}
	r.key = key
	l, err := net.Listen("tcp", spec.Listen)
	if err != nil {
		return "", "", err
	}
	r.host, err = p2p.New(p2p.Config{
		Key: r.key, Listener: l, Resolve: r.resolve, Known: r.known, DirectProtocols: []string{artifacts.StripedProtocol},
	})
	if err != nil {
		return "", "", err
	}
	r.exchange, err = artifacts.New(artifacts.Config{
		Peers: neighbours{r}, Self: envelope.Key(pub), Seed: spec.Seed, UploadBytesPerSec: spec.UploadBytesPerSec,
	})
	if err != nil {
		return "", "", err
	}
	if err := r.openImages(); err != nil {
		return "", "", err
	}
	serve := func(ctx context.Context, s *p2p.Stream) {
		_ = r.exchange.Serve(ctx, s, s.Peer()) // the downloader reports any error that matters
	}
	r.host.Handle(artifacts.Protocol, serve)
	r.host.Handle(artifacts.StripedProtocol, serve)
	ctx, stop := context.WithCancel(context.Background())
	r.stop, r.stopped = stop, make(chan error, 1)
	go func() { r.stopped <- r.host.Run(ctx) }()
	return l.Addr().String(), hex.EncodeToString(pub), nil
}

// Connect implements peer.System.
func (r *robot) Connect(others []peer.Address) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.others)
	for _, a := range others {
		key, err := hex.DecodeString(a.ID)
		if err != nil || len(key) != len(envelope.Key{}) {
			return fmt.Errorf("member %d: bad key %q", a.Index, a.ID)
		}
		r.others[envelope.Key(key)] = a
	}
	return nil
}

// Fetch implements peer.System.
func (r *robot) Fetch(ctx context.Context, _ func(peer.Notice)) error {
	if r.spec.Seed {
		return nil
	}
	if err := r.update(ctx); err != nil {
		return err
	}
	return r.exchange.Fetch(ctx, r.image, func(int) {})
}

// Stats implements peer.System.
func (r *robot) Stats() (peer.Stats, error) {
	s, _ := r.exchange.Stats(r.image.Digest())
	r.mu.Lock()
	defer r.mu.Unlock()
	return peer.Stats{SentBytes: s.SentBytes, ReceivedBytes: -1, From: maps.Clone(r.from)}, nil
}

// Close implements peer.System.
func (r *robot) Close() error {
	if r.stop == nil {
		return nil
	}
	r.stop()
	return errors.Join(<-r.stopped, r.closeImages())
}

func (r *robot) known(k envelope.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.others[k]
	return ok
}

func (r *robot) resolve(k envelope.Key) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a, ok := r.others[k]; ok {
		return []string{a.Addr}
	}
	return nil
}

// neighbours implements artifacts.Peers.
type neighbours struct{ r *robot }

// Candidates returns the seed first, followed by the other members in a new random order on each
// call.
func (n neighbours) Candidates() []envelope.Key {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	var seeds, rest []envelope.Key
	for k, a := range n.r.others {
		if a.Seed {
			seeds = append(seeds, k)
		} else {
			rest = append(rest, k)
		}
	}
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return append(seeds, rest...)
}

func (n neighbours) Open(ctx context.Context, to envelope.Key) (artifacts.Stream, error) {
	s, err := n.r.host.OpenDirectOr(ctx, to, artifacts.StripedProtocol, artifacts.Protocol)
	if err != nil {
		return nil, err
	}
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	return &counted{s, n.r, n.r.others[to].Index}, nil
}

// counted is a stream that counts what is read from one member.
type counted struct {
	*p2p.Stream
	r    *robot
	from int
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Stream.Read(b)
	c.r.mu.Lock()
	c.r.from[c.from] += int64(n)
	c.r.mu.Unlock()
	return n, err
}

// openImages opens the images that the options specify: the new image, the old image that the robot
// has installed, and the delta pack that converts the old image into the new image.
func (r *robot) openImages() (err error) {
	source := r.spec.Source
	if r.spec.Options["tree"] == "" { // one file
		source = filepath.Dir(source)
	}
	if r.image, err = r.open(r.spec.Source, source, r.spec.Meta, "slot"); err != nil {
		return err
	}
	if pack := r.spec.Options["pack"]; pack != "" {
		if r.pack, err = r.open(pack, pack, r.spec.Meta+".pack", "pack"); err != nil {
			return err
		}
	}
	old := r.spec.Options["old"]
	if old == "" {
		return nil
	}
	m, err := r.manifest(old, r.spec.Meta+".old") // a real robot has the manifest of its running release
	if err != nil {
		return err
	}
	r.old, err = store.Open(store.Config{Dir: old, ReadOnly: true, Manifest: m})
	return err
}

// open opens a store for the content at path and serves the store to other members. On the seed,
// the store is dir, opened read-only. On a downloader, it is a writable store with the given name
// in the downloader's own directory.
func (r *robot) open(path, dir, meta, name string) (*store.Image, error) {
	m, err := r.manifest(path, meta)
	if err != nil {
		return nil, err
	}
	c := store.Config{Dir: dir, ReadOnly: true, Manifest: m}
	if !r.spec.Seed {
		c = store.Config{Dir: filepath.Join(r.spec.Dir, name), Journal: filepath.Join(r.spec.Dir, name+".journal"), Manifest: m}
	}
	img, err := store.Open(c)
	if err == nil {
		r.release = append(r.release, r.exchange.Hold(img))
	}
	return img, err
}

// manifest returns the manifest of the content at path. The seed builds it and writes it to a file,
// which the other members read.
func (r *robot) manifest(path, meta string) (*manifest.Manifest, error) {
	file := meta + ".manifest"
	encoded, err := os.ReadFile(file)
	if r.spec.Seed && errors.Is(err, os.ErrNotExist) {
		m, err := bundle.BuildImage(context.Background(), path, nil)
		if err != nil {
			return nil, err
		}
		return m, os.WriteFile(file, m.Encode(), 0o600)
	}
	if err != nil {
		return nil, err
	}
	return manifest.Decode(encoded)
}

// update reconstructs as much of the new image as possible without downloading its chunks. It first
// copies the chunks that also occur in the installed image. It then downloads and applies the delta
// pack.
func (r *robot) update(ctx context.Context) error {
	if r.old == nil {
		return nil
	}
	if _, _, err := r.image.CopyFrom(r.old); err != nil || r.pack == nil {
		return err
	}
	if err := r.exchange.Fetch(ctx, r.pack, func(int) {}); err != nil {
		return err
	}
	p, err := delta.Open(delta.NewReader(r.pack), r.pack.Manifest().Bytes())
	if err != nil {
		return err
	}
	if _, err := p.Apply(ctx, r.old, r.image, nil); err != nil {
		return err
	}
	_, _, err = r.image.CopyFrom(r.image) // the pack produces each duplicate chunk only once
	return err
}

func (r *robot) closeImages() error {
	for _, release := range r.release {
		release()
	}
	var errs []error
	for _, img := range []*store.Image{r.image, r.pack, r.old} {
		if img != nil {
			errs = append(errs, img.Close())
		}
	}
	return errors.Join(errs...)
}
