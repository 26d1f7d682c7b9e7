package consensus

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// Followers sign an order when they have applied it, and raft tells them that an entry is committed
// only with its next message, a tenth to a fifth of H later. A commit notice is that message, sent
// at once: AppendEntries without entries. If it is lost, raft's own follows.

// followers is what each server has acknowledged to this one as its leader, which raft tells nobody.
type followers struct {
	news chan struct{} // depth 1: a notice may be due

	mu  sync.Mutex
	all []*follower // in the order in which they were heard first, so that runs replay
}

type follower struct {
	id   raft.ServerID
	addr raft.ServerAddress
	// next is a request without entries that goes on from what the follower holds, with the
	// commit index that it was told last.
	next    raft.AppendEntriesRequest
	sending bool // a notice is under way
}

// find returns a server's entry, or nil. mu is held.
func (fs *followers) find(id raft.ServerID) *follower {
	for _, f := range fs.all {
		if f.id == id {
			return f
		}
	}
	return nil
}

// accepted records a request that a server has answered with success.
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
		notify(fs.news)
	}
}

// acknowledged is the last index that the server said it holds.
func (fs *followers) acknowledged(id raft.ServerID) uint64 {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.find(id); f != nil {
		return f.next.PrevLogEntry
	}
	return 0
}

// due returns the notices that the leader of term owes when all up to commit is committed. None
// names an index beyond what its follower has acknowledged: after that its log may differ, and
// raft would commit it all the same.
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

// sent records that a notice is no longer under way.
func (fs *followers) sent(id raft.ServerID) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.find(id).sending = false
	notify(fs.news)
}

// sendCommitNotices sends them while this voter leads.
func (r *Replica) sendCommitNotices(ctx context.Context, e *engine) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wakeNotice:
		case <-e.guard.news:
		}
		commit := e.raft.CommitIndex() // before the term: it must not be of a later one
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
