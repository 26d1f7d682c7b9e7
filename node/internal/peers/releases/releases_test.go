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
		tracker := New(nil, nil, nil, nil, nil)
		r, known := tracker.of(envelope.Key{1}, gossip.Member{Meta: gossip.Meta{Release: c.hint}}, releasesByHint(c.signed))
		require.Equal(t, c.asked, !known, name)
		require.Equal(t, c.asked, len(tracker.due) == 1, name)
		if known {
			require.Equal(t, []running{{"app", one[0].Ref.Digest}}, r)
		}
	}
}

func TestPeerIsAskedOncePerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, peer := New(nil, nil, nil, nil, nil), gossip.Member{}
		requests := func() int {
			tracker.of(envelope.Key{1}, peer, nil)
			return len(tracker.due)
		}
		require.Equal(t, []int{1, 1}, []int{requests(), requests()})
		time.Sleep(2 * retryAfter)
		require.Equal(t, 2, requests(), "no response has arrived")
		tracker.answers[0] = answer{key: envelope.Key{1}, known: true}
		time.Sleep(time.Hour)
		require.Equal(t, 2, requests())
		peer.Meta.Release++
		require.Equal(t, 3, requests())
	})
}
