package cause

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsWithTheSameCodeAreEqual(t *testing.T) {
	outdated := New(FreezeOutdated, "outdated")
	received := fmt.Errorf("freeze: %w", Errorf(Cause{Code: FreezeOutdated, Counter: 7}, "in other words"))
	require.ErrorIs(t, received, outdated)
	require.NotErrorIs(t, received, New(Overtaken, "outdated"))
	require.NotErrorIs(t, New(Other, "a"), New(Other, "b"))
	require.Equal(t, Cause{Code: FreezeOutdated, Counter: 7}, Of(received))
	require.Zero(t, Of(errors.New("outdated")))
}
