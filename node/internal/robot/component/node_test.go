package component

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// loneNode fakes all parts of a Node without peers. It downloads nothing and never permits a switch.
type loneNode struct {
	view     *verified.View
	runs     manifest.Ref // the release that Course assumes
	lacks    func() string
	nowhere  func() int
	manifest *manifest.Manifest // returned for every image; may be nil
	notes    []string           // the recorded history events
	told     int                // number of calls to SendReport
}

func (n *loneNode) View() *verified.View    { return n.view }
func (n *loneNode) Joined() <-chan struct{} { return nil }
func (n *loneNode) Leaving() bool           { return false }
func (n *loneNode) Wanted(context.Context, *verified.View, string) (update.Event, error) {
	return nil, nil
}
func (n *loneNode) Course(v *verified.View, name string) assign.Course {
	return (&assign.Swarm{Order: v.Order, Catalog: noWithdrawals{}}).Course(assign.Standing{Name: name, Runs: n.runs})
}
func (n *loneNode) Accept(context.Context, *verified.View, string, assign.Request) (*assign.Manual, error) {
	return nil, ErrNoPrevious
}
func (n *loneNode) OnCommit(string)                                        {}
func (n *loneNode) AwaitGroup(context.Context, string, manifest.Ref) error { return nil }
func (n *loneNode) AwaitTurnEnd(context.Context) bool                      { return false }
func (n *loneNode) Arm(context.Context, string, manifest.Ref, bool) error  { return context.Canceled }
func (n *loneNode) Manifest(context.Context, manifest.Digest) (*manifest.Manifest, error) {
	if n.manifest == nil {
		return nil, verified.ErrNoDocument
	}
	return n.manifest, nil
}
func (n *loneNode) Notice(context.Context, manifest.Digest, manifest.Digest) (*delta.Notice, error) {
	return nil, verified.ErrNoDocument
}
func (n *loneNode) AwaitNotice(ctx context.Context, _, _ manifest.Digest) (*delta.Notice, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}
func (n *loneNode) Want(join.DocumentKind, manifest.Digest) bool { return false }
func (n *loneNode) UnmetCondition(manifest.Digest) string {
	if n.lacks == nil {
		return ""
	}
	return n.lacks()
}
func (n *loneNode) Fetch(ctx context.Context, _ *store.Image, _ func(int)) error {
	<-ctx.Done()
	return ctx.Err()
}
func (n *loneNode) UnavailablePieces(manifest.Digest) (missing, pieces int) {
	if n.nowhere == nil {
		return 0, 0
	}
	return n.nowhere(), 7
}
func (n *loneNode) Announce(context.Context, *store.Image, int) {}
func (n *loneNode) RecordEvent(_, kind, text string)            { n.notes = append(n.notes, kind+": "+text) }
func (n *loneNode) RecordExit(string, install.Exit)             {}
func (n *loneNode) RecordStatus(string, update.Status)          {}
func (n *loneNode) Healthy(manifest.Ref, uint32, uint32)        {}
func (n *loneNode) SendReport()                                 { n.told++ }
func (n *loneNode) MachineProblem() cause.Cause                 { return cause.Cause{} }

type noWithdrawals struct{ assign.Catalog }

func (noWithdrawals) Withdrawn(manifest.Digest) bool { return false }

// newLone returns a Runner for component app on a loneNode. The Runner is not started.
func newLone(t *testing.T) (*Runner, *loneNode) {
	n := &loneNode{}
	log := slog.New(slog.DiscardHandler)
	docs := verified.NewDocuments(t.TempDir())
	cache := inventory.New(t.TempDir(), docs, 0, n.Want, log)
	cache.Hold = func(artifacts.Store) func() { return func() {} }
	r, err := New(Config{Name: "app", Installer: installtest.New(t.TempDir(), nil)}, Env{Dir: t.TempDir(), Cache: cache, Releases: verified.NewReleases(docs), Log: log}, Node{n, n, n, n, n, n, n, n})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	return r, n
}
