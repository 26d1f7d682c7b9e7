package voter

import (
	"crypto/ed25519"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// A fixture is a voter without a network, and the documents that it checks.
type fixture struct {
	*Voter
	t    *testing.T
	view *verified.View
	rel  *manifest.Release
	// first and second are consecutive versions of the trust metadata, and rosters are consecutive
	// rosters. Only first lists rel.
	first, second *trust.Set
	rosters       [2][]byte
	refs          [2]order.RosterRef
}

func newFixture(t *testing.T) *fixture {
	b := &fixture{t: t, Voter: newVoter(t)}
	op := []ed25519.PrivateKey{clustertest.Key(1)}
	signers := trust.Signers{Owner: op, Operator: op}
	keys := []envelope.Key{envelope.KeyOf(op[0])}
	at := time.Unix(1_800_000_000, 0)
	blank, err := trust.Init(keys, 1, keys, signers, at)
	require.NoError(t, err)
	b.rel = &manifest.Release{Format: 1, Component: "app", Version: "1.0.0", Counter: 1, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum([]byte("m")), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	first, err := trust.Publish(blank, []*manifest.Release{b.rel}, signers, at)
	require.NoError(t, err)
	second, err := trust.Renew(first, signers, at.Add(time.Hour))
	require.NoError(t, err)
	root := manifest.Sum(blank.Roots[0])
	b.first, err = trust.Open(root, first, nil, at)
	require.NoError(t, err)
	b.second, err = trust.Open(root, second, nil, at)
	require.NoError(t, err)
	for i := range b.rosters {
		r := &member.Roster{Format: 1, Swarm: "field", Epoch: uint64(i + 1)}
		for m := range i + 4 {
			r.Members = append(r.Members, member.Member{
				Index: member.Index(m), ID: member.ID("r" + strconv.Itoa(m)), Key: envelope.KeyOf(clustertest.Key(byte(10 + m))), JoinedAt: 1, NoVote: m == 2,
				Labels: map[string]string{"platform": "linux/arm64"},
			})
		}
		e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("field"), r).Sign(op[0])
		b.rosters[i], b.refs[i] = e.Encode(), order.RosterRef{Epoch: r.Epoch, Digest: e.Digest()}
	}
	b.view = &verified.View{Swarm: "field", Root: root, Trust: b.second, RosterRef: b.refs[1], Learnt: time.Now()}
	b.view.Roster = b.roster(1)
	return b
}

func (b *fixture) roster(i int) *member.Roster {
	r, _, err := member.OpenRoster(b.rosters[i], "field", b.first.Roles().Roster)
	require.NoError(b.t, err)
	return r
}

func (b *fixture) keep(k join.DocumentKind, data []byte) {
	_, err := b.Cluster.Docs.Put(k, data)
	require.NoError(b.t, err)
}

// rollout returns a rollout that was started under the first trust metadata and roster.
func (b *fixture) rollout() *rollout.Rollout {
	r := &rollout.Rollout{ID: 1, Plan: rollout.DefaultPlan()}
	r.Plan.Swarm, r.Plan.Release = "field", b.rel.Ref()
	x, err := rollout.NewExtract(&r.Plan, b.rel, b.roster(0), b.refs[0], b.first.Ref().Digest)
	require.NoError(b.t, err)
	r.Extract = x
	return r
}

// A start is checked against the documents that it names. Otherwise a voter that already has newer
// documents would refuse it for ever, which would block all later decisions.
func TestStartIsCheckedAgainstTheDocumentsItNames(t *testing.T) {
	b := newFixture(t)
	r := b.rollout()
	require.ErrorIs(t, b.checkStart(b.view, r), verified.ErrNoDocument)
	require.Equal(t, []wanted{{join.ReleaseDocument, b.rel.Digest()}}, b.Documents.(*wantRecorder).take())
	b.keep(join.ReleaseDocument, b.rel.Encode())
	require.ErrorIs(t, b.checkStart(b.view, r), verified.ErrNoDocument)
	require.Equal(t, []wanted{{join.TrustDocument, b.first.Ref().Digest}}, b.Documents.(*wantRecorder).take())
	b.keep(join.TrustDocument, b.first.Bundle().Encode())
	require.ErrorIs(t, b.checkStart(b.view, r), verified.ErrNoDocument)
	require.Equal(t, []wanted{{join.RosterDocument, b.refs[0].Digest}}, b.Documents.(*wantRecorder).take())
	b.keep(join.RosterDocument, b.rosters[0])
	require.NoError(t, b.checkStart(b.view, r))

	r.Extract.Strata[1]++
	require.ErrorContains(t, b.checkStart(b.view, r), "list of robots does not match the member list")
	r = b.rollout()
	r.Extract.Roster.Epoch++
	require.ErrorContains(t, b.checkStart(b.view, r), "the member list does not match the decision")
}

func TestVotersComeFromTheRoster(t *testing.T) {
	b := newFixture(t)
	seat := func(i int, key byte) order.Voter {
		return order.Voter{Member: member.Index(i), Key: envelope.KeyOf(clustertest.Key(key)), Server: "r" + strconv.Itoa(i)}
	}
	state := func(voters ...order.Voter) *rollout.State {
		return &rollout.State{Electorate: order.Electorate{Voters: voters}}
	}
	was := state(seat(0, 10), seat(2, 12), seat(9, 99)) // member 2 may not vote; member 9 has left the roster
	for _, c := range []struct {
		name string
		next *rollout.State
		ok   bool
	}{
		{"one enters", state(seat(0, 10), seat(1, 11), seat(2, 12)), true},
		{"those seated stay, whatever the roster says by now", state(seat(0, 10), seat(3, 13), seat(2, 12), seat(9, 99)), true},
		{"one that the roster does not know", state(seat(0, 10), seat(8, 18)), false},
		{"one with another key", state(seat(0, 10), seat(1, 18)), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.ok, checkVoters(b.roster(0), was, c.next) == nil)
		})
	}
	require.Error(t, checkVoters(b.roster(0), state(seat(0, 10)), state(seat(0, 10), seat(2, 12))), "NoVote")
}

func TestOrderTimeMustBePlausible(t *testing.T) {
	now := time.Now()
	v := &verified.View{Learnt: now, Order: &order.Order{Generation: 1, Index: 7, Time: now.Unix() - 3600}}
	for _, c := range []struct {
		name  string
		index uint64
		time  int64
		ok    bool
	}{
		{"now", 8, now.Unix(), true},
		{"a little ahead", 8, now.Unix() + 290, true},
		{"ahead", 8, now.Unix() + 310, false},
		{"the year 2200", 8, 7_258_118_400, false},
		{"that of the newest certified", 8, now.Unix() - 3600, true},
		{"before the newest certified", 8, now.Unix() - 3601, false},
		{"before it, but so is its index", 6, now.Unix() - 4000, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.ok, checkTime(v, &rollout.State{Generation: 1, OrderIndex: c.index, OrderTime: c.time}) == nil)
		})
	}
}

// A leader that lacks the trust metadata for a release returns a retryable verdict. A refusal would
// make the proposer give up.
func TestALeaderThatLagsDoesNotRefuse(t *testing.T) {
	b := newFixture(t)
	s := &rollout.State{Trust: b.second.Ref()}
	require.False(t, lacksTrust(b.view, s, rollout.KindStart))
	require.False(t, lacksTrust(&verified.View{Trust: b.first}, s, rollout.KindPublish), "that is how it gets it")
	require.True(t, lacksTrust(&verified.View{Trust: b.first}, s, rollout.KindStart))
	require.True(t, lacksTrust(&verified.View{}, s, rollout.KindStart))
}

func TestPublicationIsCheckedAgainstTheOrdersTrustMetadata(t *testing.T) {
	b := newFixture(t)
	bundle, err := trust.Renew(b.first.Bundle(), trust.Signers{Operator: []ed25519.PrivateKey{clustertest.Key(1)}}, b.first.SignedAt().Add(time.Minute))
	require.NoError(t, err)
	published, err := trust.Open(b.view.Root, bundle, nil, time.Time{})
	require.NoError(t, err)
	require.Equal(t, b.view.Trust.Ref().Timestamp, published.Ref().Timestamp, "the voter holds a rival")
	b.keep(join.TrustDocument, b.first.Bundle().Encode())
	b.keep(join.TrustDocument, bundle.Encode())

	b.view.Order = &order.Order{Trust: b.first.Ref()}
	_, err = b.checkTrust(b.view, &rollout.State{Trust: published.Ref(), Roles: published.Roles()})
	require.NoError(t, err)

	b.view.Order = &order.Order{Trust: published.Ref()}
	_, err = b.checkTrust(b.view, &rollout.State{Trust: b.first.Ref(), Roles: b.first.Roles()})
	require.Error(t, err, "older than that of the order")
}
