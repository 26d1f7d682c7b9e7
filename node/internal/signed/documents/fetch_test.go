package documents

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

func TestAwaitWaitsForAPendingDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c pendingDocuments
		waited := func(d manifest.Digest) time.Duration {
			began := time.Now()
			c.await(t.Context(), d, 3*time.Second)
			return time.Since(began)
		}
		end := c.begin(manifest.Digest{1})
		require.Zero(t, waited(manifest.Digest{2}))
		c.begin(manifest.Digest{1})() // a second fetch of the same document ends
		require.Equal(t, 3*time.Second, waited(manifest.Digest{1}))
		time.AfterFunc(time.Second, end)
		require.Equal(t, time.Second, waited(manifest.Digest{1}))
		require.Zero(t, waited(manifest.Digest{1}))
	})
}

// A member that responds with a wrong or oversized document is reported, and its response is
// discarded. This test uses a real socket.
func TestAWrongDocumentIsBlamed(t *testing.T) {
	most := join.ReleaseDocument.Limit()
	for protocol, answers := range map[string][][]byte{
		join.DocumentProtocol: { // a member without compression
			[]byte("not what was asked for"), make([]byte, most+1),
		},
		join.PackedDocumentProtocol: {
			[]byte("\x00not what was asked for"), make([]byte, join.MaxPackedBytes(most)+1), []byte("\x01not a frame"),
		},
	} {
		t.Run(protocol, func(t *testing.T) { checkWrongResponses(t, protocol, answers) })
	}
}

// checkWrongResponses runs a member that sends an empty response and then each wrong response, and
// checks the recorded faults.
func checkWrongResponses(t *testing.T, protocol string, wrong [][]byte) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	answers := make(chan []byte, 2)
	liar, err := p2p.New(p2p.Config{Key: clustertest.NewKey(t), Listener: l})
	require.NoError(t, err)
	liar.Handle(protocol, p2p.Answer(1<<10, time.Minute, func(context.Context, envelope.Key, []byte) ([]byte, error) {
		return <-answers, nil
	}))
	c, events := clustertest.State(t, &verified.View{}), clustertest.History(t)
	n := New(Config{Cluster: c, RPC: &rpc.Client{Cluster: c}, Faults: &rpc.Faults{Cluster: c, History: events}, Log: clustertest.Log})
	n.RPC.Bulk, err = p2p.New(p2p.Config{Key: clustertest.NewKey(t), Resolve: func(envelope.Key) []string { return []string{l.Addr().String()} }})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, h := range []*p2p.Host{liar, n.RPC.Bulk} {
		wg.Go(func() { _ = h.Run(ctx) }) // ends with ctx
	}
	defer func() { stop(); wg.Wait() }()
	want := []string{"", "sent the wrong content for release", "sent a release that exceeds the size limit", "sent a release that cannot be decompressed"}
	for i, answer := range slices.Insert(wrong, 0, nil) { // first, the member does not have the document
		answers <- answer
		_, err := n.Request(ctx, liar.Key(), join.ReleaseDocument, manifest.Sum([]byte("1.0")))
		require.Error(t, err)
		all := n.Faults.List()
		if want[i] == "" {
			require.Empty(t, all)
			continue
		}
		require.Len(t, all, 1)
		require.Contains(t, all[0].Text, want[i])
		require.Equal(t, "wrong-bytes", all[0].Kind)
	}
	require.EqualValues(t, len(wrong), n.Faults.List()[0].Count)
	require.Len(t, events.Since(0), 1, "told once a minute")
}

// background runs a loop until the test ends.
func background(t *testing.T, run func(context.Context) error) {
	var wg sync.WaitGroup
	wg.Go(func() { _ = run(t.Context()) }) // ends with the context
	t.Cleanup(wg.Wait)
}

// connected returns the Fetchers of two members. The first reaches the second on loopback.
func connected(t *testing.T, v *verified.View) (df, peer *Fetcher) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	key := clustertest.NewKey(t)
	v.Roster = &member.Roster{Members: []member.Member{{ID: "r0"}, {Index: 1, ID: "r1", Key: envelope.KeyOf(key)}}}
	fetcher := func(host p2p.Config) *Fetcher {
		c := clustertest.State(t, v)
		bulk, err := p2p.New(host)
		require.NoError(t, err)
		df := New(Config{
			Cluster: c, RPC: &rpc.Client{Cluster: c, Bulk: bulk}, Faults: &rpc.Faults{Cluster: c, History: clustertest.History(t)},
			OnPlan: func() {}, Held: func() []manifest.Digest { return nil }, Log: clustertest.Log,
		})
		for _, p := range df.Protocols() {
			bulk.Handle(p.Name, p2p.Answer(p.MaxRequest, time.Minute, p.Handler))
		}
		background(t, bulk.Run)
		return df
	}
	peer = fetcher(p2p.Config{Key: key, Listener: l})
	df = fetcher(p2p.Config{Key: clustertest.NewKey(t), Resolve: func(envelope.Key) []string { return []string{l.Addr().String()} }})
	var addr string
	df.Cluster.Gossip, addr = clustertest.Gossip(t, 0)
	clustertest.Gossip(t, 1, addr)
	df.Cluster.MarkReady()
	require.Eventually(t, func() bool { return len(df.Cluster.Candidates()) == 1 }, time.Minute, time.Millisecond)
	return df, peer
}

func TestManifestsAreDownloadedAsDifferences(t *testing.T) {
	df, peer := connected(t, &verified.View{})
	store := func(in *Fetcher, data []byte) manifest.Digest {
		d, err := in.Cluster.Docs.Put(join.ManifestDocument, data)
		require.NoError(t, err)
		return d
	}
	base := manifestOf(numbers(0, 200))
	held := []manifest.Digest{store(df, base), store(df, manifestOf(numbers(0, 201)))} // the peer lacks the second
	df.Held = func() []manifest.Digest { return slices.Clone(held) }
	store(peer, base)
	for _, next := range [][]byte{manifestOf(numbers(1, 202)), manifestOf(numbers(2, 203))} {
		_, err := df.Manifest(t.Context(), manifest.Sum(next))
		require.ErrorIs(t, err, verified.ErrNoDocument)
		d := store(peer, next)
		m, err := df.Manifest(t.Context(), d)
		require.NoError(t, err)
		require.Equal(t, next, m.Encode())
		stored, err := df.storedManifest(d)
		require.NoError(t, err)
		require.Equal(t, next, stored)
	}
	require.Empty(t, df.Faults.List())

	responseBytes := func(bases []manifest.Digest) int {
		request := canonical.Encode(differenceRequest{differenceFormat, manifest.Sum(manifestOf(numbers(2, 203))), bases})
		packed, err := peer.handleDifference(t.Context(), envelope.Key{}, request)
		require.NoError(t, err)
		return len(packed)
	}
	require.Less(t, responseBytes(held), 400)
	require.Greater(t, responseBytes(nil), 400, "the previous response is of no use without its base")
}
