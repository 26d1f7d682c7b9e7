package releases

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
)

func listed(component string, counter uint64) trust.Listed {
	return trust.Listed{Component: component, Ref: manifest.Ref{Counter: counter, Digest: manifest.Digest{byte(counter), byte(counter >> 8)}}}
}

func TestPeerIsAskedOnlyIfGossipIsAmbiguous(t *testing.T) {
	one := []trust.Listed{listed("app", 1), listed("app", 2), listed("app", 256), listed("app", 258), listed(fleetconfig.Component, 1)}
	for name, c := range map[string]struct {
		signed []trust.Listed
		hint   uint8
		asked  bool
	}{
		"one match":          {one, 1, false},
		"two matches":        {one, 2, true},
		"unknown release":    {one, 3, true},
		"maybe no release":   {one, 0, true},
		"several components": {append(one, listed("maps", 7)), 1, true},
	} {
		a, due := New(nil, nil, nil, nil).lookUp(envelope.Key{1}, gossip.Member{Meta: gossip.Meta{Release: c.hint}}, releasesByHint(c.signed))
		require.Equal(t, c.asked, !a.known, name)
		require.Equal(t, c.asked, due, name)
		if a.known {
			require.Equal(t, []running{{"app", one[0].Ref.Digest}}, a.running)
		}
	}
}

func TestPeerIsAskedOncePerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, peer := New(nil, nil, nil, nil), gossip.Member{}
		due := func() bool {
			_, due := tracker.lookUp(envelope.Key{1}, peer, nil)
			return due
		}
		require.True(t, due())
		tracker.answers[0] = answer{key: envelope.Key{1}, asked: time.Now()}
		require.False(t, due(), "a request has just failed")
		time.Sleep(2 * retryAfter)
		require.True(t, due())
		tracker.answers[0] = answer{key: envelope.Key{1}, known: true}
		require.False(t, due())
		peer.Meta.Release++
		require.True(t, due())
	})
}
