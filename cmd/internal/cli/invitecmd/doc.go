// Package invitecmd implements "starling invite", and reads invites for the commands that join a
// swarm.
package invitecmd
