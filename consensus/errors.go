package consensus

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/consensus/order"
)

var (
	// ErrRefused is returned by Propose for a rejected decision. It wraps the error from Apply.
	// Repeating the proposal does not help.
	ErrRefused = errors.New("consensus: proposal rejected")
	// ErrUnsure is returned by Propose if leadership was lost before the outcome was known. The
	// decision may still be applied. Check State before proposing it again.
	ErrUnsure = errors.New("consensus: leadership was lost, so the proposal may or may not be applied")
	// ErrStopped is returned by methods that require Run to be running.
	ErrStopped = errors.New("consensus: the replica is not running")
	// ErrNotCertified is returned by an attempt to snapshot an uncertified state. The replica
	// retries after the next certificate.
	ErrNotCertified = errors.New("consensus: the state is not signed by a quorum")
	// ErrForged is returned for a snapshot that has no certificate or does not match it. The sender
	// is compromised or faulty.
	ErrForged = errors.New("consensus: the Raft snapshot does not match the state that the voters signed")
	// ErrStranger is returned for a connection to or from a peer that is not a voter.
	ErrStranger = errors.New("consensus: not a voter")
	// ErrBusy is returned by New while another process uses the directory: stop
	// that process first.
	ErrBusy = errors.New("consensus: another process uses the directory")
	// ErrOther is returned by New for a directory of another swarm or generation:
	// give each generation its own directory.
	ErrOther = errors.New("consensus: the directory belongs to another swarm or generation")
	// ErrLost is returned by New if this voter has voted before and its log is missing. Voting
	// again could contradict its earlier votes. Remove the voter and add it under a new server ID.
	ErrLost = errors.New("consensus: this voter's Raft log is missing; the voter must be removed and added with a new Raft server ID")
	// ErrDamaged ends Run if the directory cannot be read or written. Unless the disk is merely
	// full, delete the directory, remove the voter and add it under a new server ID.
	ErrDamaged = errors.New("consensus: the Raft directory is damaged")
	// ErrDiverged ends Run if this replica applied entries that the swarm did not, which a
	// malicious leader can cause. Either the voters certified a different state, or Raft replaced
	// entries that were already applied. It also ends Run if a snapshot has replaced uncommitted
	// entries, which can happen to any deposed leader.
	//
	// Close the replica and reopen the same directory. The state is rebuilt from the last certified
	// snapshot and the log, which Raft has repaired by then. If the error recurs, delete the
	// directory, remove the voter and add it under a new server ID.
	ErrDiverged = errors.New("consensus: this replica's log has diverged from the swarm's log")
	// ErrAhead is wrapped by a Checker that rejects an order only because its time is in the
	// future. A leader that receives this objection from too many voters transfers leadership.
	ErrAhead = errors.New("consensus: the timestamp of the swarm state is ahead of this voter's clock")
	// ErrNotHere is wrapped by a Checker that is waiting for a document. This is normal, and is
	// logged only if it persists.
	ErrNotHere = errors.New("not received yet")
	// ErrVow is wrapped when the voter refuses to sign because it has, or may have, signed a
	// different statement for the same index.
	ErrVow = errors.New("consensus: this voter may already have signed a conflicting state")
)

// ErrNotLeader is returned by leader-only methods on other voters. Leader is the current leader. If
// its Server is empty there is no leader; wait for Changed.
type ErrNotLeader struct{ Leader order.Voter }

func (e ErrNotLeader) Error() string {
	if e.Leader.Server == "" {
		return "consensus: there is currently no leader"
	}
	return fmt.Sprintf("consensus: not the leader; the leader is member %d", e.Leader.Member)
}
