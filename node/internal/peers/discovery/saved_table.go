package discovery

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

// A savedTable is the file that keeps a table's rows across restarts. To spare flash storage, it is
// written only after a change. The table's owner holds the rows.
type savedTable[Row any] struct {
	path  string
	dirty atomic.Bool
}

// open returns the rows that an earlier run has saved at path.
func (t *savedTable[Row]) open(path string) ([]Row, error) {
	t.path = path
	rows, _, err := statedir.Load[[]Row](path)
	return rows, err
}

// changed marks the file as outdated. Call it after the change, or under the lock that save's
// function takes.
func (t *savedTable[Row]) changed() { t.dirty.Store(true) }

// save writes the rows if the file is outdated. After a failure, the next call tries again.
func (t *savedTable[Row]) save(rows func() []Row) error {
	if !t.dirty.Swap(false) {
		return nil
	}
	err := statedir.Save(t.path, rows())
	if err != nil {
		t.changed()
	}
	return err
}
