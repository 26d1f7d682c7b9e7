package status

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/model"
)

func TestAnOmittedMemberIsNotReportedAsAClone(t *testing.T) {
	f := newFleet(order.Finished, order.Canary)
	m := &Machine{Clones: []gossip.Conflict{{Index: 1}, {Index: 2}}, Omitted: map[member.Index]member.ID{1: "new", 3: "switched-off"}}
	texts := map[string][]string{}
	for _, w := range f.Status(m).Warnings {
		texts[w.Code] = append(texts[w.Code], w.Text)
	}
	require.Len(t, texts["omitted"], 1)
	require.Regexp(t, "^new is running .* to r01$", texts["omitted"][0])
	require.Len(t, texts["clone"], 1)
	require.Regexp(t, "r02 .* was cloned$", texts["clone"][0])

	f.View.Self, f.OperatorNode = 2, false
	own := f.Status(m).Warnings
	require.Contains(t, own[slices.IndexFunc(own, func(w model.Warning) bool { return w.Code == "clone" })].Text, "or because a merge")
}
