package p2p

import (
	"errors"
	"fmt"
	"net"

	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// errNoTLS means that the peer rejected the proposal to use TLS.
var errNoTLS = errors.New("the peer does not support " + libp2ptls.ID)

// proposeTLS proposes TLS to the peer with libp2p's multistream-select negotiation. It does not
// wait for the response, which saves a round trip. Waiting is unnecessary because every released
// version accepts TLS and there is no other protocol to fall back to.
func proposeTLS(raw *meteredConn) (net.Conn, error) {
	_, err := raw.Write(hello(libp2ptls.ID))
	return &proposedTLS{meteredConn: raw}, err
}

// A proposedTLS is a connection whose first Read consumes the response to the proposal.
type proposedTLS struct {
	*meteredConn
	accepted bool
}

func (p *proposedTLS) Read(b []byte) (int, error) {
	if !p.accepted {
		got, err := readHello(p.meteredConn)
		if err != nil {
			return 0, fmt.Errorf("negotiate encryption: %w", err)
		}
		if got != libp2ptls.ID {
			return 0, errNoTLS
		}
		p.accepted = true
		p.startRecords()
	}
	return p.meteredConn.Read(b)
}
