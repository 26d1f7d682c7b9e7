package install

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/update"
)

// The link "current" moves only after the old payload has exited. The payload's shutdown code
// therefore sees its own release, and a power cut meanwhile boots the old slot.
func TestOldProgramExitsBeforeTheLinkMoves(t *testing.T) {
	t.Run("a process", func(t *testing.T) {
		r := robot{t: t, root: t.TempDir()}
		d := r.driver()
		last := `trap 'readlink ../current > "$STARLING_DATA/last"; exit 0' TERM; `
		require.NoError(t, d.Activate(bounded(t), r.write(update.A, last+ready), false))
		r.up()
		require.NoError(t, d.Activate(bounded(t), r.write(update.B, ready), false))
		r.up()
		at, err := os.ReadFile(filepath.Join(r.root, "app", "data", "last"))
		require.NoError(t, err)
		require.Equal(t, "a", strings.TrimSpace(string(at)))
	})
	t.Run("a unit", func(t *testing.T) {
		s, root := newSystemd(t), t.TempDir()
		var at []string // the link's target at each query while the unit stops
		ctl := func(ctx context.Context, args ...string) ([]byte, error) {
			out, err := s.ctl(ctx, args...)
			if args[0] == "stop" {
				s.by(func() { s.set("ActiveState", "deactivating", "SubState", "stop-sigterm") })
			}
			if args[0] == "show" && s.unit["ActiveState"] == "deactivating" {
				to, err := os.Readlink(filepath.Join(root, "app", linkCurrent))
				require.NoError(t, err)
				if at = append(at, to); len(at) == 3 {
					s.by(func() { s.set("ActiveState", "inactive", "SubState", "dead") })
				}
			}
			return out, err
		}
		d, err := NewUnit(UnitConfig{
			Root: root, Component: "app", Unit: "nav.service", Systemctl: ctl,
			UnitDirs: []string{filepath.Join(root, "etc"), filepath.Join(root, "run")},
		})
		require.NoError(t, err)
		require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.A}, false))
		require.NoError(t, d.Activate(bounded(t), Payload{Slot: update.B}, false))
		require.Equal(t, []string{"a", "a", "a"}, at)
	})
}
