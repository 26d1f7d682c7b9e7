package verified

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// Read verifies the documents in r against each other and the initial root, and stores nothing. The
// returned view has trust metadata and a roster. If r has a genesis, the view also has orders. The
// freeze token and the gossip keys are not verified.
func Read(swarm string, root manifest.Digest, r *join.MetaReply) (*View, error) {
	v := &View{Swarm: swarm, Root: root, SealedRoster: r.Roster, SealedHalt: r.Halt, GossipKeys: r.GossipKeys, GossipKey: r.GossipKey}
	b, err := trust.DecodeBundle(r.Trust)
	if err != nil {
		return nil, err
	}
	if v.Trust, err = trust.Open(root, b, nil, time.Time{}); err != nil {
		return nil, fmt.Errorf("trust metadata rejected: %w", err)
	}
	roster, e, err := member.OpenRoster(r.Roster, swarm, v.Roles().Roster)
	if err != nil {
		return nil, fmt.Errorf("member list rejected: %w", err)
	}
	v.Roster, v.RosterRef = roster, order.RosterRef{Epoch: roster.Epoch, Digest: e.Digest()}
	if len(r.Genesis) == 0 {
		return v, nil
	}
	if v.Genesis, e, err = order.OpenGenesis(r.Genesis, swarm, v.Roles().Genesis); err != nil {
		return nil, fmt.Errorf("bootstrap document rejected: %w", err)
	}
	v.SealedGenesis = r.Genesis
	k := Keeper{ledger: order.NewLedger(v.Genesis, e)}
	if err := k.acceptProofs(append(append([]join.Proof(nil), r.Chain...), r.Order...)); err != nil {
		return nil, err
	}
	v.Order, v.Electorate = k.ledger.Newest().Order, k.ledger.Electorate()
	return v, nil
}
