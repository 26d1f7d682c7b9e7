package node

import (
	"encoding/binary"
	mrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/join"
)

// program returns data that resembles a linked executable: random bytes with an address every 96
// bytes. All addresses are offset by shift.
func program(bytes int, shift uint32) []byte {
	out := make([]byte, bytes)
	r := mrand.New(mrand.NewPCG(1, 2))
	for i := range out {
		out[i] = byte(r.Uint32())
	}
	for i := 0; i+4 <= bytes; i += 96 {
		binary.LittleEndian.PutUint32(out[i:], uint32(i)+shift)
	}
	return out
}

// buildProgram builds a release with a run script and a 2 MiB executable.
func (s *swarm) buildProgram(version string, shift uint32) (*manifest.Release, string) {
	dir, star := filepath.Join(s.dir, "program-"+version), filepath.Join(s.dir, version+".star")
	require.NoError(s.t, os.MkdirAll(dir, 0o755))
	script := "#!/bin/sh\necho ok > \"$STARLING_DATA/health\"\nexec sleep 600\n"
	require.NoError(s.t, os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o755))
	require.NoError(s.t, os.WriteFile(filepath.Join(dir, "nav"), program(2<<20, shift), 0o755))
	s.counter++
	rel, err := bundle.Build(s.ctx, bundle.Spec{
		Component: "app", Version: version, Counter: s.counter,
		Variants: []bundle.VariantSpec{{Name: "all", Path: dir, Driver: "dirslot", Run: []string{"run"}}},
	}, s.owner, star, nil)
	require.NoError(s.t, err)
	return rel, star
}

// newLinkedSwarm starts four robots that run the release old. It also builds the release fresh in
// the file star, which is the same executable with shifted addresses.
func newLinkedSwarm(t *testing.T) (s *swarm, old, fresh *manifest.Release, star string) {
	s = newSwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	old, star = s.buildProgram("1.1.0", 0)
	s.update(old, star, nil)
	fresh, star = s.buildProgram("1.3.0", 0x1a40)
	return s, old, fresh, star
}

// update publishes a release, rolls it out and waits until all robots run it. If before is not nil,
// it is called between publishing and the rollout.
func (s *swarm) update(rel *manifest.Release, star string, before func()) {
	s.publish(rel, star)
	if before != nil {
		before()
	}
	s.rollOut(rel)
	s.wait(rel.Version+" done", func() bool {
		return s.status() == order.Finished && s.op.cluster.ReadyView().Order.Component("app").Active == rel.Ref()
	})
	s.wait("all on "+rel.Version, s.all(rel.Version))
}

// sent returns how many bytes of an image the operator's node has uploaded.
func (s *swarm) sent(d manifest.Digest) int64 {
	x, ok := s.op.transfer.Exchange.Stats(d)
	require.True(s.t, ok, "image %s is not served", d.Short())
	return x.SentBytes
}

// countWithEvent counts the robots that have recorded an event of this kind.
func (s *swarm) countWithEvent(kind string) int {
	n := 0
	for _, m := range s.robots {
		if slices.ContainsFunc(m.history.Since(0), func(e Event) bool { return e.Kind == kind }) {
			n++
		}
	}
	return n
}

func TestRobotsDownloadAPackInsteadOfChunks(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("two whole rollouts")
	}
	t.Parallel()
	s, old, fresh, star := newLinkedSwarm(t)
	from, to := old.Variants[0].Manifest, fresh.Variants[0].Manifest
	var x *delta.Notice
	s.update(fresh, star, func() {
		packs, err := s.op.Pack(s.ctx, old.Digest(), fresh.Digest())
		require.NoError(t, err)
		require.Len(t, packs.Packs, 1)
		p := packs.Packs[0]
		t.Logf("%d bytes missing, %d as chunks, %d with the pack: %s", p.Missing, p.Wire, p.Fetch, p.Text)
		require.Less(t, p.Fetch, p.Wire/10)
		x, err = s.op.transfer.Notice(s.ctx, from, to)
		require.NoError(t, err)
	})
	require.Equal(t, 4, s.countWithEvent("patched"))
	require.Zero(t, s.sent(to), "no robot needed a chunk of the image")
	require.NotZero(t, s.sent(x.Pack))
	require.LessOrEqual(t, s.sent(x.Pack), 4*int64(x.Bytes))
	s.wait("the operator may leave", func() bool { st, _ := s.op.transfer.Exchange.Stats(to); return st.Safe })
	// A robot keeps serving the notice and the pack, so the operator's node can leave.
	_, err := s.robots[0].cluster.Docs.Get(join.DeltaDocument, delta.Name(from, to))
	require.NoError(t, err)
	_, held := s.robots[0].transfer.Exchange.Stats(x.Pack)
	require.True(t, held)
}

// A rollout does not wait for its pack. Robots that are downloading chunks switch to the pack when
// it is ready.
func TestRobotsSwitchToAPackBuiltDuringTheRollout(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("two whole rollouts")
	}
	t.Parallel()
	s, old, fresh, star := newLinkedSwarm(t)
	s.publish(fresh, star)
	s.op.transfer.Exchange.SetLimits(artifacts.Limits{Up: 100 << 10}) // the image would take twenty seconds
	s.rollOut(fresh)
	to := fresh.Variants[0].Manifest
	s.wait("the canary fetches chunks", func() bool { return s.sent(to) > 0 })
	s.op.transfer.Exchange.SetLimits(artifacts.Limits{Up: 16 << 10}) // on a busy machine, the pack takes long to build and to find
	packs, err := s.op.PackBeside(s.ctx, old.Digest(), fresh.Digest())
	require.NoError(t, err)
	require.Equal(t, "1.1.0", packs.From)
	s.wait("a robot fetches the pack", func() bool {
		x, err := s.op.transfer.Notice(s.ctx, old.Variants[0].Manifest, to)
		return err == nil && s.sent(x.Pack) > 0
	})
	s.op.transfer.Exchange.SetLimits(artifacts.Limits{Up: 100 << 10})
	s.wait("all on 1.3.0", s.all("1.3.0"))
	require.Equal(t, 4, s.countWithEvent("patched"))
	require.Less(t, s.sent(to), int64(1<<20), "the rest came from the pack")
}

// Robots discard a signed pack that produces wrong data, blame no peer, and download the chunks
// instead.
func TestABadPackIsDropped(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("two whole rollouts")
	}
	t.Parallel()
	s, old, fresh, star := newLinkedSwarm(t)
	from, to := old.Variants[0].Manifest, fresh.Variants[0].Manifest
	s.update(fresh, star, func() { s.signBadPack(from, to) })
	require.Equal(t, 4, s.countWithEvent("pack-dropped"))
	require.Zero(t, s.countWithEvent("chunk-rejected"))
	require.GreaterOrEqual(t, s.sent(to), int64(1<<20))
}

// signBadPack builds, signs and serves a corrupt pack.
func (s *swarm) signBadPack(from, to manifest.Digest) {
	a, err := s.op.images.Cache.Open(from)
	require.NoError(s.t, err)
	defer a.Close()
	b, err := s.op.images.Cache.Open(to)
	require.NoError(s.t, err)
	defer b.Close()
	dir, err := os.MkdirTemp(s.op.cluster.Dir.Path("images"), inventory.TempPrefix)
	require.NoError(s.t, err)
	path := filepath.Join(dir, delta.PackFile)
	f, err := os.Create(path)
	require.NoError(s.t, err)
	st, err := delta.Build(s.ctx, a, b, f, nil)
	require.NoError(s.t, err)
	require.NoError(s.t, f.Close())
	data, err := os.ReadFile(path)
	require.NoError(s.t, err)
	data[20] ^= 1 // in the first frame
	require.NoError(s.t, os.WriteFile(path, data, 0o600))
	require.NoError(s.t, s.op.images.Cache.StorePack(s.ctx, s.op.cluster.ReadyView(), s.operator, dir, delta.Notice{From: from, To: to, Bytes: uint64(st.Pack), Covers: uint64(st.Covered), Wire: uint64(st.Saved)}))
}
