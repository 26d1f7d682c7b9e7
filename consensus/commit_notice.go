package consensus

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// Followers sign an order after applying it. Raft sends them the commit index only with its next
// message, 0.1 to 0.2 heartbeats later. A commit notice is an empty AppendEntries that delivers the
// commit index immediately. If it is lost, Raft's own message still follows.

// followers tracks the entries that each server has acknowledged to this leader. Raft does not
// expose this.
type followers struct {
	wake chan struct{} // depth 1: a notice may be due

	mu  sync.Mutex
	all []*follower // in order of first response, for deterministic simulations
}

type follower struct {
	id   raft.ServerID
	addr raft.ServerAddress
	// next is an empty request that continues from the follower's last entry. It holds the commit
	// index that was last sent to the follower.
	next    raft.AppendEntriesRequest
	sending bool // a notice is in flight
}

// find returns a server's entry, or nil. The caller must hold mu.
func (fs *followers) find(id raft.ServerID) *follower {
	return lists.First(fs.all, func(f *follower) bool { return f.id == id })
}

// accepted records a request that a server has accepted.
func (fs *followers) accepted(id raft.ServerID, addr raft.ServerAddress, q *raft.AppendEntriesRequest) {
	next := *q
	if n := len(q.Entries); n > 0 {
		next.Entries, next.PrevLogEntry, next.PrevLogTerm = nil, q.Entries[n-1].Index, q.Entries[n-1].Term
	}
	if next.PrevLogEntry == 0 {
		return // a heartbeat
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.find(id)
	if f == nil {
		f = &follower{id: id}
		fs.all = append(fs.all, f)
	}
	f.addr, f.next = addr, next
	if next.LeaderCommitIndex < next.PrevLogEntry {
		async.Signal(fs.wake)
	}
}

// acknowledged returns the last index that the server has acknowledged.
func (fs *followers) acknowledged(id raft.ServerID) uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.find(id); f != nil {
		return f.next.PrevLogEntry
	}
	return 0
}

// due returns the commit notices that the leader of term should send for the given commit index.
// The commit index in a notice never exceeds the last index that the follower has acknowledged.
// Beyond that index the follower's log may differ from the leader's, and Raft would commit those
// entries without checking.
func (fs *followers) due(term, commit uint64) (notices []follower) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range fs.all {
		if upTo := min(commit, f.next.PrevLogEntry); !f.sending && f.next.Term == term && upTo > f.next.LeaderCommitIndex {
			f.next.LeaderCommitIndex, f.sending = upTo, true
			notices = append(notices, *f)
		}
	}
	return notices
}

// sent records that the notice to a server has completed.
func (fs *followers) sent(id raft.ServerID) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.find(id).sending = false
	async.Signal(fs.wake)
}

// sendCommitNotices sends commit notices while this voter is the leader.
func (r *Replica) sendCommitNotices(ctx context.Context, e *engine) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wakeNotice:
		case <-e.guard.wake:
		}
		commit := e.raft.CommitIndex() // read before the term, so that it is not from a later term
		if !r.IsLeader() {
			continue
		}
		for _, f := range e.guard.due(r.Term(), commit) {
			e.tasks.spawn(func() {
				defer e.guard.sent(f.id)
				if err := e.guard.NetworkTransport.AppendEntries(f.id, f.addr, &f.next, &raft.AppendEntriesResponse{}); err != nil {
					r.log.Debug("commit notice not delivered", "server", string(f.id), "err", err)
				}
			})
		}
	}
}
