// Package clustertest provides swarm views and node state for the tests of services.
package clustertest

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Roster returns a roster with the operator "op" and two robots.
func Roster() *member.Roster {
	return &member.Roster{Format: 1, Swarm: "orchard-3", Epoch: 3, Members: []member.Member{
		{Index: 0, ID: "op", Role: member.Operator},
		{Index: 1, ID: "r01", Labels: map[string]string{"platform": "linux/arm64", "model": "mk1"}},
		{Index: 2, ID: "r02", Labels: map[string]string{"platform": "linux/arm64", "model": "mk2"}},
	}}
}

func Ref(version string, counter uint64) manifest.Ref {
	return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
}

// View returns a view whose order has no rollout. If the function change is not nil, View calls it
// to modify the order.
func View(index uint64, change func(*order.Order)) *verified.View {
	o := &order.Order{
		Format: 1, Swarm: "orchard-3", Generation: 1, Index: index, Level: 1,
		Electorate: order.Electorate{Version: 1, Voters: []order.Voter{{Member: 1}, {Member: 2}}},
		Components: []order.Component{{Name: "app", Active: Ref("1.0.0", 1)}},
	}
	if change != nil {
		change(o)
	}
	return &verified.View{
		Swarm: "orchard-3", ID: "op", Roster: Roster(), Order: o, Electorate: &o.Electorate,
		Genesis: &order.Genesis{Reason: "enough robots have joined"},
	}
}

func InStage(s order.Status, stage order.Stage, reason string, open ...int) func(*order.Order) {
	return func(o *order.Order) {
		var set member.Set
		for _, i := range open {
			set = set.With(i)
		}
		o.Rollout = &order.Rollout{
			ID: 4, Component: "app", Release: Ref("1.1.0", 2), From: Ref("1.0.0", 1), Status: s, Stage: stage, Batch: 1,
			Open: set, Opened: set, Fetch: set, Reason: reason,
		}
	}
}

// FourVoters returns a view of a swarm with the members 0 to 5, of which 1 to 4 are voters. The
// parameter self is the member that the view belongs to.
func FourVoters(self member.Index) *verified.View {
	o := &order.Order{Components: []order.Component{{Name: "app"}, {Name: "maps"}}, Electorate: order.Electorate{Version: 1}}
	r := &member.Roster{}
	for i := range member.Index(6) {
		r.Members = append(r.Members, member.Member{Index: i, ID: member.ID(fmt.Sprintf("r%d", i))})
		if i >= 1 && i <= 4 {
			o.Electorate.Voters = append(o.Electorate.Voters, order.Voter{Member: i, Server: fmt.Sprintf("r%d", i)})
		}
	}
	return &verified.View{Self: self, Roster: r, Order: o, Electorate: &o.Electorate, Superseded: make(chan struct{})}
}

func Key(n byte) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, 32)) }

// State returns the state of a node in a temporary directory, with the profile "lan" and the view v.
// The node has no gossip, and is not marked ready.
func State(t *testing.T, v *verified.View) *cluster.State {
	c := cluster.New(statedir.Dir(t.TempDir()), "lan", cluster.Profiles["lan"])
	c.PrivateKey, c.Keeper = Key(200), &verified.Keeper{}
	c.Keeper.SetView(*v)
	return c
}

// History returns an open event log in a temporary directory.
func History(t *testing.T) *history.Log {
	h := history.New(Log)
	require.NoError(t, h.Open(filepath.Join(t.TempDir(), "history"), ""))
	t.Cleanup(func() { require.NoError(t, h.Close()) })
	return h
}

// Log discards its records.
var Log = slog.New(slog.DiscardHandler)

// NewKey returns a random key.
func NewKey(t *testing.T) ed25519.PrivateKey {
	_, k, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	return k
}
