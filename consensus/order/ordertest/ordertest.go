// Package ordertest certifies orders in tests.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package ordertest

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// Voters is an electorate of four whose private keys the test holds.
type Voters struct {
	Genesis *order.Genesis
	Sealed  *envelope.Envelope
	keys    []ed25519.PrivateKey
}

// Begin creates a genesis signed with the operator's key. The argument start supplies the
// generation number and the initial state. The argument roles supplies the signing keys.
func Begin(operator ed25519.PrivateKey, roles order.Roles, start order.Order, reason string) *Voters {
	start.Format, start.Level, start.Time = order.Format, order.Level, 1
	start.Electorate = order.Electorate{Version: 1}
	v := &Voters{Genesis: &order.Genesis{Format: order.GenesisFormat, Reason: reason, Roles: roles, Order: start}}
	for i := range 4 {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(50 + i)}, ed25519.SeedSize))
		v.keys = append(v.keys, key)
		seat := order.Voter{Member: member.Index(50 + i), Key: envelope.KeyOf(key), Server: fmt.Sprintf("v%d", i)}
		v.Genesis.Order.Electorate.Voters = append(v.Genesis.Order.Electorate.Voters, seat)
	}
	v.Sealed = v.Genesis.Seal().Sign(operator)
	return v
}

// Changes returns a chain of n certified voter changes. Each gives the last voter a new server ID.
func (v *Voters) Changes(n int) (chain []order.Proven) {
	parent := v.Sealed.Digest()
	for i := range n {
		p := v.Certify(uint64(i+1), len(v.keys), func(o *order.Order) {
			o.Parent, o.Electorate = parent, order.Electorate{Version: uint32(i + 2), Voters: slices.Clone(o.Electorate.Voters)}
			o.Electorate.Voters[len(v.keys)-1].Server = fmt.Sprint("again-", i)
		})
		chain, parent = append(chain, p), p.Order.Digest()
	}
	return chain
}

// Certify returns a certified copy of the genesis order with the given index. If the function
// change is not nil, it modifies the copy before signing. The argument voters is the number of
// voters that sign.
func (v *Voters) Certify(index uint64, voters int, change func(*order.Order)) order.Proven {
	o := v.Genesis.Order
	o.Index, o.Parent = index, v.Sealed.Digest()
	if change != nil {
		change(&o)
	}
	s := order.Statement{Swarm: o.Swarm, Generation: o.Generation, Index: index, Order: o.Digest()}
	signatures := lists.Map(v.keys[:voters], s.Sign)
	return order.Proven{Order: &o, Certificate: order.NewCertificate(s, signatures)}
}
