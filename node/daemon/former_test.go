package daemon

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/update"
)

// runNode runs the node of a configuration file as starlingd does, until the test ends.
func runNode(t *testing.T, file string, key ed25519.PrivateKey, env ...string) *node.Node {
	ctx, cancel := context.WithCancel(t.Context())
	started, done := make(chan *node.Node, 1), make(chan error, 1)
	go func() {
		done <- newAttempt(file, env, io.Discard, func(*config.Config, *slog.Logger) (Options, error) {
			return Options{OperatorKey: key, Started: func(n *node.Node) { started <- n }}, nil
		})(ctx)
	}()
	select {
	case n := <-started:
		t.Cleanup(func() {
			cancel()
			require.NoError(t, <-done)
		})
		<-n.Ready()
		return n
	case err := <-done:
		cancel()
		t.Fatal(err)
		return nil
	}
}

// shortTempDir is like t.TempDir, whose path can be too long for the node's socket.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "node")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Remove(dir)) })
	return dir
}

func warningText(n *node.Node, code string) string {
	for _, w := range n.Status().Warnings {
		if w.Code == code {
			return w.Text + "; " + w.Next
		}
	}
	return ""
}

const localNode = `{dir: state, profile: local, advertise: 127.0.0.1, listen: {gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}, `

func TestProgramOfAFormerComponentIsReportedAndCanBeStopped(t *testing.T) {
	for name, change := range map[string]struct{ before, after string }{
		"removed":           {"{gripper: {dir: opt}}", "{app: {}}"},
		"by an old build":   {"", "{app: {}}"},
		"driver changed":    {"{gripper: {}}", "{gripper: {driver: data}}"},
		"directory changed": {"{gripper: {}}", "{gripper: {dir: opt}}"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := shortTempDir(t)
			_, key := operator(t, dir)
			file := filepath.Join(dir, "agent.yaml")
			before := load(t, dir, localNode+"components: "+cmp.Or(change.before, "{gripper: {}}")+"}")
			if change.before != "" {
				t.Run("before", func(t *testing.T) { runNode(t, file, key) })
			}
			cfg, err := Config(before, nil)
			require.NoError(t, err)
			driver := cfg.Components[0].Installer
			require.NoError(t, driver.Activate(t.Context(), install.Payload{Run: []string{"sleep", "600"}}, false))
			t.Cleanup(func() { require.NoError(t, driver.Stop(context.Background())) })

			load(t, dir, localNode+"components: "+change.after+"}")
			n := runNode(t, file, key)
			for changed := n.Changed(); warningText(n, "former_component") == ""; changed = n.Changed() {
				<-changed
			}
			require.Contains(t, warningText(n, "former_component"), "starling program stop gripper")

			_, err = n.SetProgram(t.Context(), node.ProgramRequest{Component: "gripper", Action: "stop"})
			require.NoError(t, err)
			require.Empty(t, warningText(n, "former_component"))
			found, err := driver.Find(t.Context())
			require.NoError(t, err)
			require.False(t, found.Running)
		})
	}
}

func TestAMovedComponentStopsItsFormerProgramBeforeItStarts(t *testing.T) {
	dir := shortTempDir(t)
	_, key := operator(t, dir)
	file := filepath.Join(dir, "agent.yaml")
	driverFor := func(components string) install.Driver {
		cfg, err := Config(load(t, dir, localNode+"components: "+components+"}"), nil)
		require.NoError(t, err)
		d := cfg.Components[0].Installer
		t.Cleanup(func() { require.NoError(t, d.Stop(context.Background())) })
		return d
	}
	former := driverFor("{gripper: {}}")
	require.NoError(t, former.Activate(t.Context(), install.Payload{Run: []string{"sleep", "600"}}, false))
	path := filepath.Join(dir, "state", "state", "gripper", "record")
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	records := recordfile.New(path, "gripper")
	record, err := records.Load()
	require.NoError(t, err)
	record.HasCommitted, record.Phase = true, member.Committed
	record.Slots[update.A] = update.SlotRecord{State: update.Whole, Release: manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum(nil)}, Run: []string{"sleep", "600"}}
	require.NoError(t, records.Save(record))

	moved := driverFor("{gripper: {dir: opt}}")
	require.NoError(t, os.MkdirAll(moved.SlotDir(update.A), 0o755))
	n := runNode(t, file, key)
	for changed := n.Changed(); n.Status().Here[0].Program != member.ProgramRunning; changed = n.Changed() {
		<-changed
	}
	found, err := former.Find(t.Context())
	require.NoError(t, err)
	require.False(t, found.Running)
	require.Empty(t, warningText(n, "former_component"))
}

func TestRelativeStateDirectoryIsNoFormerPlacement(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("state/slots/app", 0o700))
	require.NoError(t, os.WriteFile("state/slots/app/pid", nil, 0o600))
	slots, err := filepath.Abs("state/slots/app")
	require.NoError(t, err)
	require.Empty(t, earlierPlacements("state", []placement{{Name: "app", Dir: slots}}, slog.Default()))
	require.Len(t, earlierPlacements("state", nil, slog.Default()), 1)
}

func TestProbeFileExpandsStarlingVariables(t *testing.T) {
	dir := shortTempDir(t)
	operator(t, dir)
	cfg, err := Config(load(t, dir, localNode+`components: {app: {dir: opt, probes: [{name: p, file: $STARLING_DATA/beat}]}}}`), nil)
	require.NoError(t, err)
	data := filepath.Join(dir, "opt", "app", "data")
	require.NoError(t, errors.Join(os.MkdirAll(data, 0o755), os.WriteFile(filepath.Join(data, "beat"), nil, 0o644)))
	require.NoError(t, cfg.Components[0].Watches[0].Prober.Probe(t.Context()))
}

func TestStatusShowsWhatCheckRejects(t *testing.T) {
	dir := shortTempDir(t)
	_, key := operator(t, dir)
	load(t, dir, localNode+"components: {app: {user: no-such-user}}}")
	require.Contains(t, warningText(runNode(t, filepath.Join(dir, "agent.yaml"), key), "bad_config"), "user no-such-user does not exist")
}

func TestPermissionsOfConfigurationAndStateDirectory(t *testing.T) {
	dir := shortTempDir(t)
	_, key := operator(t, dir)
	file, socket := filepath.Join(dir, "agent.yaml"), filepath.Join(dir, "notify")
	const text = localNode + "components: {app: {env: {TOKEN: secret}}}}"
	for _, name := range []string{file, LastGood(file)} {
		require.NoError(t, errors.Join(os.WriteFile(name, []byte(text), 0o644), os.Chmod(name, 0o644)))
	}
	systemd, err := net.ListenPacket("unixgram", socket)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, systemd.Close()) })
	runNode(t, file, key, "NOTIFY_SOCKET="+socket)
	for name, want := range map[string]os.FileMode{file: 0o640, LastGood(file): 0o600, filepath.Join(dir, "state"): 0o711} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm(), name)
	}
}
