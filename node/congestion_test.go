package node

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test uses reno because every Linux kernel has it and permits it.
func TestTheConfiguredCongestionControlIsUsed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux selects congestion control per socket")
	}
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	s.wait("r01 has joined", s.robots[0].cluster.IsReady)
	s.robots[0].stop()
	<-s.robots[0].gone
	cfg := s.robots[0].cfg
	cfg.CongestionControl = "reno"
	r := s.start(cfg)
	s.wait("r01 has connected", func() bool { return r.Status().Transfer.CongestionControl.InUse != "" })
	require.Equal(t, CongestionControl{Configured: "reno", InUse: "reno"}, r.Status().Transfer.CongestionControl)
}
