//go:build linux

package machines

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestAdopt checks that exactly one program runs, despite faults, while a robot's existing program
// is adopted, replaced, restored and released again.
func TestAdopt(t *testing.T) {
	l := New(t)
	t.Parallel()
	s := newSwarm(l, 1)
	r := s.robots[0]
	equip(r)
	s.Boot(s.all()...)
	s.found()
	alone := func(version string) {
		t.Helper()
		s.Until(time.Minute, "only "+version+" runs", func() error {
			all, err := programs(r)
			if running := slices.Collect(maps.Values(all)); err == nil && !slices.Equal(running, []string{version}) {
				err = fmt.Errorf("these run: %q", running)
			}
			return err
		})
	}
	line := r.lab.readme(adoptUnit)
	for _, made := range []string{"/var/lib/starling/slots/app/a/run", "/etc/systemd/system/nav.service.d/90-starling.conf"} {
		r.Start(line)
		s.Until(time.Minute, made+" is there", func() error {
			_, err := os.Stat(r.Path(made))
			return err
		})
		r.Cut()
		s.Boot(r)
		alone("0.9")
	}
	adopt(r)
	alone("0.9")
	s.laptop.Type("starling bootstrap --voters 1 --yes")

	r.Run("sudo sed -i.whole 's/nav.service/\"\"/' /etc/starling/robot.yaml && sudo systemctl restart starlingd")
	s.Until(time.Minute, "the node says why it starts nothing", func() error {
		_, err := r.Try("sudo starling status | grep 'nav.service runs this program'")
		return err
	})
	alone("0.9")
	r.Run("sudo mv /etc/starling/robot.yaml.whole /etc/starling/robot.yaml && sudo systemctl restart starlingd")
	s.wholeAgain("with the unit named again")

	s.laptop.Run("mkdir -p bad && printf '#!/bin/sh\\nexit 3\\n' >bad/run && chmod +x bad/run")
	_, err := s.laptop.Try("STARLING_PASSPHRASE='" + passphrase + "' starling ship ./bad --version 1.0 --quick --yes")
	require.ErrorContains(t, err, "r1 failed to update to 1.0")
	alone("0.9")
	s.ship("1.1", "--quick")
	alone("1.1")
	r.Type("sudo starling rollback --local")
	alone("0.9")
	st, err := status(r)
	require.NoError(t, err)
	require.Equal(t, "its own program", st.Here[0].Running.String())
	s.ship("1.2", "--quick")
	alone("1.2")
	r.Type(line + " --undo")
	alone("0.9")
	require.NoFileExists(t, r.Path("/etc/systemd/system/nav.service.d/90-starling.conf"))
}
