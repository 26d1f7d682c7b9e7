package diagnostics

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// The Records have no sources here, so the requests must be refused before anything is read.
func TestLogsEvidenceAndAuditRecordsAreOnlyForPersons(t *testing.T) {
	rd := &Records{Cluster: clustertest.Mixed(t), RPC: &rpc.Client{}}
	for _, peer := range []envelope.Key{clustertest.Job, clustertest.Base, clustertest.Robot, clustertest.Revoked} {
		packed, err := rd.handleLogs(t.Context(), peer, nil)
		require.NoError(t, err)
		data, err := rd.RPC.Packer.Unpack(packed, logs.MaxResponseBytes)
		require.NoError(t, err)
		require.Equal(t, canonical.Encode(&model.Logs{Format: logs.Format, Refusal: OperatorsOnly}), data)

		piece, err := rd.handleEvidence(t.Context(), peer, &model.EvidenceRequest{})
		require.NoError(t, err)
		require.Equal(t, OperatorsOnly, piece.Refusal)

		page, err := rd.handleAudit(t.Context(), peer, &audit.Request{})
		require.NoError(t, err)
		require.Contains(t, page.Refusal, "only an operator's node")
	}
}

func TestOnlyOperatorsMayInspectTheFileSystem(t *testing.T) {
	p := &Packages{ip: &Inspector{}}
	p.ip.Cluster = clustertest.Mixed(t)
	for _, protocol := range PackagesProtocols(p) {
		clustertest.RequireOnly(t, func(peer envelope.Key) bool {
			_, err := protocol.Handler(t.Context(), peer, canonical.Encode(packagesRequest{Format: 1, Record: []byte("invalid")}))
			return !errors.Is(err, nodeerr.ErrStranger)
		}, clustertest.Person, clustertest.Job)
	}
}

func TestOnlyVotersMayRequestSamples(t *testing.T) {
	rc := &rpc.Client{Cluster: clustertest.Mixed(t), HasSeat: func(v *verified.View, m *member.Member) bool { return v.Electorate.Has(m.Index) }}
	rc.Register((&Metrics{MetricsConfig: MetricsConfig{RPC: rc}}).Protocols()...)
	clustertest.RequireOnly(t, func(peer envelope.Key) bool { return rc.Admit(peer, voter.SampleProtocol) == nil }, clustertest.Robot)
}

// Most handlers do not check their peer, and rely on rpc.Client.Admit.
func TestStrangersMayQueryNothing(t *testing.T) {
	rc := &rpc.Client{Cluster: clustertest.Mixed(t)}
	ip := &Inspector{RPC: rc}
	all := slices.Concat(ip.Protocols(), PackagesProtocols(&Packages{ip: ip}), (&Records{}).Protocols(), (&Rollouts{}).Protocols(),
		(&Metrics{MetricsConfig: MetricsConfig{RPC: rc}}).Protocols())
	rc.Register(all...)
	for _, p := range all {
		require.ErrorIs(t, rc.Admit(clustertest.Stranger, p.Name), nodeerr.ErrStranger, p.Name)
	}
}

// isolatedNode provides what a component needs to run its installed release without a swarm.
type isolatedNode struct{}

func (isolatedNode) View() *verified.View                         { return nil }
func (isolatedNode) Joined() <-chan struct{}                      { return nil }
func (isolatedNode) Leaving() bool                                { return false }
func (isolatedNode) Want(join.DocumentKind, manifest.Digest) bool { return false }
func (isolatedNode) RecordEvent(_, _, _ string)                   {}
func (isolatedNode) RecordExit(string, install.Exit)              {}
func (isolatedNode) RecordStatus(string, update.Status)           {}
func (isolatedNode) SendReport()                                  {}
func (isolatedNode) Healthy(manifest.Ref, uint32, uint32)         {}
func (isolatedNode) MachineProblem() cause.Cause                  { return cause.Cause{} }
func (isolatedNode) Manifest(context.Context, manifest.Digest) (*manifest.Manifest, error) {
	return nil, verified.ErrNoDocument
}

type failingProbe string

func (p failingProbe) Probe(context.Context) error { return errors.New(string(p)) }

// runProbedProgram runs a committed release until the test ends. Call it in a synctest bubble.
func runProbedProgram(t *testing.T, probe install.Prober) *component.Runner {
	slot := update.SlotRecord{Release: clustertest.Ref("1.0", 1), Manifest: manifest.Sum(nil), State: update.Whole, Good: true}
	rec := update.NewRecord("app")
	rec.Phase, rec.HasCommitted, rec.Result, rec.Slots[update.A] = member.Committed, true, member.Good, slot
	dir, driver := t.TempDir(), installtest.New(t.TempDir(), nil)
	require.NoError(t, recordfile.New(filepath.Join(dir, "record"), "app").Save(rec))
	require.NoError(t, driver.Move(t.Context(), install.Payload{Component: "app", Release: slot.Release, Manifest: slot.Manifest}))

	n, docs := isolatedNode{}, verified.NewDocuments(t.TempDir())
	cache := inventory.New(t.TempDir(), docs, 0, n.Want, clustertest.Log)
	cache.Hold = func(artifacts.Store) func() { return func() {} }
	r, err := component.New(
		component.Config{Name: "app", Installer: driver, Watches: []install.Watch{{Name: "login", Prober: probe, Every: time.Hour, FailAfter: 1}}},
		component.Env{Dir: dir, Cache: cache, Releases: verified.NewReleases(docs), Log: clustertest.Log},
		component.Node{Swarm: n, Documents: n, History: n, Reporter: n})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- r.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, errors.Join(<-done, r.Close())) })
	time.Sleep(10 * time.Second)
	return r
}

// The output of a probe may contain secrets.
func TestOnlyPersonsReadWhyAProbeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.State(t, clustertest.Mixed(t).View()) // not ready, so it needs no gossip
		ip := &Inspector{
			Cluster: c, Metrics: OpenMetrics(MetricsConfig{Cluster: c, Log: clustertest.Log}),
			Programs: &programs.Set{Configured: []*component.Runner{runProbedProgram(t, failingProbe("wrong password hunter2"))}},
		}
		clustertest.RequireOnly(t, func(peer envelope.Key) bool {
			data, err := ip.handleDetails(t.Context(), peer, selfreport.EncodeRequest())
			require.NoError(t, err)
			details, err := selfreport.Parse(data)
			require.NoError(t, err)
			require.Equal(t, selfreport.Fails, details.Programs[0].Probes[0].Result)
			return bytes.Contains(data, []byte("hunter2"))
		}, clustertest.Person)
	})
}

func TestRecordsNeedAReadyNode(t *testing.T) {
	rd := &Records{Cluster: clustertest.State(t, &verified.View{})}
	seal := manifest.Sum(nil).String()
	_, err := rd.Evidence(t.Context(), &model.EvidenceRequest{Seal: seal})
	require.ErrorIs(t, err, nodeerr.ErrNotReady)
	_, err = rd.Audit(t.Context(), &audit.Request{Seal: seal})
	require.ErrorIs(t, err, nodeerr.ErrNotReady)
}

func TestMalformedRequestsAreErrors(t *testing.T) {
	c := clustertest.Mixed(t)
	ip := &Inspector{Cluster: c, RPC: &rpc.Client{}, Programs: &programs.Set{Cluster: c}, CanAdd: func(string) bool { return false }}
	for _, p := range slices.Concat(ip.Protocols(), (&Metrics{MetricsConfig: MetricsConfig{RPC: ip.RPC}}).Protocols()) {
		_, err := p.Handler(t.Context(), clustertest.Robot, []byte("malformed"))
		require.Error(t, err, p.Name)
	}
	_, err := ip.handleDiskSpace(t.Context(), clustertest.Robot, &diskSpaceRequest{Component: "unknown"})
	require.Error(t, err)
}

// A member may query a node that has just lost its seat.
func TestQueriesForVotersFailWithoutAReplica(t *testing.T) {
	ro := &Rollouts{Cluster: clustertest.Mixed(t), Replica: func() *consensus.Replica { return nil }}
	_, err := ro.handleCourse(t.Context(), clustertest.Robot, &courseMessage{})
	require.ErrorIs(t, err, nodeerr.ErrStarting)
	_, err = ro.handleComparison(t.Context(), clustertest.Robot, &comparisonMessage{})
	require.ErrorIs(t, err, nodeerr.ErrStarting)
	_, err = ro.handleConcurrent(t.Context(), clustertest.Robot, &concurrentMessage{})
	require.ErrorIs(t, err, nodeerr.ErrStarting)
}
