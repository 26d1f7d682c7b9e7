package targets

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// memorySettings is a fleet configuration without values that keeps its pairs in memory.
type memorySettings struct {
	pairs pair.State
	err   error
}

func (m *memorySettings) Describe(f *assign.Facts) {
	f.Configurable, f.Settings = true, &assign.Settings{Component: assign.Component{Standing: assign.Standing{Name: fleetconfig.Component}}}
	f.Programs[0].Pairing = assign.Pairing{Pairs: m.pairs, Values: map[manifest.Ref]assign.Values{{}: {}}}
}

func (m *memorySettings) Store(p *assign.Preparation) error {
	if m.err == nil {
		m.pairs = p.Pairs
	}
	return m.err
}

type driverRig struct {
	*Driver
	v                *verified.View
	settings         *memorySettings
	release          manifest.Ref
	blank, withdrawn *trust.Set
}

// newDriverRig returns the Driver of a robot that has yet to install the active release of app.
func newDriverRig(t *testing.T) *driverRig {
	keys := []ed25519.PrivateKey{clustertest.Key(1)}
	public, signers := []envelope.Key{envelope.KeyOf(keys[0])}, trust.Signers{Owner: keys, Operator: keys}
	open := func(b *trust.Bundle, err error) *trust.Set {
		require.NoError(t, err)
		set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
		return set
	}
	release := &manifest.Release{Format: 1, Component: "app", Version: "1.1", Counter: 2, Variants: []manifest.Variant{
		{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"},
	}}
	x := &driverRig{settings: &memorySettings{}, release: release.Ref(), blank: open(trust.Init(public, 1, public, signers, time.Now()))}
	listed := open(trust.Publish(x.blank.Bundle(), []*manifest.Release{release}, signers, time.Now()))
	draft, err := trust.Draft(listed.Bundle(), listed.Withdrawal(listed.Releases(), false), time.Now())
	require.NoError(t, err)
	x.withdrawn = open(trust.CoSign(draft, signers, time.Now()))
	x.v = clustertest.View(7, func(o *order.Order) {
		o.Components = []order.Component{{Name: "app", Active: x.release}, {Name: fleetconfig.Component}}
	})
	x.v.Self, x.v.Trust = 1, listed
	c, log := clustertest.State(t, x.v), slog.New(slog.DiscardHandler)
	_, err = c.Docs.Put(join.ReleaseDocument, release.Encode())
	require.NoError(t, err)
	cache := inventory.New(t.TempDir(), c.Docs, 0, nil, log)
	cache.Hold = func(artifacts.Store) func() { return func() {} }
	env := component.Env{Dir: t.TempDir(), Cache: cache, Releases: verified.NewReleases(c.Docs), Log: log}
	r, err := component.New(component.Config{Name: "app", Installer: installtest.New(t.TempDir(), nil)}, env, component.Node{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	x.Driver = NewDriver(DriverConfig{
		Cluster: c, Documents: &documents.Fetcher{Config: documents.Config{Cluster: c}}, Programs: &programs.Set{Configured: []*component.Runner{r}},
		Settings: x.settings, Windows: &Windows{}, Selections: func() rollout.Selections { return nil }, Log: log,
	})
	return x
}

func (x *driverRig) wanted(t *testing.T) (update.Event, error) {
	return x.Wanted(t.Context(), x.v, "app")
}

func TestDriverStoresThePairBeforeItPermitsASwitch(t *testing.T) {
	x := newDriverRig(t)
	x.settings.err = errors.New("disk full")
	e, err := x.wanted(t)
	require.ErrorIs(t, err, x.settings.err)
	require.Nil(t, e)

	x.settings.err = nil
	a, err := x.Preview(t.Context(), x.v, "app")
	require.NoError(t, err)
	require.Zero(t, x.settings.pairs, "a preview stores nothing")
	e, err = x.wanted(t)
	require.NoError(t, err)
	require.Equal(t, a.Event, e)
	require.True(t, e.(update.Wanted).MayArm)
	require.Equal(t, x.release.Digest, x.settings.pairs.Offered.Release)
}

func TestDriverRefusesUnlistedAndWithdrawnReleases(t *testing.T) {
	x := newDriverRig(t)
	x.v.Trust = x.blank
	e, err := x.wanted(t)
	require.Error(t, err)
	require.Nil(t, e)

	x.v.Trust = x.withdrawn
	e, err = x.wanted(t)
	require.NoError(t, err)
	require.IsType(t, update.Unwanted{}, e)
}

// unreachableDocuments counts its requests, which all fail.
type unreachableDocuments struct {
	Documents
	requests int
}

func (u *unreachableDocuments) Release(context.Context, *verified.View, manifest.Ref) (*manifest.Release, error) {
	u.requests++
	return nil, verified.ErrNoDocument
}

func TestDriverRequestsADocumentOnceAndNotDuringAFreeze(t *testing.T) {
	x, docs := newDriverRig(t), &unreachableDocuments{}
	x.Documents = docs
	_, err := x.wanted(t)
	require.ErrorIs(t, err, verified.ErrNoDocument)

	x.v.Halted, x.v.HaltReason = true, "fire"
	e, err := x.wanted(t)
	require.NoError(t, err)
	require.Equal(t, update.Unwanted{Reason: assign.FrozenPrefix + "fire"}, e)
	require.Equal(t, 1, docs.requests)
}

// invalidPlans returns a plan together with its validation error, as rollout.OpenPlan does.
type invalidPlans struct{ Documents }

func (invalidPlans) Plan(context.Context, *verified.View, manifest.Digest) (*rollout.Plan, error) {
	return &rollout.Plan{}, rollout.ErrPlan
}

func TestDriverDoesNotUseAnInvalidPlan(t *testing.T) {
	x := newDriverRig(t)
	x.Documents = invalidPlans{x.Documents}
	x.v.Order.Rollout = &order.Rollout{ID: 1, Component: "app", Release: x.release, Status: order.Finished, Plan: manifest.Sum([]byte("plan"))}
	e, err := x.wanted(t)
	require.ErrorIs(t, err, rollout.ErrPlan)
	require.Nil(t, e)
}
