package model

import "github.com/starling-swarm/starling/node/control"

// The schemas of ProgramTicket and ProgramResult.
const (
	ProgramTicketSchema = "starling.program-ticket/v1"
	ProgramResultSchema = "starling.program-result/v1"
)

// A ProgramTicket lets an operator send one command to a robot within the next few seconds.
type ProgramTicket struct {
	Schema    string `json:"schema"`
	Component string `json:"component"`
	Ticket    string `json:"ticket"`
}

// A ProgramResult is the result of a remote restart, stop or start.
type ProgramResult struct {
	Schema    string          `json:"schema"`
	Node      string          `json:"node"`
	Component string          `json:"component"`
	Action    control.Action  `json:"action"`  // restart, stop or start
	Outcome   control.Outcome `json:"outcome"` // done, refused or failed
	Text      string          `json:"text"`
	Next      string          `json:"next"` // suggested next step; may be empty
}
