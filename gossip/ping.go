package gossip

import "context"

// Ping checks that memberlist is responsive, and returns ctx's error if ctx ends first. Anything
// that holds memberlist's lock, such as a stuck callback, stops all gossip on this node. Before Run
// it returns nil.
func (m *Membership) Ping(ctx context.Context) error {
	list := m.list.Load()
	if list == nil {
		return nil
	}
	answered := make(chan struct{})
	go func() { // ends when the locks are free
		list.NumMembers()
		m.table.all()
		close(answered)
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
