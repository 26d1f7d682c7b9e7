package component

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/update"
)

// recheckAfter is how long after staging a switch needs no further check of the slot.
const recheckAfter = time.Second

// A stagedSlot detects changes between staging and the switch, which may be days apart.
type stagedSlot struct {
	at       atomic.Int64                 // when staging last ended, in Unix nanoseconds
	rejected atomic.Pointer[manifest.Ref] // the last release that check has rejected
}

// check returns store.ErrDamaged if the slot has modified files. It rejects a release only once, because a
// driver or a hook that edits the files would do so again.
func (s *stagedSlot) check(ctx context.Context, images *inventory.Slots, a update.Arm) error {
	last := s.rejected.Load()
	if last != nil && *last == a.Release || time.Since(time.Unix(0, s.at.Load())).Abs() < recheckAfter {
		return nil
	}
	changed, err := images.Modified(ctx, a.Slot)
	if err != nil || len(changed) == 0 {
		return err
	}
	s.rejected.Store(&a.Release)
	return fmt.Errorf("%w: modified since staging: %s", store.ErrDamaged, human.JoinFirst(changed, 1, ", "))
}
