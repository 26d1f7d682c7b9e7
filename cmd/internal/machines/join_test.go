//go:build linux

package machines

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestJoinLater sets up a robot that has no network, and cuts its power. The service must report a
// refused invite, and must join by itself with a valid one.
func TestJoinLater(t *testing.T) {
	s := newSwarm(New(t), 1)
	t.Parallel()
	r := s.robots[0]
	equip(r)
	r.Address()
	s.Boot(s.all()...)
	s.laptop.Run(unlocked + "starling init orchard")
	s.agent()
	s.laptop.Run("starling invite -o old.json && starling invite rm old.json && starling invite -o new.json")
	s.laptop.CopyTo("old.json", r)
	s.laptop.CopyTo("new.json", r)
	// The command runs as in a systemd timer, without $HOME and $PATH.
	statusShows := func(text string) {
		t.Helper()
		s.Until(2*time.Minute, "status shows "+text, func() error {
			if out := r.Run("sudo env -i $(command -v starling) status 2>&1 || true"); !strings.Contains(out, text) {
				return fmt.Errorf("status shows:\n%s", out)
			}
			return nil
		})
	}

	require.Contains(t, r.Run("sudo starling join old.json --service --adopt nav.service"), "joins automatically")
	statusShows("this machine has no network")
	r.Address("10.77.0.11/24")
	statusShows("then run on this robot: sudo starling join INVITE --service")
	_, err := r.Try("sudo starling join old.json --service")
	require.ErrorContains(t, err, "exit status 9")

	r.Address()
	_, err = r.Try("sudo starling join new.json --service --timeout 15s && rm new.json")
	require.ErrorContains(t, err, "exit status 5")
	r.Cut()
	r.Address("10.77.0.11/24")
	s.Boot(r)
	statusShows("\nSeen by ")
	require.NoFileExists(t, r.Path("/var/lib/starling/pending-invite"))
	r.Run("systemctl is-active nav.service")
}
