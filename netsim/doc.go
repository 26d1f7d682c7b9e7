// Package netsim simulates a swarm in virtual time. It runs unmodified nodes on an in-memory
// network, plays the operators' commands (the story), injects faults, and checks invariants against
// ground truth.
//
//	s, err := scenario.Parse("split.yaml", data)
//	report, err := netsim.Run(ctx, s, netsim.Options{Dir: dir}) // in a synctest bubble
//
// A World holds the machines. Each machine has a host in package fabric, a state directory and,
// while it is on, a node. A robot also has payloads: real slots with real files, and a fake program
// that behaves as the scenario specifies for its release. Four kinds of goroutines share a World:
// the story, the faults, the nodes, and the observer, which polls every node once a second.
//
// Ground truth is the record of what the payloads really did. Package internal/invariant compares
// it with what the nodes know and report. Package internal/adversary implements compromised
// members, and package internal/report analyzes and renders the result.
//
// In a program built by package exact, the same scenario and seed produce the same run, event for
// event.
package netsim
