package settingsbuild

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A laptop is a source file, and a fake agent that serves the swarm's versions of the settings.
type laptop struct {
	*Source
	t         *testing.T
	signers   trust.Signers
	versions  []*node.ReleaseName // version n is at index n-1
	responses map[string][]byte   // by the last element of the request's path
}

func newLaptop(t *testing.T, operators int) *laptop {
	key := func(n int) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(n)}, ed25519.SeedSize))
	}
	l := &laptop{
		t: t, responses: map[string][]byte{"rollouts": []byte("{}")},
		signers: trust.Signers{Owner: []ed25519.PrivateKey{key(100)}, Operator: []ed25519.PrivateKey{key(0)}},
	}
	var public []envelope.Key
	for n := range operators {
		public = append(public, envelope.KeyOf(key(n)))
	}
	client := api.Dial(cmdtest.Agent(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(l.responses[path.Base(r.URL.Path)]) // the client reports a failure
	}))
	t.Cleanup(client.Close)
	v := &operator.Operator{Client: client, Status: &node.Status{}, Roster: &member.Roster{}}
	var err error
	l.Source, err = Open(&cli.Env{Out: io.Discard, Err: io.Discard, Dir: t.TempDir()}, v, filepath.Join(t.TempDir(), "fleet.yaml"))
	require.NoError(t, err)
	l.trust(trust.Init([]envelope.Key{envelope.KeyOf(key(100))}, 1, public, l.signers, time.Now()))
	return l
}

func (l *laptop) trust(b *trust.Bundle, err error) {
	require.NoError(l.t, err)
	l.v.Trust, err = trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(l.t, err)
}

func settings(log, speed string) []fleetconfig.Entry {
	return []fleetconfig.Entry{{Name: "LOG", Value: log}, {Name: "SPEED", Value: speed}}
}

func (l *laptop) document(entries []fleetconfig.Entry) *fleetconfig.Document {
	doc, err := fleetconfig.New(entries, nil)
	require.NoError(l.t, err)
	return doc
}

// activate publishes the next version, and makes it the active one.
func (l *laptop) activate(entries []fleetconfig.Entry) manifest.Ref {
	data, err := l.document(entries).Encode()
	require.NoError(l.t, err)
	file := filepath.Join(l.t.TempDir(), "settings")
	require.NoError(l.t, os.WriteFile(file, data, 0o600))
	m, err := bundle.BuildImage(l.t.Context(), file, nil)
	require.NoError(l.t, err)
	n := len(l.versions) + 1
	r := &manifest.Release{
		Format: manifest.ReleaseFormat, Component: fleetconfig.Component, Version: strconv.Itoa(n), Counter: uint64(n),
		Variants: []manifest.Variant{{Name: "all", Manifest: m.Digest(), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"}},
	}
	l.trust(trust.Publish(l.v.Trust.Bundle(), []*manifest.Release{r}, l.signers, time.Now()))
	l.responses[r.Version], l.responses[r.Digest().String()], l.responses[m.Digest().String()] = data, r.Encode(), m.Encode()
	l.versions = append(l.versions, &node.ReleaseName{Version: r.Version, Counter: r.Counter, Digest: r.Digest()})
	l.v.Status.Components = []node.SwarmComponent{{Name: fleetconfig.Component, Active: l.versions[n-1]}}
	return r.Ref()
}

// rollBack makes version 1 active again in place of version 2.
func (l *laptop) rollBack(why cause.Code) {
	l.v.Status.Components[0].Active = l.versions[0]
	data, err := json.Marshal(node.Rollouts{Rollouts: []node.RolloutView{{
		Component: fleetconfig.Component, Release: *l.versions[1], From: l.versions[0], Status: order.Reverted.String(), Cause: &cause.Cause{Code: why},
	}}})
	require.NoError(l.t, err)
	l.responses["rollouts"] = data
}

// write replaces the source file.
func (l *laptop) write(basedOn uint64, entries []fleetconfig.Entry) *configfile.File {
	f, err := configfile.New(l.Path, l.document(entries), basedOn)
	require.NoError(l.t, err)
	require.NoError(l.t, os.WriteFile(l.Path, f.Data, 0o600))
	return f
}

func (l *laptop) requireFile(basedOn uint64, want []fleetconfig.Entry) {
	l.t.Helper()
	f, err := l.Read(l.t.Context())
	require.NoError(l.t, err)
	require.Equal(l.t, basedOn, f.BasedOn)
	require.Empty(l.t, configfile.Compare(want, f.Values()), "%s", f.Data)
}

func TestApplyRestoresRolledBackValuesOnlyForTheirAuthor(t *testing.T) {
	for name, c := range map[string]struct {
		operators        int
		rollback         cause.Code
		author, accepted bool
	}{
		"the only operator has rolled back":    {1, cause.RolloutRolledBack, true, true},
		"a colleague may have rolled back":     {2, cause.RolloutRolledBack, true, false},
		"the rollback was automatic":           {2, cause.RolloutGateFailed, true, true},
		"the file has only pulled the version": {1, cause.RolloutGateFailed, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			l, failed := newLaptop(t, c.operators), settings("info", "9")
			l.activate(settings("info", "1"))
			if version := l.activate(failed); c.author {
				l.storeBase(version, failed, l.absolutePath())
			}
			l.rollBack(c.rollback)

			f := l.write(2, settings("debug", "9"))
			m, refusal, err := l.mergeForApply(t.Context(), f)
			require.NoError(t, err)
			require.Same(t, f, m.after, "the file keeps the values, so that they can be corrected")
			if c.accepted {
				require.NoError(t, refusal)
			} else {
				require.ErrorContains(t, refusal, "was rolled back or did not complete, and still has its changes to SPEED")
			}
		})
	}
}

func TestApplyKeepsAColleaguesChangesAndRefusesConflicts(t *testing.T) {
	l := newLaptop(t, 2)
	l.activate(settings("info", "1"))
	l.activate(settings("info", "2"))

	m, refusal, err := l.mergeForApply(t.Context(), l.write(1, settings("debug", "1")))
	require.NoError(t, err)
	require.NoError(t, refusal)
	require.NoError(t, l.saveMerge(t.Context(), m))
	l.requireFile(2, settings("debug", "2"))

	_, refusal, err = l.mergeForApply(t.Context(), l.write(1, settings("info", "3")))
	require.NoError(t, err)
	require.ErrorContains(t, refusal, "SPEED for fleet: 3 in the file, 2 in the swarm")
}

func TestMergeDoesNotOverwriteAConcurrentEdit(t *testing.T) {
	l := newLaptop(t, 2)
	l.activate(settings("info", "1"))
	l.activate(settings("info", "2"))
	m, _, err := l.mergeForApply(t.Context(), l.write(1, settings("debug", "1")))
	require.NoError(t, err)
	l.write(1, settings("error", "1"))
	require.ErrorContains(t, l.saveMerge(t.Context(), m), "was edited while it was being merged")
	l.requireFile(1, settings("error", "1"))
}

func TestPullResolvesConflictsAsRequested(t *testing.T) {
	l := newLaptop(t, 2)
	l.activate(settings("info", "1"))
	l.activate(settings("info", "2"))
	ours := settings("debug", "3")

	l.write(1, ours)
	require.ErrorContains(t, l.Pull(t.Context(), Refuse), "conflicts with settings version 2")
	l.requireFile(1, ours)

	require.NoError(t, l.Pull(t.Context(), Ours))
	l.requireFile(2, ours)

	before := l.write(1, ours)
	require.NoError(t, l.Pull(t.Context(), Theirs))
	l.requireFile(2, settings("debug", "2"))
	backup, err := os.ReadFile(l.home.Path(pullBackupFile))
	require.NoError(t, err)
	require.Equal(t, before.Data, backup)
}

func TestPullDropsRolledBackValuesUnlessOursWin(t *testing.T) {
	l := newLaptop(t, 2)
	l.activate(settings("info", "1"))
	l.activate(settings("info", "9"))
	l.rollBack(cause.RolloutRolledBack)
	for resolution, speed := range map[Resolution]string{Refuse: "1", Ours: "9"} {
		l.write(2, settings("debug", "9"))
		require.NoError(t, l.Pull(t.Context(), resolution))
		l.requireFile(1, settings("debug", speed))
	}
}

func TestMissingFileStartsWithTheSwarmsValues(t *testing.T) {
	l := newLaptop(t, 1)
	l.activate(settings("info", "1"))
	l.requireFile(1, settings("info", "1"))
}

func TestConflictWithASecretShowsNeitherValue(t *testing.T) {
	c := configfile.Conflict{
		Ours:   &fleetconfig.Entry{Name: "TOKEN", Value: "hunter2"},
		Theirs: &fleetconfig.Entry{Name: "TOKEN", Secret: &fleetconfig.Secret{ID: "a"}},
	}
	require.Equal(t, "TOKEN for fleet: (secret) in the file, (secret) in the swarm", describeConflict(c, true))
}

func TestOnlyTheNewestBasesAreKept(t *testing.T) {
	l := newLaptop(t, 1)
	for n := uint64(1); n <= maxBases+3; n++ { // the names do not sort like the numbers
		l.storeBase(manifest.Ref{Counter: n, Digest: manifest.Sum(fmt.Append(nil, n))}, nil, "")
	}
	require.Len(t, cmdtest.FileNames(t, l.home.Path(basesDir)), maxBases)
	require.Nil(t, l.readBase(3))
	require.NotNil(t, l.readBase(4))
}
