package relay

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// site returns a laptop (0), a base station (1), a voter (2) and the given number of other robots.
func site(robots int) []candidate {
	var all []candidate
	for i := range 3 + robots {
		all = append(all, candidate{Member: &member.Member{Index: member.Index(i)}, online: true, voter: i == 2})
	}
	all[0].Role, all[1].Role = member.Operator, member.Base
	return all
}

func TestChoicePrefersMembersThatStay(t *testing.T) {
	var c choice
	var order []member.Index
	for range 4 {
		order = append(order, c.take(site(1)).Index)
	}
	require.Equal(t, []member.Index{1, 2, 3, 0}, order)
	require.Nil(t, c.take(site(1)), "all are in use")
}

func TestChoiceRetriesTheOnlyDialableMember(t *testing.T) {
	var c choice
	all := site(500)
	c.release(c.take(slices.Clone(all)).Index, true, "")
	tries := map[member.Index]int{}
	for range 300 {
		m := c.take(slices.Clone(all))
		tries[m.Index]++
		c.release(m.Index, false, "no response")
	}
	require.Greater(t, tries[1], 40, "the former relay")
	require.Greater(t, len(tries), 40, "the others get their turn")
	require.Equal(t, "no response", c.problem())
}
