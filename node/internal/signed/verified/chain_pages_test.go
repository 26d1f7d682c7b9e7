package verified

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/join"
)

// A year with a change of shift every day has up to six changes of voters a day. The size of the
// file that is rewritten with each order does not depend on their number.
func TestAYearOfVoterChanges(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	chain := h.Changes(365 * 6)
	began := time.Now()
	for part := range slices.Chunk(chain, order.MaxChain) {
		require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode(), Chain: EncodeProofs(part...)}, true))
	}
	verifying := time.Since(began)
	began = time.Now()
	v := reopen().View()
	opening := time.Since(began)
	require.Len(t, v.Chain, len(chain))
	require.Equal(t, chain[len(chain)-1].Order.Digest(), v.Order.Digest())

	orders, err := os.Stat(k.dir.Path("orders"))
	require.NoError(t, err)
	page, err := os.Stat(k.dir.Path("chain", "00000"))
	require.NoError(t, err)
	require.Less(t, orders.Size(), 2*page.Size())
	t.Logf("%d changes: %d KiB, verified in %s, opened in %s", len(chain), page.Size()*int64(len(chain))/pageLinks>>10, verifying, opening)
}

func TestDamagedAndOutdatedPagesAreReplaced(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	all := &join.MetaReply{Genesis: h.Sealed.Encode(), Chain: EncodeProofs(h.Changes(3*pageLinks + 1)...)}
	require.NoError(t, k.Apply(all, true))
	path := k.dir.Path("chain", "00001")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[len(data)-1] ^= 1 // in a signature
	require.NoError(t, os.WriteFile(path, data, 0o600))

	k = reopen()
	require.Len(t, k.View().Chain, pageLinks)
	require.NoError(t, k.Apply(all, true))
	require.Len(t, reopen().View().Chain, 3*pageLinks+1)

	next := begin(k.View(), operator, 2, "renewed")
	require.NoError(t, k.dir.SaveGenesis(next.Sealed.Encode()), "power is lost before the pages are removed")
	k = reopen()
	require.Equal(t, order.Pointer{Generation: 2}, k.View().Pointer())
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: begin(k.View(), operator, 3, "again").Sealed.Encode()}, true))
	require.NoDirExists(t, filepath.Dir(path))
}

func TestAMissingPageEndsTheChainWithoutAnError(t *testing.T) {
	l := newLaptop(t)
	chain, err := l.pages.load(l.ledger)
	require.NoError(t, err)
	require.Empty(t, chain)
}

// A power cut may remove a directory that is not synced, so its pages cannot replace the file "orders".
func TestVoterChangesStayWithTheOrdersUntilTheirDirectoryIsSynced(t *testing.T) {
	k, operator, reopen := openTestKeeper(t)
	h := begin(k.View(), operator, 1, "start")
	chain := EncodeProofs(h.Changes(pageLinks + 1)...)
	k.pages.dir += "/missing/.." // it cannot be opened for a sync, but the paths of its files are cleaned
	require.NoError(t, k.Apply(&join.MetaReply{Genesis: h.Sealed.Encode(), Chain: chain[:pageLinks]}, true))
	require.NoError(t, os.RemoveAll(k.dir.Path("chain")), "the power cut")

	k = reopen()
	require.Len(t, k.View().Chain, pageLinks)
	require.NoError(t, k.Apply(&join.MetaReply{Chain: chain[pageLinks:]}, true))
	require.FileExists(t, k.dir.Path("chain", "00000"))
}
