package component

import (
	"context"

	"github.com/starling-swarm/starling/node/update"
)

// prefillSpareSlot fills the unused slot after the first commit; see inventory.Slots.Prefill. A failure
// only makes the next update slower. External drivers are left out, because they own their slots.
func (r *Runner) prefillSpareSlot(ctx context.Context) error {
	if _, ownSlots := r.cfg.Installer.(linker); !ownSlots {
		return nil
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.mayPrefill:
		}
		rec := r.current.Load().record
		if spare := rec.Committed.Other(); rec.HasCommitted && rec.Slots[spare].State == update.Empty {
			if err := r.images.Prefill(ctx, spare); err != nil {
				r.log.Warn("cannot prepare the unused slot; the next update will copy all files", "slot", spare, "err", err)
			}
		}
	}
}
