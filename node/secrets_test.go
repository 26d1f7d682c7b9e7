package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/evidence"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

// A leakyProgram has a log file, and a probe that can quote its password.
type leakyProgram struct {
	*fakeProgram
	log     string
	failing atomic.Bool
}

func (p *leakyProgram) Logs() []install.Log { return []install.Log{{File: p.log}} }

func (p *leakyProgram) Probe(context.Context) error {
	if p.failing.Load() {
		return errors.New("login with " + p.values()["PASSWORD"] + " refused")
	}
	return nil
}

// evidenceOf returns the contents of all files of a robot's evidence.
func (s *swarm) evidenceOf(robot string) string {
	var stream, files bytes.Buffer
	for total := int64(1); int64(stream.Len()) < total; {
		p, err := s.op.Evidence(s.ctx, &EvidenceRequest{Node: robot, ID: "12345678", Offset: int64(stream.Len()), Bytes: 64 << 10})
		require.NoError(s.t, err)
		stream.Write(p.Data)
		total = max(p.Total, total)
	}
	require.NoError(s.t, evidence.Read(&stream, func(string) (io.Writer, error) { return &files, nil }))
	return files.String()
}

func TestASecretThatAProgramPrintsStaysOnTheRobot(t *testing.T) {
	r := newConfiguredRobot(t)
	app := &leakyProgram{fakeProgram: r.app, log: filepath.Join(t.TempDir(), "log")}
	require.NoError(t, os.WriteFile(app.log, []byte("PASSWORD=hunter2\n"), 0o600))
	var known redact.Known
	r.restartNode(func(cfg *Config) {
		cfg.Log = slog.New(logs.Handler{Handler: slog.DiscardHandler, Ring: logs.NewRing(), Secrets: &known})
		cfg.Components[0].Installer, cfg.Components[0].Watches[0].Prober = app, app
	})
	r.awaitRollout(r.apply("fast"), order.Finished)
	require.Equal(t, redact.Mask, known.String("hunter2"), "the daemon's log learns the secret")

	text := func(v any, err error) string {
		require.NoError(t, err)
		data, err := json.Marshal(v)
		require.NoError(t, err)
		return string(data)
	}
	app.Kill("cannot use hunter2")
	r.wait("the exit is recorded", func() bool { return strings.Contains(text(r.robots[0].Events(0), nil), "cannot use") })
	app.failing.Store(true)
	r.wait("the operator has the cause", func() bool { return strings.Contains(text(r.op.Nodes(), nil), "login with") })
	for what, shown := range map[string]string{
		"events":   text(r.robots[0].Events(0), nil),
		"logs":     text(r.op.Logs(r.ctx, &LogsRequest{Node: "r01", Lines: 10})),
		"evidence": r.evidenceOf("r01"),
	} {
		require.Contains(t, shown, redact.Mask, what)
		require.NotContains(t, shown, "hunter2", what)
	}
	require.NotContains(t, text(r.op.Nodes(), nil)+text(r.op.Own(r.ctx, "r01"))+text(r.robots[0].Status(), nil), "hunter2")
	r.op.stop()
	<-r.op.gone
	require.NoError(t, filepath.WalkDir(r.op.cfg.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		require.False(t, bytes.Contains(data, []byte("hunter2")), path)
		return err
	}))
}

func TestOperatorSeesTheSourcesOfValuesAndTheSecretsToSeal(t *testing.T) {
	r := newConfiguredRobot(t)
	version := r.apply("fast")
	r.awaitRollout(version, order.Finished)
	got, err := r.op.Variables(r.ctx, "r01")
	require.NoError(t, err)
	mode := fleetconfig.Origin{Source: "fleet", Value: "fast"}
	require.Equal(t, &Variables{Schema: VariablesSchema, Node: "r01", Version: version.Version, Programs: []ProgramVariables{
		{Component: "app", Notes: []string{}, Variables: []fleetconfig.Variable{
			{Name: "MODE", Origins: []fleetconfig.Origin{mode}},
			{Name: "PASSWORD", Origins: []fleetconfig.Origin{{Source: "fleet, component app", Secret: true}}},
		}},
		{Component: "maps", Notes: []string{}, Variables: []fleetconfig.Variable{
			{Name: "MODE", Origins: []fleetconfig.Origin{{Source: "robot.yaml", Value: "local"}, mode}},
		}},
	}}, got)

	r02 := r.addRobot("r02")
	r.wait("status asks to seal the secret", func() bool {
		return slices.ContainsFunc(r.op.Status().Warnings, func(w Warning) bool { return w.Code == "secrets_unsealed" && strings.Contains(w.Text, "r02") })
	})
	r.wait("the robots know each other", func() bool {
		v := r.robots[0].cluster.ReadyView()
		return r02.cluster.IsReady() && v.Member(r02.cluster.Key()) != nil
	})
	data, err := r.robots[0].rpc.Dispatch(r.ctx, r02.cluster.Key(), "/starling/config/1", canonical.Encode(map[int]int{0: 1}))
	require.NoError(t, err)
	require.Contains(t, string(data), "only an operator's node")
	require.NotContains(t, string(data), "MODE")
}
