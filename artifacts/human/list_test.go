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

func TestCount(t *testing.T) {
	require.Equal(t, []string{"0 robots", "1 robot", "2 robots"}, []string{Count(0, "robot"), Count(1, "robot"), Count(2, "robot")})
}

func TestWithCause(t *testing.T) {
	require.Equal(t, "failed: disk full", WithCause("failed", "disk full"))
	require.Equal(t, "failed", WithCause("failed", ""))
}
