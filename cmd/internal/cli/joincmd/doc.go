// Package joincmd implements the commands that make this machine a member and run its node:
// "starling join", "starling adopt" and "starling agent".
package joincmd
