package trust

import (
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// changed applies c to b through a draft, which a second owner's review must accept.
func changed(t testing.TB, b *Bundle, c Change) *Bundle {
	t.Helper()
	base := open(t, b, nil)
	c.Keyring = base.Keyring()
	draft, err := Draft(b, c, day1)
	require.NoError(t, err)
	seen, _, err := ChangeOf(base, draft)
	require.NoError(t, err)
	require.ElementsMatch(t, c.Remove, seen.Remove)
	require.Equal(t, c.Counters, seen.Counters)
	out, err := CoSign(draft, soloKeys, day1)
	require.NoError(t, err)
	return out
}

func TestRemovedReleaseKeepsVersionAndCounter(t *testing.T) {
	one, two := release("app", "1.0", 1), release("app", "2.0", 1<<60+1)
	before := publish(t, initSolo(t), day0, one, two)
	b := changed(t, before, Change{Remove: []Listed{Listing(two)}})
	b = publish(t, b, day2, release("other", "2.0", 1))
	set := open(t, b, before)
	_, err := set.VerifyRelease(two.Encode())
	require.ErrorIs(t, err, ErrNotListed)
	require.Equal(t, two.Counter, set.Counter("app"))
	for _, r := range []*manifest.Release{two, release("app", "2.0", two.Counter+1), release("app", "3.0", two.Counter)} {
		_, err := Publish(b, []*manifest.Release{r}, soloKeys, day2)
		require.ErrorIs(t, err, ErrTaken)
	}
	publish(t, b, day2, release("app", "3.0", two.Counter+1))

	_, err = Draft(b, Change{Keyring: set.Keyring(), Remove: []Listed{Listing(two)}}, day2)
	require.ErrorIs(t, err, ErrInvalid)
}

func TestOwnersResetAnExhaustedCounter(t *testing.T) {
	stolen := release("app", "evil", math.MaxInt64)
	b := publish(t, initSolo(t), day0, release("app", "1.0", 1), stolen)
	b = changed(t, b, Change{Remove: []Listed{Listing(stolen)}, Counters: map[string]uint64{"app": 0}})
	require.EqualValues(t, 1, open(t, b, nil).Counter("app"))
	publish(t, b, day2, release("app", "1.1", 2))
}

func TestForgottenVersionsAreReported(t *testing.T) {
	var r removal
	for i := range uint64(maxRemovedNames + 1) {
		require.False(t, (&Set{removed: removals{"app": r}}).MayBeForgotten("app", "1."+strconv.FormatUint(i, 10)))
		r = r.with(manifest.Ref{Version: "1." + strconv.FormatUint(i, 10), Counter: i + 1})
	}
	set := &Set{removed: removals{"app": r}}
	require.True(t, set.Removed("app", "1.1"))
	require.False(t, set.Removed("app", "1.0"))
	require.True(t, set.MayBeForgotten("app", "1.0"))
}
