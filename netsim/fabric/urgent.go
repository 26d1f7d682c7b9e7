package fabric

import (
	"context"
	"net"
)

// Urgent opens sockets whose packets are marked as high priority, as with a DSCP of CS6. They are
// sent first on radios that support traffic classes. The marking has no other effect.
type Urgent struct{ host *Host }

// Urgent returns a view of h that opens high-priority sockets.
func (h *Host) Urgent() Urgent { return Urgent{h} }

// ListenPacket is like Host.ListenPacket, but the socket sends with high priority.
func (u Urgent) ListenPacket(ctx context.Context, addr string) (net.PacketConn, error) {
	return u.host.listenPacket(ctx, addr, true)
}

// Listen is like Host.Listen, but accepted connections send with high priority.
func (u Urgent) Listen(ctx context.Context, addr string) (net.Listener, error) {
	return u.host.listen(ctx, addr, true)
}

// Dial is like Host.Dial, but the local end sends with high priority.
func (u Urgent) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return u.host.dialAs(ctx, addr, true)
}
