// Package cause describes why something failed or waits, as a code with fields.
//
// Logic reads only the code and the fields. A sentence is made from a Cause once, where it is shown
// to people, and nothing parses that sentence. Package legacy converts between causes and the texts
// that released builds send and store.
package cause

// A Code identifies a kind of cause. Codes are stored and sent, so their values never change. A
// reader must accept codes that it does not know, because a newer build may have sent them.
type Code string

// Other is the code of a cause that only its Detail describes.
const Other Code = "other"

// A Cause is a code and its fields. Each code documents the fields that it uses. The zero value
// means that there is no cause.
type Cause struct {
	Code   Code     `json:"code"`
	Robots []string `json:"robots,omitempty"`
	// Count is a number of things, out of Total.
	Count      int      `json:"count,omitempty"`
	Total      int      `json:"total,omitempty"`
	Components []string `json:"components,omitempty"`
	// Command is the shell command that removes the cause.
	Command string `json:"command,omitempty"`
	// Retry is the state of a robot's automatic retries, such as "retry in 4m". It is only displayed.
	Retry string `json:"retry,omitempty"`
	// Shortened reports that a part of Detail is missing.
	Shortened bool `json:"shortened,omitempty"`
	// Counter is the number with which a signed message is protected against replay.
	Counter uint64 `json:"counter,omitempty"`
	// Detail is free text from a robot, a program or a person. It is only ever displayed.
	Detail string `json:"detail,omitempty"`
}
