package statedir

import (
	"errors"
	"io/fs"
	"os"

	"github.com/starling-swarm/starling/artifacts/durable"
)

// neverVotedPath is an empty file that exists from the creation of the key until its first Raft replica
// starts. A voter without a Raft log may have lost it, and must then not vote again. This file proves
// that there was no log to lose.
func (d Dir) neverVotedPath() string { return d.Path("raft", "never-voted") }

func (d Dir) recordNewKey() error {
	if err := durable.MkdirAll(d.Path("raft"), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(d.neverVotedPath(), nil, 0o600)
}

// RecordReplicaStart durably records that the key may vote from now on. It reports whether the key is
// known not to have voted before.
func (d Dir) RecordReplicaStart() (first bool, err error) {
	if err := os.Remove(d.neverVotedPath()); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, durable.SyncDir(d.Path("raft"))
}
