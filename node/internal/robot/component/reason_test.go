package component

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompleteRestoresShortenedTexts(t *testing.T) {
	lidar, camera := strings.Repeat("no lidar. ", 12)+"unplugged", strings.Repeat("keine Kamera ä ", 9)+"defekt"
	for shift := range 16 { // cuts after a dot, and inside a character
		prefix := strings.Repeat("x", shift) + ": "
		require.Equal(t, prefix+lidar, Complete(Shorten(prefix+lidar), camera, lidar))
		require.Equal(t, prefix+camera, Complete(Shorten(prefix+camera), camera, lidar))
	}
	require.Equal(t, lidar+"; "+camera, Complete(lidar[:25]+Ellipsis+"; "+camera[:20]+Ellipsis, camera, lidar))
	require.Equal(t, "still loading... failed", Complete("still loading... failed", lidar))
}
