package transfer

import (
	"cmp"
	"errors"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/model"
)

// viewCongestionControl describes the TCP congestion control in use, for the status. It prefers the
// state of the bulk host, which is the libp2p host whose connections carry the images. If the bulk
// host reports no algorithm, it uses the state of the control host.
func viewCongestionControl(configured, goos string, bulk, control p2p.CongestionControl) model.CongestionControl {
	c := bulk
	if c.Name == "" {
		c = control
	}
	out := model.CongestionControl{Configured: cmp.Or(configured, "auto"), InUse: c.Name}
	switch {
	case c.Err == nil:
	case goos != "linux":
		out.Reason = model.CongestionUnsupported
	case errors.Is(c.Err, p2p.ErrCongestionDenied):
		out.Reason = model.CongestionDenied
	case errors.Is(c.Err, p2p.ErrCongestionMissing):
		out.Reason = model.CongestionMissing
	default:
		out.Reason = model.CongestionFailed
	}
	return out
}
