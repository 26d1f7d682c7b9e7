package node

import (
	"context"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/checkup"
)

// The results of Node.Checkup and Node.Delivery, and their parts.
type (
	Checkup        = checkup.Checkup
	CheckupMachine = checkup.Machine
	CheckupMember  = checkup.Member
	CheckupPath    = checkup.Path
	CheckupPorts   = checkup.Ports
	CheckupResult  = checkup.Result
	Delivery       = checkup.Delivery
)

// The schemas of Checkup and Delivery, and the values of CheckupResult.
const (
	CheckupSchema  = checkup.Schema
	DeliverySchema = checkup.DeliverySchema

	CheckupOK          = checkup.OK
	CheckupTimeout     = checkup.Timeout
	CheckupRefused     = checkup.Refused
	CheckupNoRoute     = checkup.NoRoute
	CheckupWrongKey    = checkup.WrongKey
	CheckupUnsupported = checkup.Unsupported
	CheckupRateLimited = checkup.RateLimited
)

// Checkup measures this machine's clock, disk and container engine, and the ports, MTU, link and clock
// offset between this node and a member. An empty id selects a sample of members. It takes up to a few
// dial timeouts. Errors wrap ErrNotReady or ErrNoMember.
func (n *Node) Checkup(ctx context.Context, id member.ID) (*Checkup, error) {
	return n.checker.Check(ctx, id)
}

// Delivery checks whether any online member can download images from this node. Errors wrap
// ErrNotReady.
func (n *Node) Delivery(ctx context.Context) (*Delivery, error) { return n.checker.Delivery(ctx) }
