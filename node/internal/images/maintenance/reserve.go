package maintenance

import (
	"context"
	"errors"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
)

const (
	// reserveBytes is the space reserved for update records, the voter's log and promises, the
	// newest order and the freeze file. It is enough for a few hundred writes.
	reserveBytes = 1 << 20
	// minFreeToFill is the free space required before the reserve is filled, so that the reserve
	// itself does not fill the disk.
	minFreeToFill = 4 * reserveBytes
)

// A Reserve is a file that holds disk space for the records that a node must write on a full disk.
type Reserve struct {
	Cluster *cluster.State
	History *history.Log
	// OnWritable is called when a disk that refused writes accepts them again.
	OnWritable func()
	Log        *slog.Logger

	file *durable.Reserve // nil unless Open has succeeded
}

// Open opens the reserve, and fills it if there is enough free space. A failure is only logged: on
// a full disk the reserve cannot be created, and the node must still start.
func (rv *Reserve) Open() {
	r, err := durable.Keep(string(rv.Cluster.Dir), reserveBytes)
	if err != nil {
		rv.Log.Warn("cannot reserve emergency disk space", "err", err)
		return
	}
	rv.file = r
	rv.fill()
}

// fill restores the reserve to its full size if there is enough free space.
func (rv *Reserve) fill() {
	if rv.file.Left() == reserveBytes {
		return
	}
	err := store.Admit(string(rv.Cluster.Dir), minFreeToFill, 0)
	if _, ok := errors.AsType[*store.SpaceError](err); ok {
		return
	}
	if err == nil {
		err = rv.file.Refill()
	}
	if err != nil {
		rv.Log.Warn("cannot refill the emergency disk space reserve", "err", err)
	}
}

// Run periodically refills the reserve, and checks whether a disk that refused writes accepts them
// again.
func (rv *Reserve) Run(ctx context.Context) error {
	for range async.Ticks(ctx, rv.Cluster.Timing.Pull) {
		if rv.file != nil {
			rv.fill()
		}
		if refused := rv.History.WriteError(); refused != nil && rv.History.RetryWrite() == nil {
			rv.Log.Info("the disk is writable again")
			rv.OnWritable()
		}
	}
	return nil
}

// Used reports whether part of the reserve has been used, and how many bytes are left.
func (rv *Reserve) Used() (left int64, used bool) {
	if rv.file == nil {
		return 0, false
	}
	left = rv.file.Left()
	return left, left < reserveBytes
}

// Close releases the reserve.
func (rv *Reserve) Close() {
	if rv.file != nil {
		rv.file.Close()
	}
}
