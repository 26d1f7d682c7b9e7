package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinFirst(t *testing.T) {
	names := []string{"a", "b", "c"}
	require.Equal(t, "a, b, c", JoinFirst(names, 3, ", "))
	require.Equal(t, "a, b and 1 more", JoinFirst(names, 2, ", "))
	require.Empty(t, JoinFirst(nil, 2, ", "))
}
