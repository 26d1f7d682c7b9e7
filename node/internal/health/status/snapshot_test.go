package status

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// snapshotOf returns the snapshot of a node that started long ago, and has no reports or documents.
func snapshotOf(v *verified.View) *Snapshot {
	return &Snapshot{
		Now: time.Now(), View: v, Health: reports.NewTable(), Plans: map[manifest.Digest]*rollout.Plan{},
		Release: func(manifest.Digest) *manifest.Release { return nil },
	}
}
