package node

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// A robot whose port is in use still runs its program and takes part in the swarm, and shows a
// warning.
func TestRobotRunsDespiteAPortInUse(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 4, "1.0.0")
	s.wait("all on 1.0.0", s.all("1.0.0"))
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	_, port, err := net.SplitHostPort(taken.Addr().String())
	require.NoError(t, err)

	cfg := s.robots[0].cfg
	cfg.Dir, cfg.Control = t.TempDir(), taken.Addr().String()
	_, err = New(cfg)
	require.ErrorIs(t, err, ErrPortTaken, "who types a port is told that it is taken")

	r := s.reconfigure(0, func(c *Config) { c.AnyPort, c.Control = true, taken.Addr().String() })
	s.wait("it runs 1.0.0, and others hear that", s.all("1.0.0"))
	var codes []string
	for _, w := range r.Status().Warnings {
		if codes = append(codes, w.Code); w.Code == "port_taken" {
			require.Contains(t, w.Text, port)
		}
	}
	require.Contains(t, codes, "port_taken")
}
