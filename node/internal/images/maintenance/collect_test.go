package maintenance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/model"
)

func TestWatermark(t *testing.T) {
	const gib = 1 << 30
	for name, c := range map[string]struct {
		w                  model.Watermark
		free, disk, images int64
		want               int64
	}{
		"share below":           {model.Watermark{Permille: 850}, 200_000, 1_000_000, 500_000, -50_000},
		"share above":           {model.Watermark{Permille: 850}, 100_000, 1_000_000, 0, 50_000},
		"bytes below":           {model.Watermark{Bytes: 20 * gib}, 0, 1, 19 * gib, -gib},
		"bytes above":           {model.Watermark{Bytes: 20 * gib}, gib, gib, 23 * gib, 3 * gib},
		"disk of many exbibyte": {model.Watermark{Permille: 999}, 1 << 62, 1 << 62, 0, (1 << 62) / 1000 * -999},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, excess(c.w, c.free, c.disk, c.images))
		})
	}
	require.True(t, model.Watermark{}.IsZero())
}
