// Package cli is the environment that all starling commands share: streams, global flags, printing,
// prompts, exit codes, and the connection to the agent. Each group of commands is in a subpackage,
// and rootcmd assembles them.
package cli
