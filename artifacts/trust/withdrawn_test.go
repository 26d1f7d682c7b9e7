package trust

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestWithdrawingAnUnlistedReleaseRemovesNoOther(t *testing.T) {
	set, unlisted := open(t, publish(t, initSolo(t), day0, series("app", 2)...), nil), Listing(release("app", "9", 9))
	_, listed := set.ReleaseByDigest(unlisted.Ref.Digest)
	require.False(t, listed)
	c := set.Withdrawal([]Listed{unlisted, unlisted}, false)
	require.Empty(t, c.Remove)
	require.Len(t, c.Withdraw, 1)
}

func TestAWithdrawalFreesNoPlausibleCounter(t *testing.T) {
	const first = 10 * maxCounterGap // counters need not start at 1
	b := publish(t, initSolo(t), day0, release("app", "1.0", first), release("app", "1.1", first+1), release("app", "1.2", first+2))
	all := open(t, b, nil).Releases()
	set := open(t, changed(t, b, Change{Remove: all[2:]}), nil)
	require.Equal(t, map[string]uint64{"app": first + 2}, set.Withdrawal(all[1:2], false).Counters)
}

func TestInvalidWithdrawalsAreSkipped(t *testing.T) {
	digest := manifest.Sum(nil)
	b := forge(t, initSolo(t), soloKeys, func(p *parts) {
		p.targets.Signed.UnrecognizedFields[withdrawnField] = []any{
			"app 1.0 1 " + digest.String(), "app; 1.0 1 " + digest.String(), "app ../1 1 " + digest.String(),
			"app 1.0 1 " + manifest.Digest{}.String(), "app 1.0 1 xyz", "app 1.0", true,
		}
	})
	require.Equal(t, []Listed{{Component: "app", Ref: manifest.Ref{Version: "1.0", Counter: 1, Digest: digest}}}, open(t, b, nil).WithdrawnReleases())
}
