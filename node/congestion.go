package node

import (
	"cmp"
	"errors"

	"github.com/starling-swarm/starling/artifacts/p2p"
)

// CongestionControl describes the TCP congestion control of this machine's newest connection.
type CongestionControl struct {
	// Configured is "auto", "system" or the name of an algorithm.
	Configured string `json:"configured"`
	// InUse is the name of the algorithm. It is absent before the first connection.
	InUse string `json:"in_use,omitempty"`
	// Reason tells why the configured algorithm, which is BBR for "auto", is not in use: "denied"
	// by the kernel, "missing" from the kernel or not loaded, "unsupported" on systems other
	// than Linux, or "failed" for another cause. It is absent if the algorithm is in use.
	Reason CongestionReason `json:"reason,omitempty"`
}

// A CongestionReason tells why the configured congestion control is not in use.
type CongestionReason string

// The values of CongestionControl.Reason.
const (
	CongestionDenied      CongestionReason = "denied"
	CongestionMissing     CongestionReason = "missing"
	CongestionUnsupported CongestionReason = "unsupported"
	CongestionFailed      CongestionReason = "failed"
)

// viewCongestionControl prefers the bulk host, whose connections carry the images.
func viewCongestionControl(configured, goos string, bulk, control p2p.CongestionControl) CongestionControl {
	c := bulk
	if c.Name == "" {
		c = control
	}
	out := CongestionControl{Configured: cmp.Or(configured, "auto"), InUse: c.Name}
	switch {
	case c.Err == nil:
	case goos != "linux":
		out.Reason = CongestionUnsupported
	case errors.Is(c.Err, p2p.ErrCongestionDenied):
		out.Reason = CongestionDenied
	case errors.Is(c.Err, p2p.ErrCongestionMissing):
		out.Reason = CongestionMissing
	default:
		out.Reason = CongestionFailed
	}
	return out
}
