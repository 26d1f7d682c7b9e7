package rollout

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

// Years of failed releases of one component must not unblock the newest release of another.
func TestObsoleteBlocksAreDroppedFirst(t *testing.T) {
	ref := func(component string, counter uint64) manifest.Ref {
		return manifest.Ref{Counter: counter, Digest: manifest.Sum(fmt.Append(nil, component, counter))}
	}
	for level, stays := range map[uint]bool{IntermittentLevel - 1: false, IntermittentLevel: true} {
		s := &State{Level: level, Components: []order.Component{{Name: "app"}, {Name: "firmware", Active: ref("firmware", 1)}}}
		s.quarantine("firmware", ref("firmware", 2))
		for i := range uint64(2 * maxBlocked) {
			s.quarantine("app", ref("app", 2*i+1))
			s.Components[0].Active = ref("app", 2*i+2)
		}
		require.Len(t, s.Blocked, maxBlocked)
		require.Equal(t, stays, s.quarantined(ref("firmware", 2).Digest), "level %d", level)
	}
}
