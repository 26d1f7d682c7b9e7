package systemd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Code that needs a real systemd is tested through its users; see TestSystemdLauncherRunsAndSweepsCommands in node/install.

func TestVersionsOfDistributions(t *testing.T) {
	for text, want := range map[string]int{"252.39-1~deb12u1": 252, "v243.4-1.fc31": 243, "systemd 215": 215, "237": 237} {
		got, err := ParseVersion(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	_, err := ParseVersion("unknown")
	require.ErrorIs(t, err, ErrManager)
}

func TestPathOfAUnit(t *testing.T) {
	require.EqualValues(t, "/org/freedesktop/systemd1/unit/_33d_2dcam_402_2eservice", pathOf("3d-cam@2.service"))
}
