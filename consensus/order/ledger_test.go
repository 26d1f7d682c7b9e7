package order_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// testSwarm creates orders. It tracks the current voters and their Parent digest.
type testSwarm struct {
	now    order.Electorate
	parent manifest.Digest
	order  order.Order
}

func newTestSwarm(t *testing.T) (*testSwarm, *order.Ledger) {
	g := genesis()
	e := g.Seal().Sign(key(9))
	got, env, err := order.OpenGenesis(e.Encode(), swarm, envelope.Only(pub(9)))
	require.NoError(t, err)
	return &testSwarm{now: got.Order.Electorate, parent: env.Digest(), order: got.Order}, order.NewLedger(got, env)
}

// at returns an order for index under the current voters.
func (f *testSwarm) at(index uint64) *order.Order {
	o := f.order
	o.Index, o.Electorate, o.Parent = index, f.now, f.parent
	return &o
}

// change returns an order that makes the given members the voters.
func (f *testSwarm) change(index uint64, members ...int) *order.Order {
	o := f.at(index)
	o.Electorate = voters(f.now.Version+1, members...)
	return o
}

// changed makes o's voters the current ones.
func (f *testSwarm) changed(o *order.Order) { f.now, f.parent = o.Electorate, o.Digest() }

func certified(o *order.Order, members ...int) order.Proven {
	s := statement(o)
	var sigs []envelope.Signature
	for _, m := range members {
		sigs = append(sigs, s.Sign(key(m)))
	}
	return order.Proven{Order: o, Certificate: order.NewCertificate(s, sigs)}
}

func TestLedgerAccepts(t *testing.T) {
	f, l := newTestSwarm(t)
	require.Equal(t, uint64(0), l.Newest().Order.Index)
	require.Nil(t, l.Newest().Certificate)
	require.Equal(t, f.parent, l.GenesisDigest())
	for _, index := range []uint64{3, 4, 100} {
		p := certified(f.at(index), 1, 2, 4)
		require.NoError(t, l.Accept(p))
		require.Equal(t, p, l.Newest())
		require.NoError(t, l.Accept(p), "the same again")
		require.NoError(t, l.Accept(certified(f.at(index), 2, 3, 4)), "by another quorum")
		require.Equal(t, p, l.Newest(), "the first proof stays")
	}
	require.Empty(t, l.Chain())
	require.Equal(t, &f.now, l.Electorate())
}

func TestLedgerRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		proven func(f *testSwarm) order.Proven
		want   error
	}{
		"no certificate":      {func(f *testSwarm) order.Proven { return order.Proven{Order: f.at(11)} }, order.ErrUncertified},
		"two of four":         {func(f *testSwarm) order.Proven { return certified(f.at(11), 1, 2) }, order.ErrUncertified},
		"strangers":           {func(f *testSwarm) order.Proven { return certified(f.at(11), 1, 2, 7, 8, 9) }, order.ErrUncertified},
		"one voter thrice":    {func(f *testSwarm) order.Proven { return certified(f.at(11), 1, 1, 1) }, order.ErrUncertified},
		"for another order":   {func(f *testSwarm) order.Proven { p := certified(f.at(11), 1, 2, 3); p.Order = f.at(12); return p }, order.ErrUncertified},
		"older":               {func(f *testSwarm) order.Proven { return certified(f.at(9), 1, 2, 3) }, order.ErrOld},
		"another for index":   {func(f *testSwarm) order.Proven { o := f.at(10); o.Halt++; return certified(o, 2, 3, 4) }, order.ErrFork},
		"another generation":  {func(f *testSwarm) order.Proven { o := f.at(11); o.Generation++; return certified(o, 1, 2, 3) }, order.ErrInvalid},
		"another swarm":       {func(f *testSwarm) order.Proven { o := f.at(11); o.Swarm = "south"; return certified(o, 1, 2, 3) }, order.ErrInvalid},
		"another line":        {func(f *testSwarm) order.Proven { o := f.at(11); o.Parent = sum("x"); return certified(o, 1, 2, 3) }, order.ErrFork},
		"unsigned other line": {func(f *testSwarm) order.Proven { o := f.at(11); o.Parent = sum("x"); return certified(o, 7, 8, 9) }, order.ErrUncertified},
		"voters unannounced": {func(f *testSwarm) order.Proven {
			o := f.at(11)
			o.Electorate = voters(1, 1, 2, 3, 5)
			return certified(o, 1, 2, 3)
		}, order.ErrFork},
		"new voters, not old": {func(f *testSwarm) order.Proven { return certified(f.change(11, 1, 5, 6, 7), 1, 5, 6, 7) }, order.ErrUncertified},
		"old voters, not new": {func(f *testSwarm) order.Proven { return certified(f.change(11, 1, 5, 6, 7), 1, 2, 3, 4) }, order.ErrUncertified},
		"short of the new":    {func(f *testSwarm) order.Proven { return certified(f.change(11, 1, 2, 5, 6), 1, 2, 3, 4) }, order.ErrUncertified},
		"change of another line": {func(f *testSwarm) order.Proven {
			o := f.change(11, 1, 2, 3, 5)
			o.Parent = sum("x")
			return certified(o, 1, 2, 3)
		}, order.ErrUncertified},
		"electorate skips one": {func(f *testSwarm) order.Proven {
			o := f.at(11)
			o.Electorate.Version += 2
			return certified(o, 1, 2, 3)
		}, order.ErrUncertified},
		"change below the newest": {func(f *testSwarm) order.Proven { return certified(f.change(9, 1, 2, 3, 5), 1, 2, 3) }, order.ErrOld},
		"change at the newest":    {func(f *testSwarm) order.Proven { return certified(f.change(10, 1, 2, 3, 5), 1, 2, 3) }, order.ErrFork},
	} {
		t.Run(name, func(t *testing.T) {
			f, l := newTestSwarm(t)
			ten := certified(f.at(10), 1, 2, 3)
			require.NoError(t, l.Accept(ten))
			require.ErrorIs(t, l.Accept(c.proven(f)), c.want)
			require.Equal(t, ten, l.Newest(), "a refusal changes nothing")
			require.Empty(t, l.Chain())
			require.NoError(t, l.Accept(certified(f.at(11), 1, 2, 3)), "and the ledger goes on")
		})
	}
}

// A certificate is valid only for its own order, not for another swarm, generation, index or
// content.
func TestCertificateNamesItsOrder(t *testing.T) {
	for name, bend := range map[string]func(*order.Statement){
		"nothing":    func(*order.Statement) {},
		"swarm":      func(s *order.Statement) { s.Swarm = "south" },
		"generation": func(s *order.Statement) { s.Generation++ },
		"index":      func(s *order.Statement) { s.Index++ },
		"order":      func(s *order.Statement) { s.Order = sum("x") },
	} {
		f, l := newTestSwarm(t)
		o := f.at(11)
		s := statement(o)
		bend(&s)
		var sigs []envelope.Signature
		for _, m := range []int{1, 2, 3} {
			sigs = append(sigs, s.Sign(key(m)))
		}
		err := l.Accept(order.Proven{Order: o, Certificate: order.NewCertificate(s, sigs)})
		if name == "nothing" {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, order.ErrUncertified, name)
	}
}

// Three swaps replace all but one of the first voters. A robot that was offline cannot verify the
// newest order alone, but can with the chain.
func TestLedgerFollowsElectorates(t *testing.T) {
	f, l := newTestSwarm(t)
	for i, step := range []struct{ next, sign []int }{
		{[]int{1, 2, 3, 5}, []int{1, 2, 3}},
		{[]int{1, 2, 5, 6}, []int{1, 2, 5}},
		{[]int{1, 5, 6, 7}, []int{1, 5, 6}},
	} {
		o := f.change(uint64(10*i+10), step.next...)
		require.NoError(t, l.Accept(certified(o, step.sign...)))
		f.changed(o)
		require.NoError(t, l.Accept(certified(o, step.sign...)), "the change again")
		require.NoError(t, l.Accept(certified(f.at(uint64(10*i+15)), step.next[1:]...)))
	}
	require.Len(t, l.Chain(), 3)
	require.Equal(t, uint32(4), l.Electorate().Version)
	require.ErrorIs(t, l.Accept(certified(f.at(90), 1, 2, 3, 4)), order.ErrUncertified, "the founders have no say now")
	newest := certified(f.at(99), 5, 6, 7)
	require.NoError(t, l.Accept(newest))

	_, away := newTestSwarm(t)
	require.ErrorIs(t, away.Accept(newest), order.ErrUncertified)
	require.ErrorIs(t, away.Accept(l.Chain()[1]), order.ErrUncertified)
	for _, p := range l.Chain() {
		require.NoError(t, away.Accept(p))
	}
	require.NoError(t, away.Accept(newest))
	require.Equal(t, l.Newest(), away.Newest())
	require.ErrorIs(t, away.Accept(l.Chain()[0]), order.ErrOld)
}

func TestWithChainRefusesABrokenChain(t *testing.T) {
	f, l := newTestSwarm(t)
	first := certified(f.change(10, 1, 2, 3, 5), 1, 2, 3)
	foreign := *first.Order
	foreign.Parent = manifest.Sum([]byte("another genesis"))
	f.changed(first.Order)
	second := certified(f.change(20, 1, 2, 5, 6), 1, 2, 5)
	_, err := l.WithChain([]order.Proven{first, second})
	require.NoError(t, err)
	for name, chain := range map[string][]order.Proven{
		"no certificate":  {{Order: first.Order}},
		"repeated change": {first, first},
		"another genesis": {certified(&foreign, 1, 2, 3)},
	} {
		_, err := l.WithChain(chain)
		require.ErrorIs(t, err, order.ErrUncertified, name)
	}
}

// A robot that missed a voter change sees a later order that a quorum of its known voters also
// signed. That is not a fork; the robot needs the change first.
func TestMissedVoterChangeIsNotAFork(t *testing.T) {
	f, l := newTestSwarm(t)
	_, away := newTestSwarm(t)
	change := certified(f.change(10, 1, 2, 3, 5), 1, 2, 3)
	require.NoError(t, l.Accept(change))
	f.changed(change.Order)
	later := certified(f.at(12), 1, 2, 3)
	require.NoError(t, l.Accept(later))
	require.ErrorIs(t, away.Accept(later), order.ErrUncertified)
	require.NotErrorIs(t, away.Accept(later), order.ErrFork)
	require.NoError(t, away.Accept(change))
	require.NoError(t, away.Accept(later))
}

// The same voters certify two different voter changes. A ledger that sees both reports a fork.
func TestLedgerSeesForkedElectorates(t *testing.T) {
	f, l := newTestSwarm(t)
	one, two := f.change(10, 1, 2, 3, 5), f.change(10, 1, 2, 3, 6)
	require.NoError(t, l.Accept(certified(one, 1, 2, 3)))
	require.ErrorIs(t, l.Accept(certified(two, 2, 3, 4, 6)), order.ErrFork)
	require.ErrorIs(t, l.Accept(certified(two, 1, 2, 3)), order.ErrFork, "the seats kept are a quorum of the other electorate too")
	require.ErrorIs(t, l.Accept(certified(two, 2, 3, 6)), order.ErrUncertified, "a quorum of neither")
	require.ErrorIs(t, l.Accept(certified(two, 6, 7, 8)), order.ErrUncertified, "strangers can cry wolf as they like")
	require.Equal(t, one, l.Newest().Order)
}
