package lists

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func isEven(n int) bool { return n%2 == 0 }

func TestResults(t *testing.T) {
	type name string
	list := []int{1, 4, 3, 2}
	require.Equal(t, []string{"1", "4", "3", "2"}, Map(list, strconv.Itoa))
	require.Equal(t, []string{"b", "a"}, Strings([]name{"b", "a"}))
	require.Equal(t, []int{4, 2}, Filter(list, isEven))
	require.Equal(t, 2, Count(list, isEven))
	require.Equal(t, 20, Sum(list, func(n int) int { return 2 * n }))
	require.Equal(t, 4, First(list, isEven))
	require.Same(t, &list[1], FirstPointer(list, isEven))
	require.Equal(t, list, AppendNew(list, 3))
	require.Equal(t, []int{1, 4, 3, 2, 5}, AppendNew(list, 5))
	require.Equal(t, map[int]bool{1: true, 2: true}, Set([]int{1, 2, 1}))
	require.Equal(t, map[bool]bool{true: true}, SetOf([]int{2, 4}, isEven))
	require.Equal(t, []int{1, 4, 3, 2}, list)
}

func TestFindDistinguishesZeroFromNoMatch(t *testing.T) {
	_, ok := Find([]int{1, 0}, isEven)
	require.True(t, ok)
	_, ok = Find([]int{1}, isEven)
	require.False(t, ok)
}

// JSON and CBOR encode a nil slice differently from an empty one, and callers add to sets.
func TestEmptyResults(t *testing.T) {
	require.Nil(t, Map([]int{}, strconv.Itoa))
	require.Nil(t, Filter([]int{1}, isEven))
	require.Nil(t, FirstPointer([]int{1}, isEven))
	require.NotNil(t, Set[int](nil))
}

func TestHasAll(t *testing.T) {
	have := map[string]string{"site": "north", "model": "mk1"}
	require.True(t, HasAll(have, nil))
	require.True(t, HasAll(have, map[string]string{"site": "north", "role": ""}))
	require.False(t, HasAll(have, map[string]string{"site": "north", "model": "mk2"}))
	require.False(t, HasAll(nil, have))
}
