package electorate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The old r3 became a voter in the first change of a generation, and stayed one through a renewal.
// The new r3 is the only candidate to replace it, in the first change of this generation.
func TestANewComputerGetsASeatOfItsOwn(t *testing.T) {
	s := field(5, 4)
	s.State.Electorate.Voters[3].Server = "r3-v2"
	s.Roster.Members[3].ID, s.Roster.Members[3].Revoked, s.Roster.Members[4].ID = "r3.old", true, "r3"
	c, ok := s.Decide()
	require.True(t, ok)
	require.EqualValues(t, 4, c.Add.Member)
	require.NotEqual(t, "r3-v2", c.Add.Server)
}
