// Package mirror keeps the current releases available without the operator's node. On a base station,
// a Mirror downloads and serves their images for every model. On the operator's node, a Checker
// determines whether other members have everything, so that this node may go offline.
package mirror

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/model"
)

// maxDownloads limits the variants of one release that are downloaded at a time.
const maxDownloads = 4

// Config holds the dependencies of a Mirror.
type Config struct {
	Swarm
	Documents *documents.Fetcher
	Transfer  *transfer.Service
	Images    *maintenance.Images
	History   *history.Log
	Log       *slog.Logger
}

// A Mirror downloads the images of the current releases into the cache, if this node is a base station
// or a laptop that votes or may take its turn. It is safe for concurrent use.
type Mirror struct {
	Config
	replan chan struct{}    // capacity 1; a release document has arrived
	turns  *async.Broadcast // a task has stopped being busy

	mu    sync.Mutex // guards tasks and their state
	tasks []*task    // one per image, most urgent first
}

// New returns a Mirror that does nothing until Run is called.
func New(cfg Config) *Mirror {
	return &Mirror{Config: cfg, replan: make(chan struct{}, 1), turns: async.NewBroadcast()}
}

// isBase reports whether this node is a base station. The laptop of a new operator has the same role
// until the owner has authorized its key.
func (m *Mirror) isBase(v *verified.View) bool {
	me := v.Me()
	return me != nil && me.Role == member.Base && !me.Revoked && !m.Cluster.OperatorNode && !(me.NoVote && me.Labels[cluster.PersonLabel] != "")
}

// Run runs a task for each current image until ctx ends. When the list of images changes, it restarts
// the tasks, which resume their downloads.
func (m *Mirror) Run(ctx context.Context) error {
	var current []target
	stop := func() {}
	defer func() { stop() }()
	for {
		v := m.Cluster.View()
		var wanted []target
		var again <-chan time.Time // health reports and concurrent rollouts change without a new view
		if m.isBase(v) || m.Cluster.OperatorNode && (v.IsVoter() || policy.LaptopsTakeTurns(v.Roster, v.Electorate)) {
			wanted, again = m.targets(v), time.After(m.Cluster.Timing.Pull)
		}
		if !slices.Equal(wanted, current) {
			stop()
			current, stop = wanted, m.start(ctx, wanted)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.Superseded:
		case <-m.replan:
		case <-again:
		}
	}
}

// start starts the tasks for a list of targets. The returned function stops and awaits them.
func (m *Mirror) start(ctx context.Context, wanted []target) (stop func()) {
	var tasks []*task
	byImage := map[manifest.Digest]*task{}
	for _, t := range wanted {
		if first := byImage[t.image]; first != nil && !t.image.IsZero() {
			first.needed = first.needed || t.needed
			continue
		}
		byImage[t.image] = &task{target: t, m: m, retry: make(chan struct{}, 1), state: state{busy: true}}
		tasks = append(tasks, byImage[t.image])
	}
	m.removeIncoming(func(d manifest.Digest) bool { return byImage[d] == nil })
	m.mu.Lock()
	m.tasks = tasks
	m.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, t := range tasks {
		running.Go(func() { t.run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (m *Mirror) removeIncoming(remove func(manifest.Digest) bool) {
	if err := m.Images.Cache.RemoveIncoming(remove); err != nil {
		m.Log.Warn("cannot remove an unfinished download", "err", err)
	}
}

// ahead reports whether t must wait for more urgent downloads. It also returns the bytes that the
// downloads before t still need.
func (m *Mirror) ahead(t *task) (wait bool, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	busy := 0
	for _, other := range m.tasks[:slices.Index(m.tasks, t)] {
		if other.busy {
			busy, bytes = busy+1, bytes+other.missing
			wait = wait || other.release != t.release || busy >= maxDownloads
		}
	}
	return wait, bytes
}

// View returns the state of each image, most urgent first. A laptop lists only the images that it
// lacks and that a robot has yet to install.
func (m *Mirror) View() (out []model.MirroredImage) {
	m.mu.Lock()
	tasks := lists.Map(m.tasks, func(t *task) task { return task{target: t.target, state: t.state} })
	m.mu.Unlock()
	for _, t := range tasks {
		x := model.MirroredImage{Release: *model.ReleaseByRef(t.component, t.release), Variant: t.variant, Bytes: t.bytes, Needed: t.needed, Progress: 1000}
		if !m.Images.Cache.Complete(t.image) {
			x.Progress, x.Problem, x.DiskFull = t.progress, t.problem, t.diskFull
		}
		if m.Cluster.OperatorNode {
			if x.Progress == 1000 || !x.Needed {
				continue
			}
			if rel := m.Cluster.Releases.Get(t.release.Digest); rel != nil {
				waiting := m.waitingRobots(m.Cluster.View(), t.target, rel)
				if len(waiting) == 0 {
					continue
				} else if x.Problem != "" {
					x.Problem += " (needed by " + human.JoinFirst(waiting, wording.MaxNamed, ", ") + ")"
				}
			}
		}
		out = append(out, x)
	}
	return out
}
