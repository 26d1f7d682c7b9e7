package robotconfig

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

var (
	oldDocument, newDocument = manifest.Digest{1}, manifest.Digest{2}
	oldRelease, newRelease   = manifest.Digest{3}, manifest.Digest{4}
)

// linkedToOld returns a Service that keeps its pairs at path, and whose settings give app the port 1.
func linkedToOld(path string) *Service {
	sv, key := New(Config{}), clustertest.Key(1)
	sv.pairs.path, sv.pairs.readKey = path, func() (ed25519.PrivateKey, error) { return key, nil }
	plain := map[string]string{"PORT": "1"}
	sv.slots[update.A].Store(&version{oldDocument, map[string]*values{"app": {plain: plain, digest: digestOf(plain, key)}}})
	return sv
}

// stageNew downloads settings with another port and a secret, and pairs them with the new release.
func stageNew(sv *Service) *assign.Preparation {
	plain := map[string]string{"PORT": "2", "TOKEN": "hunter2"}
	x := &values{plain: plain, secrets: []string{"TOKEN"}, digest: digestOf(plain, clustertest.Key(1))}
	sv.slots[update.B].Store(&version{newDocument, map[string]*values{"app": x}})
	to := pair.Pair{Release: newRelease, Settings: pair.Settings{Document: newDocument, Values: x.digest}}
	return &assign.Preparation{Program: "app", Pairs: pair.State{Overrides: pair.Table{{Pair: to, Linked: oldDocument}}}}
}

func TestStoredPairSurvivesARestartWithoutItsSlot(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pairs")
	sv := linkedToOld(path)
	require.NoError(t, sv.Store(stageNew(sv)))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NotContains(t, string(data), "hunter2")

	sv = linkedToOld(path)
	require.NoError(t, sv.pairs.load())
	require.Equal(t, map[string]string{"PORT": "2", "TOKEN": "hunter2"}, sv.valuesFor("app", newRelease, sv.current()).plain)
	require.Equal(t, map[string]string{"PORT": "1"}, sv.valuesFor("app", oldRelease, sv.current()).plain)
}

func TestPairThatIsNotOnDiskHasNoEffect(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pairs")
	require.NoError(t, os.MkdirAll(filepath.Join(path, "obstacle"), 0o700))
	sv := linkedToOld(path)
	p := stageNew(sv)
	p.Unmasks, p.Restart = true, true
	require.Error(t, sv.Store(p))
	require.Equal(t, map[string]string{"PORT": "1"}, sv.valuesFor("app", newRelease, sv.current()).plain)
	require.False(t, sv.unmasked.Load())
	require.Empty(t, sv.changed)
}

func TestRemovedOverrideRequestsARestart(t *testing.T) {
	sv := linkedToOld(filepath.Join(t.TempDir(), "pairs"))
	require.NoError(t, sv.Store(stageNew(sv)))
	require.NoError(t, sv.Store(&assign.Preparation{Program: "app", Unmasks: true, Restart: true}))
	require.Equal(t, map[string]string{"PORT": "1"}, sv.valuesFor("app", newRelease, sv.current()).plain)
	require.True(t, sv.unmasked.Load())
	require.Len(t, sv.changed, 1)
}
