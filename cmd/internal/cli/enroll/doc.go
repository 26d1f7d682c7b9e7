// Package enroll creates and reads invites, and joins a swarm with an invite.
package enroll
