package component

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// A Node holds the parts of a node that connect a component to the swarm. All are required.
type Node struct {
	Swarm     Swarm
	Targets   Targets
	Permits   Permits
	Documents Documents
	Packs     Packs
	Downloads Downloads
	History   History
	Reporter  Reporter
}

// Swarm is the node's membership.
type Swarm interface {
	// View returns the node's verified state, or nil before it is loaded.
	View() *verified.View
	// Joined returns a channel that is closed once View is available.
	Joined() <-chan struct{}
	// Leaving reports whether this process is shutting down cleanly.
	Leaving() bool
}

// Targets derives the release that a component should run.
type Targets interface {
	// Wanted returns the event that the order in v implies for a component that runs the given
	// release. It returns nil if nothing changes.
	Wanted(ctx context.Context, v *verified.View, component string, runs manifest.Ref) (update.Event, error)
	// OnCommit reports that a component has committed a different release. Other components may depend
	// on it.
	OnCommit(component string)
}

// Permits obtains the voters' permission to switch.
type Permits interface {
	// AwaitGroup waits until all robots that switch together with this one are ready. The program keeps
	// running during the wait.
	AwaitGroup(ctx context.Context, component string, to manifest.Ref) error
	// AwaitTurnEnd returns true once another voter has finished switching, or a voter has a place for
	// this robot. It returns false when ctx ends.
	AwaitTurnEnd(ctx context.Context) bool
	// Arm returns nil if the voters permit this robot to switch now. empty means that no release is
	// running yet. The error may be a *Denial.
	Arm(ctx context.Context, component string, to manifest.Ref, empty bool) error
}

// Documents gets documents from the local store or from other members.
type Documents interface {
	Manifest(context.Context, manifest.Digest) (*manifest.Manifest, error)
	// Want requests a document in the background, and returns false if it cannot do so now.
	Want(join.DocumentKind, manifest.Digest) bool
}

// Packs finds the delta pack between two images.
type Packs interface {
	Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
	// AwaitNotice is like Notice, but waits until an operator's node has built the pack.
	AwaitNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error)
}

// Downloads exchanges images with other members.
type Downloads interface {
	// UnmetCondition returns the unmet condition that blocks downloading a release, or "" if there is none.
	UnmetCondition(release manifest.Digest) string
	// Fetch downloads the missing pieces of an image.
	Fetch(ctx context.Context, img *store.Image, progress func(permille int)) error
	// Announce advertises an image that was obtained locally to a few members.
	Announce(ctx context.Context, img *store.Image, members int)
	// UnavailablePieces returns how many missing pieces of a download no reachable member has, and the total
	// number of pieces.
	UnavailablePieces(image manifest.Digest) (missing, pieces int)
}

// History appends to the node's event history.
type History interface {
	RecordEvent(component, kind, text string)
	RecordExit(component string, x install.Exit)
	RecordStatus(component string, s update.Status)
}

// Reporter sends health reports.
type Reporter interface {
	// SendReport triggers a health report to the swarm.
	SendReport()
	// Healthy reports that the healthy time of the committed release has increased. from and to are
	// in seconds.
	Healthy(release manifest.Ref, from, to uint32)
	// MachineProblem returns a machine-wide problem, for health reports that have no cause of their own.
	MachineProblem() cause.Cause
}
