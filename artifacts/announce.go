package artifacts

import (
	"bufio"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/wire"
)

// Tell announces to other members which pieces of an image this node holds. The announcement goes
// to the first n members that Peers.Candidates returns. Unreachable members are skipped.
//
// Use Tell for an image that was not obtained with Fetch. A seed counts the copies on other members
// before it reports that it can safely disconnect. Without the announcement, the seed would not
// count this node's copy.
func (x *Exchange) Tell(ctx context.Context, s Store, n int) {
	all := x.cfg.Peers.Candidates()
	for _, k := range all[:min(n, len(all))] {
		if err := x.announceTo(ctx, s, k); err != nil {
			x.cfg.Log.Debug("cannot announce an image to a member", "peer", k.Short(), "err", err)
		}
	}
}

// announceTo announces the locally held pieces to one member and waits for its response.
func (x *Exchange) announceTo(ctx context.Context, s Store, to envelope.Key) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	stream, err := x.open(ctx, to)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })() // unblocks the I/O below
	err = stream.SetWriteDeadline(time.Now().Add(announceTimeout))
	if err == nil {
		err = wire.Write(stream, wire.Hello{Format: wire.Format, Manifest: s.Digest(), Have: s.Have().Trim()})
	}
	if err == nil { // the peer responds after it has recorded the announcement
		_, err = readHello(stream, wire.NewReader(bufio.NewReader(stream)))
	}
	return errors.Join(err, stream.Close())
}
