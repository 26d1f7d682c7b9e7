package node

import (
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/p2p"
)

func TestWhyACongestionControlIsNotInUse(t *testing.T) {
	refused := func(err error) p2p.CongestionControl {
		return p2p.CongestionControl{Name: "cubic", Err: fmt.Errorf("select bbr: %w", err)}
	}
	var none p2p.CongestionControl
	for _, tt := range []struct {
		goos          string
		bulk, control p2p.CongestionControl
		want          CongestionControl
	}{
		{"linux", none, none, CongestionControl{"auto", "", ""}},
		{"linux", none, p2p.CongestionControl{Name: "bbr"}, CongestionControl{"auto", "bbr", ""}},
		{"linux", refused(p2p.ErrCongestionDenied), p2p.CongestionControl{Name: "bbr"}, CongestionControl{"auto", "cubic", CongestionDenied}},
		{"linux", refused(p2p.ErrCongestionMissing), none, CongestionControl{"auto", "cubic", CongestionMissing}},
		{"linux", refused(errors.ErrUnsupported), none, CongestionControl{"auto", "cubic", CongestionFailed}},
		{"darwin", refused(p2p.ErrCongestionMissing), none, CongestionControl{"auto", "cubic", CongestionUnsupported}},
	} {
		require.Equal(t, tt.want, viewCongestionControl("", tt.goos, tt.bulk, tt.control))
	}
}

// The test uses reno because every Linux kernel has it and permits it.
func TestTheConfiguredCongestionControlIsUsed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux selects congestion control per socket")
	}
	t.Parallel()
	s := newSwarm(t, 1, "1.0.0")
	s.wait("r01 has joined", s.robots[0].taking)
	s.robots[0].stop()
	<-s.robots[0].gone
	cfg := s.robots[0].cfg
	cfg.CongestionControl = "reno"
	r := s.start(cfg)
	s.wait("r01 has connected", func() bool { return r.Status().Transfer.CongestionControl.InUse != "" })
	require.Equal(t, CongestionControl{Configured: "reno", InUse: "reno"}, r.Status().Transfer.CongestionControl)
}
