//go:build linux

package machines

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSupervise updates an application that embeds a node, to a good release, a broken one, and a
// different program.
func TestSupervise(t *testing.T) {
	s := newSwarm(New(t), 1)
	if testing.Short() {
		t.Skip("only without -short")
	}
	t.Parallel()
	r := s.robots[0]
	for version, path := range map[string]string{"installed": r.Path("/opt/nav"), "good": s.laptop.Path("/opt/good/run"), "broken": s.laptop.Path("/opt/broken/run")} {
		s.command("", "env", "CGO_ENABLED=0", "go", "build", "-ldflags=-s -w -X main.version="+version, "-o", path, "../../../node/testdata/supervised")
	}
	write(r, "/etc/systemd/system/nav.service", "[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/opt/nav /var/lib/nav /home/user/invite.json\n"+
		"Restart=always\nStandardOutput=append:/starts\nStandardError=journal\n")
	s.Boot(s.all()...)
	s.laptop.Run(unlocked + "starling init orchard && sudo install -D /usr/local/bin/starlingd /opt/other/run")
	s.agent()
	s.laptop.Type(s.readme(makeInvite))
	s.laptop.CopyTo("invite.json", r)
	r.Run("sudo systemctl start nav")
	s.Until(time.Minute, "the swarm starts", func() error { _, err := s.laptop.Try("starling bootstrap --voters 1 --yes"); return err })
	for _, x := range [][3]string{{"good", "done", ""}, {"broken", "reverted", "exits or hangs"}, {"other", "reverted", "does not call node.Supervise"}} {
		s.shipBy("starling ship /opt/" + x[0] + " --version " + x[0] + quickly)
		require.Contains(t, s.over(x[0], x[1]), x[2])
	}
	shows(r, "cat /starts", "installed good broken broken broken good")
}
