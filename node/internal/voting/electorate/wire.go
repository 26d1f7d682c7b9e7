package electorate

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Format is the wire format version of Request and Response.
const Format = 1

// A Kind is the type of a Request.
type Kind uint8

const (
	Inquire Kind = 1 // report the replica's state and the readiness to become a voter
	Invite  Kind = 2 // start a non-voting replica with the ID in Server
	Endorse Kind = 3 // sign Change if it is acceptable
	Resign  Kind = 4 // the sender is shutting down; sent from rollout.IntermittentLevel on
)

// Request is sent by a voter to other voters and to candidates.
type Request struct {
	Format     uint               `cbor:"0,keyasint"`
	Kind       Kind               `cbor:"1,keyasint"`
	Generation uint32             `cbor:"2,keyasint"`
	Version    uint32             `cbor:"3,keyasint"` // version of the voter set before the change; zero for Inquire
	Server     string             `cbor:"4,keyasint"` // for Invite
	Change     *rollout.SetVoters `cbor:"5,keyasint"` // for Endorse; carries no endorsements
}

// Response is a member's response to a Request. The connection authenticates the sender.
type Response struct {
	Format uint `cbor:"0,keyasint"`
	// Server is the server ID of the running replica. Lost is the server ID of a replica whose log
	// is lost. Each is empty if there is no such replica. A relayed member leaves Server empty.
	Server string `cbor:"1,keyasint"`
	Lost   string `cbor:"2,keyasint"`
	// Ready is true if the member is ready to become a voter.
	Ready       bool                `cbor:"3,keyasint"`
	Refusal     string              `cbor:"4,keyasint"` // human-readable reason for rejecting the request
	Endorsement *envelope.Signature `cbor:"5,keyasint"`
}
