package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/update"
)

// fakeNotifySocket listens as systemd's end of NOTIFY_SOCKET.
func fakeNotifySocket(t *testing.T) (env []string, heard func(want string) string) {
	path := filepath.Join(t.TempDir(), "notify")
	systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	require.NoError(t, err)
	t.Cleanup(func() { systemd.Close() })
	require.NoError(t, systemd.SetReadDeadline(time.Now().Add(2*time.Minute)))
	return []string{"NOTIFY_SOCKET=" + path, "WATCHDOG_USEC=100000"}, func(want string) string {
		buf := make([]byte, 4096)
		for {
			n, err := systemd.Read(buf)
			require.NoError(t, err, "never heard %q", want)
			if strings.Contains(string(buf[:n]), want) {
				return string(buf[:n])
			}
		}
	}
}

// A service whose port is in use reports this until the port is free, and then runs.
func TestServiceRetriesUntilThePortIsFree(t *testing.T) {
	dir := t.TempDir()
	_, key := operator(t, dir)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	file := filepath.Join(dir, "agent.yaml")
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(text), `control: "127.0.0.1:0"`, `control: "`+taken.Addr().String()+`"`, 1)), 0o600))

	env, heard := fakeNotifySocket(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	run := newAttempt(file, env, io.Discard, func(*config.Config, *slog.Logger) (Options, error) { return Options{OperatorKey: key}, nil })
	go func() { done <- keep(ctx, run, env, io.Discard, 50*time.Millisecond) }()
	sent := heard("the port is in use by another process")
	require.True(t, strings.HasPrefix(sent, "READY=1\nSTATUS="), sent)
	require.Contains(t, sent, taken.Addr().String())
	require.Contains(t, sent, "→ stop the other process")
	heard("WATCHDOG=1")
	require.NoError(t, taken.Close())
	heard("STATUS=orchard-3: 1 of 1 member online")

	require.NoError(t, os.WriteFile(file, []byte("dri: x\n"), 0o600))
	require.ErrorIs(t, Keep(ctx, file, nil, io.Discard, nil), config.ErrConfig, "without systemd it ends")
	cancel()
	require.NoError(t, <-done)
}

// A robot that boots with an invalid configuration uses the last good one, and reports this.
func TestInvalidFileFallsBackToTheLastGoodOne(t *testing.T) {
	slowtest.Skip(t)
	dir := t.TempDir()
	_, key := operator(t, dir)
	file := filepath.Join(dir, "agent.yaml")
	good, err := os.ReadFile(file)
	require.NoError(t, err)
	env, heard := fakeNotifySocket(t)
	boot := func(says ...string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := make(chan error, 1)
		go func() {
			done <- Keep(ctx, file, env, io.Discard, func(*config.Config, *slog.Logger) (Options, error) { return Options{OperatorKey: key}, nil })
		}()
		for _, s := range says {
			heard(s)
		}
		cancel()
		require.NoError(t, <-done)
	}
	bad := append([]byte("dri: x\n"), good...)
	require.NoError(t, os.WriteFile(file, bad, 0o600))
	boot("unknown field")
	require.NoError(t, os.WriteFile(file, good, 0o600))
	boot("STATUS=orchard-3: 1 of 1 member online")
	require.NoError(t, os.WriteFile(file, bad, 0o600))
	boot("the configuration is invalid, so the node uses the last valid configuration: ")
	kept, err := os.ReadFile(LastGood(file))
	require.NoError(t, err)
	require.Equal(t, good, kept)
	require.NoError(t, os.WriteFile(file, append(good, "profile: mush\n"...), 0o600))
	boot("→ fix " + file)
	require.NoError(t, os.WriteFile(file, append(good, "---\nprofile: mush\n"...), 0o600))
	boot("the node is running, but its configuration has an error")
	require.NoError(t, os.Remove(file))
	boot("no such file") // a deleted file has no fallback
}

func TestRetryableErrors(t *testing.T) {
	for err, want := range map[error]bool{
		node.ErrPortTaken: true, node.ErrLocked: true, node.ErrRefused: true, node.ErrNotJoined: true, config.ErrConfig: true,
		fmt.Errorf("listen at 10.0.0.9:7946: %w", syscall.EADDRNOTAVAIL): true,
		fmt.Errorf("create the state directory: %w", syscall.EROFS):      true,
		errors.New("raft has diverged"):                                  false,
	} {
		require.Equal(t, want, retryable(fmt.Errorf("try: %w", err)), err.Error())
	}
}

func TestAdviceIsOneLine(t *testing.T) {
	_, err := config.Parse([]byte("dir: x\nnaem: 1\n"))
	require.Equal(t, `config: 2:1: unknown field "naem"; did you mean name? → correct the configuration`, advice(err, nil))
	require.Regexp(t, `^\[port_taken\] the port is in use by another process → `, advice(node.ErrPortTaken, nil))
}

// While the node cannot be opened, the installed program runs and is restarted after an exit, even
// during a long backoff. systemd's status shows both the fault and the program.
func TestAProgramIsKeptRunningWithoutANode(t *testing.T) {
	dir := t.TempDir()
	operator(t, dir)
	file := filepath.Join(dir, "robot.yaml")
	require.NoError(t, os.WriteFile(file, []byte("dir: state\nprofile: local\n"), 0o600))
	c, err := config.Load(file, nil)
	require.NoError(t, err)
	for _, name := range []string{"key", "key.copy"} {
		require.NoError(t, os.WriteFile(filepath.Join(c.Dir, name), []byte("rotten"), 0o600))
	}
	cfg, err := Config(c, nil)
	require.NoError(t, err)
	slots := cfg.Components[0].Installer.(*install.DirSlot)
	defer func() { require.NoError(t, slots.Stop(context.WithoutCancel(t.Context()))) }()
	starts := filepath.Join(dir, "starts")
	require.NoError(t, os.WriteFile(filepath.Join(slots.SlotDir(update.A), "run"), []byte("#!/bin/sh\necho >>"+starts+"\n[ $(wc -l <"+starts+") -gt 1 ] && exec sleep 600\nexit 3\n"), 0o755))
	one := update.SlotRecord{Release: manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum(nil)}, State: update.Whole, Run: []string{"run"}, Driver: "dirslot"}
	require.NoError(t, errors.Join(slots.Switch(update.A), slots.Commit(t.Context(), install.Payload{Slot: update.A, Run: one.Run}), os.MkdirAll(filepath.Join(c.Dir, "state", "app"), 0o700)))
	require.NoError(t, recordfile.New(filepath.Join(c.Dir, "state", "app", "record"), "app").Save(update.Baseline("app", update.A, one)))

	env, heard := fakeNotifySocket(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	run := newAttempt(file, env, io.Discard, func(*config.Config, *slog.Logger) (Options, error) { return Options{}, nil })
	go func() { done <- keep(ctx, run, env, io.Discard, time.Hour) }()
	sent := heard("; app runs 1.0, phase committed → restore the file")
	require.Contains(t, sent, "damaged")
	for tries := 0; ; tries++ {
		heard("WATCHDOG=1") // ten times a second
		if text, err := os.ReadFile(starts); err == nil && string(text) == "\n\n" {
			break
		}
		require.Less(t, tries, 600, "the program was not started again")
	}
	cancel()
	require.NoError(t, <-done)
}
