// Package remote restarts, stops, starts and rolls back a robot's program, or overrides its update lock, on
// an operator's signed command. Client is the operator's side, Server is the robot's side, and Auditor
// records the robots' receipts.
//
// A command takes three kinds of requests: one for a ticket, one with the signed command, and
// repeated ones for the result, because hooks and a stop can outlast the timeout of a request.
package remote

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

const (
	receiptProtocol = "/starling/program-receipt/1"
	format          = 1 // of requests, and of responses without a cause
	causeFormat     = 2
	maxMessageBytes = 8 << 10
	maxRefusalBytes = 1 << 10

	operatorsOnly = "only an operator's node may control the program of another machine"
)

var protocol = rpc.Method[request, response]{
	Name: "/starling/program/2", Format: causeFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes,
	Check:    func(a *response) error { a.Refusal = human.OneLine(a.Refusal, maxRefusalBytes); return nil },
	Fallback: &rpc.Method[request, response]{Name: "/starling/program/1", Format: format, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes},
}

// lockProtocol is like protocol, and carries the commands for the update lock. An older robot refuses the
// protocol, which identifies it as older.
var lockProtocol = rpc.Method[request, response]{
	Name: "/starling/program-lock/1", Format: causeFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes, Check: protocol.Check,
}

// rollbackProtocol is like lockProtocol, for rollbacks.
var rollbackProtocol = rpc.Method[request, response]{
	Name: "/starling/program-rollback/1", Format: causeFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes, Check: protocol.Check,
}

// rollbackToProtocol is like lockProtocol, for rollbacks that name their target.
var rollbackToProtocol = rpc.Method[request, response]{
	Name: "/starling/program-rollback/2", Format: causeFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes, Check: protocol.Check,
}

// A step is the kind of a request.
type step uint8

const (
	stepTicket  step = iota + 1 // with Component
	stepCommand                 // with Command
	stepResult                  // with Ticket
)

type request struct {
	Format    uint   `cbor:"0,keyasint"`
	Step      step   `cbor:"1,keyasint"`
	Component string `cbor:"2,keyasint"` // empty selects the only component
	Command   []byte `cbor:"3,keyasint"` // a signed control.Command
	Ticket    string `cbor:"4,keyasint"`
}

type response struct {
	Format    uint   `cbor:"0,keyasint"`
	Refusal   string `cbor:"1,keyasint"` // why the request was ignored
	Component string `cbor:"2,keyasint"`
	Ticket    string `cbor:"3,keyasint"`
	Receipt   []byte `cbor:"4,keyasint"` // the newest signed control.Receipt
	// Cause and Sole select the hint for the receipt. Format 1 lacks them.
	Cause cause.Code `cbor:"5,keyasint,omitempty"` // why the robot has left the program alone, or why a trial is paused
	Sole  bool       `cbor:"6,keyasint,omitempty"` // the robot has no other component
}
