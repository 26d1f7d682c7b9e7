package cli

import (
	"bytes"
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
)

// Robots trust signed timestamps. If the local clock is ahead, nothing is signed. If it is behind,
// the swarm's time is used, because the document would otherwise have expired.
func TestWrongClockIsDetectedBeforeSigning(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public := []envelope.Key{envelope.KeyOf(key)}
	signed := time.Date(2026, 5, 4, 6, 30, 0, 0, time.UTC)
	keys := []ed25519.PrivateKey{key}
	b, err := trust.Init(public, 1, public, trust.Signers{Owner: keys, Operator: keys}, signed)
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)

	order := func(at time.Time, age time.Duration) *node.Status {
		return &node.Status{Time: at, Self: node.Self{Operator: true}, Order: &node.OrderView{Time: at, AgeSeconds: int64(age.Seconds())}}
	}
	old, kept := BuildTime, clockSynchronized
	BuildTime, clockSynchronized = time.Time{}, func() bool { return false }
	defer func() { BuildTime, clockSynchronized = old, kept }()
	month := 30 * 24 * time.Hour
	for name, c := range map[string]struct {
		now    time.Time
		status *node.Status
		want   time.Time // zero if signing is refused
		says   string
	}{
		"right, no agent":          {signed.Add(month), nil, signed.Add(month), ""},
		"right":                    {signed.Add(month), order(signed.Add(month), 0), signed.Add(month), ""},
		"after a winter":           {signed.Add(4 * month), nil, signed.Add(4 * month), "is not synchronized"},
		"a minute behind":          {signed.Add(-time.Minute), nil, signed.Add(-time.Minute), ""},
		"2060":                     {signed.AddDate(34, 0, 0), nil, time.Time{}, "this machine's clock shows 2060-05-04"},
		"a month before its agent": {signed.Add(2 * month), order(signed.Add(month), 0), time.Time{}, "the agent's clock shows"},
		"1970":                     {time.Unix(3600, 0), nil, signed, "signing with the later date"},
		"orders from the future":   {signed, order(signed.AddDate(34, 0, 0), time.Hour), signed.AddDate(34, 0, 0).Add(time.Hour), "starling key renew --today 2026-05-04"},
	} {
		t.Run(name, func(t *testing.T) {
			var said bytes.Buffer
			got, err := (&Env{Err: &said}).SigningTime(c.now, set, c.status)
			if c.want.IsZero() {
				require.ErrorContains(t, err, c.says)
				require.ErrorContains(t, err, "starling key renew --today "+FormatDay(c.now))
				return
			}
			require.NoError(t, err)
			require.True(t, c.want.Equal(got), "%s", got)
			if c.says == "" {
				require.Empty(t, said.String())
			}
			require.Contains(t, said.String(), c.says)
		})
	}

	require.NoError(t, CheckClock(signed, time.Time{}))
	require.NoError(t, CheckClock(signed.AddDate(5, 0, 0), signed))
	require.ErrorContains(t, CheckClock(time.Unix(0, 0), signed), "refusing to use a date that may be wrong")
	require.ErrorContains(t, CheckClock(signed.AddDate(34, 0, 0), signed), "refusing to use a date that may be wrong")
}
