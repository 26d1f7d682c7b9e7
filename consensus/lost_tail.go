package consensus

import (
	"context"
	"fmt"
	"time"
)

// maxLostTail is the number of heartbeat intervals for which Raft's cached last index may be beyond
// the end of the stored log. Normally this state is brief, because Raft replaces truncated entries
// immediately.
const maxLostTail = 3

// checkLogTail ends Run if Raft's cached last index refers to log entries that are missing. Entries
// go missing if Raft truncated them and then failed to store their replacements, or if a snapshot
// replaced them. In that state Raft rejects every new entry until Raft is restarted.
func (r *Replica) checkLogTail(ctx context.Context, e *engine) error {
	ticker := time.NewTicker(r.cfg.Heartbeat)
	defer ticker.Stop()
	for n := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		believed, held := e.raft.LastIndex(), max(e.disk.end(), r.restored.Load(), r.lastSnapshot.Load())
		if believed <= held {
			n = 0
			continue
		}
		if n++; n > maxLostTail {
			return fmt.Errorf("%w: the log ends at %d, but Raft still refers to entry %d, which was replaced", ErrDiverged, held, believed)
		}
	}
}

// end returns the last index after waiting for any write in progress.
func (d *disk) end() uint64 {
	d.writing.Lock()
	defer d.writing.Unlock()
	last, _ := d.LastIndex()
	return last
}
