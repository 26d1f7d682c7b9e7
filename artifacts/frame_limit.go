package artifacts

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/wire"
)

// frameLimit limits the number of frames other than Data that a peer may send on one stream.
type frameLimit struct {
	pieces, frames int
}

// check rejects a frame that has a piece index out of range. It also rejects frames once the peer
// has sent too many in total. That limit is high enough for each piece to be announced, offered,
// requested and ended several times.
func (t *frameLimit) check(f wire.Frame) error {
	var pieces []uint32
	switch f := f.(type) {
	case wire.Data:
		return nil
	case wire.Have:
		pieces = f.Pieces
	case wire.Soon:
		pieces = f.Pieces
	case wire.Lost:
		pieces = f.Pieces
	case wire.Offer:
		pieces = []uint32{f.Piece}
	case wire.Ask:
		pieces = []uint32{f.Piece}
	case wire.Cancel:
		pieces = []uint32{f.Piece}
	case wire.Sent:
		pieces = []uint32{f.Piece}
	case wire.Refuse:
		pieces = []uint32{f.Piece}
	}
	if t.frames += max(1, len(pieces)); t.frames > 16*t.pieces+1024 {
		return fmt.Errorf("%w: sent too many control frames", errProtocol)
	}
	if i := slices.IndexFunc(pieces, func(i uint32) bool { return i >= uint32(t.pieces) }); i >= 0 {
		return fmt.Errorf("%w: message %T refers to piece %d, but the image has %d pieces", errProtocol, f, pieces[i], t.pieces)
	}
	return nil
}
