package node

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// writeHooks creates a hook for each point. Each hook appends its input to the file into.
func writeHooks(t *testing.T, dir, into string) {
	for _, p := range []install.Point{install.PreCheck, install.Quiesce, install.PreActivate, install.Committed, install.PreRevert, install.PostRevert} {
		at := filepath.Join(dir, string(p))
		require.NoError(t, os.MkdirAll(at, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(at, "10-tell"), []byte("#!/bin/sh\ncat >> '"+into+"'\n"), 0o755))
	}
}

func hookInputs(t *testing.T, from string) (out []install.HookInput) {
	f, err := os.Open(from)
	require.NoError(t, err)
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var in install.HookInput
		require.NoError(t, json.Unmarshal(lines.Bytes(), &in), lines.Text())
		out = append(out, in)
	}
	return out
}

// Hooks receive the slots, the plan, the remaining attempts and the program's data directory. One
// robot installs its first release, updates in a rollout, and then rolls back.
func TestHooksReceiveSlotsPlanAndAttempts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 0, "1.0.0")
	told := filepath.Join(s.dir, "told")
	writeHooks(t, filepath.Join(s.dir, "hooks.d"), told)
	s.hooks = filepath.Join(s.dir, "hooks.d")
	m := s.addRobot("r01")
	s.wait("joined", m.cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("1.0.0", s.all("1.0.0"))
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("1.1.0 done", func() bool { return s.status() == order.Finished })
	s.wait("1.1.0", s.all("1.1.0"))
	plan := s.op.cluster.ReadyView().Order.Rollout.Plan
	_, err := m.Rollback(s.ctx, "app", "by hand")
	require.NoError(t, err)
	s.wait("1.0.0 again", func() bool {
		return slices.ContainsFunc(hookInputs(t, told), func(h install.HookInput) bool {
			return h.Point == install.Committed && h.Version == "1.0.0" && h.From == "b"
		})
	})

	var got []string
	data, cache := filepath.Join(m.cfg.Dir, "slots", "app", "data"), filepath.Join(m.cfg.Dir, "slots", "app", "cache")
	for _, h := range hookInputs(t, told) {
		require.Equal(t, []any{1, "app", data, cache}, []any{h.API, h.Component, h.Data, h.Cache})
		require.Equal(t, filepath.Join(m.cfg.Dir, "slots", "app", h.To), h.SlotDir)
		if h.Version == "1.1.0" {
			require.Equal(t, plan, h.Plan)
			require.Equal(t, rel.Digest(), h.Release)
		} else {
			require.True(t, h.Plan.IsZero())
		}
		line := fmt.Sprintf("%s %s %s>%s %d", h.Point, h.Version, h.From, h.To, h.Attempts)
		refused := h.Point == install.PostRevert && h.Attempts == update.MaxAttempts // retries are irrelevant here
		if !refused && !slices.Contains(got, line) {
			got = append(got, line)
		}
	}
	require.Equal(t, []string{
		"precheck 1.0.0 >a 3", "quiesce 1.0.0 >a 3", "pre-activate 1.0.0 >a 3", "commit 1.0.0 >a 0",
		"precheck 1.1.0 a>b 3", "quiesce 1.1.0 a>b 3", "pre-activate 1.1.0 a>b 3", "commit 1.1.0 a>b 0",
		"pre-revert 1.0.0 b>a 2", "post-revert 1.0.0 b>a 2", "commit 1.0.0 b>a 0",
	}, got)
}

// A health hook runs during the trial. It requests one retry, passes the first release and fails
// the second.
func TestAHealthHookFailsATrial(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newSwarm(t, 0, "1.0.0")
	s.hooks = filepath.Join(s.dir, "hooks.d")
	require.NoError(t, os.MkdirAll(filepath.Join(s.hooks, "health"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(s.hooks, "health", "10-fix"),
		[]byte("#!/bin/sh\nmkdir asked && exit 21\n[ $STARLING_VERSION = 1.0.0 ] || { echo no fix >&2; exit 1; }\n"), 0o755))
	m := s.addRobot("r01")
	s.wait("joined", m.cluster.IsReady)
	require.NoError(t, s.op.Begin(s.ctx, 1))
	s.wait("1.0.0", s.all("1.0.0"))
	star := filepath.Join(s.dir, "1.1.0.star")
	rel := s.build("1.1.0", star)
	s.publish(rel, star)
	s.rollOut(rel)
	s.wait("gone back", func() bool { return m.programs.Views()[0].Phase == "reverted" })
	require.Contains(t, m.programs.Views()[0].Reason, "health/10-fix: exit status 1: no fix")
}
