//go:build linux

package machines

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) { Main(m) }

// TestLab checks what the other tests rely on: realistic units and processes, disks that survive a
// power cut, and working cables, loss and partitions.
func TestLab(t *testing.T) {
	l := New(t)
	yard := l.Switch()
	r1, r2 := l.Machine("r1").Plug(yard, "10.77.0.11/24"), l.Plain("r2").Plug(yard, "10.77.0.12/24")
	l.Boot(r1, r2)
	require.Equal(t, "r1 user\n", r1.Run("echo $(hostname) $(whoami)"))
	require.Equal(t, "systemd\n", r1.Run("ps -o comm= 1"))
	ping := func() error { _, err := r1.Try("ping -c 1 -W 1 10.77.0.12"); return err }
	dead := func() error {
		if ping() == nil {
			return errors.New("it answers")
		}
		return nil
	}
	l.Until(5*time.Second, "r2 answers", ping)

	yard.Partition(r1)
	l.Until(5*time.Second, "r2 is cut off", dead)
	yard.Partition()
	l.Until(5*time.Second, "r2 answers", ping)
	r2.Cable(false)
	l.Until(5*time.Second, "r2 has no cable", dead)
	r2.Cable(true)
	l.Until(5*time.Second, "r2 answers", ping)
	r2.Address("10.77.0.13/24")
	l.Until(5*time.Second, "r2 has gone elsewhere", dead)
	require.Contains(t, r2.Run("ip -brief address show eth0"), "10.77.0.13/24")
	there := func() error { _, err := r1.Try("ping -c 1 -W 1 10.77.0.13"); return err }
	l.Until(5*time.Second, "r2 answers at its new address", there) // while ARP requests for it arrive
	yard.Loss(50)
	out, _ := r1.Try("ping -i 0.002 -c 200 -W 1 10.77.0.13") // ping fails if there was no reply
	require.NotContains(t, out, " 0% packet loss")
	require.NotContains(t, out, " 100% packet loss")
	yard.Loss(0)

	r1.Run("sudo systemd-run --unit=nav sleep 1000 && echo kept >note")
	require.Equal(t, "active\n", r1.Run("systemctl is-active nav"))
	r1.Cut()
	l.Boot(r1)
	require.Equal(t, "kept\n", r1.Run("cat note"))
	require.Empty(t, strings.TrimSpace(r1.Run("pgrep -x sleep || true")))
	r1.PowerOff()
	l.Boot(r1)
	l.Until(5*time.Second, "r1 has come back to its network", there)
}
