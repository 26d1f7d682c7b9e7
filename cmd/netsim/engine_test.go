package main

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// dyingProgram returns an engine whose child prints a panic message and exits, like a run in which
// a node panics.
func dyingProgram(t *testing.T) *engine {
	path := filepath.Join(t.TempDir(), "dying")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho 'panic: out of luck' >&2\necho 'goroutine 1' >&2\nexit 2\n"), 0o755))
	return &engine{program: path, slots: slots(2)}
}

func TestCrashedRunCountsAsFailed(t *testing.T) {
	e, s := dyingProgram(t), source{Scenario: new(scenario.Scenario), name: "x y.yaml"}
	p := newProgress(&printer{}, 1, false, true)
	_, err := e.series(t.Context(), s, runOptions{seed: 1}, 1, p, "netsim run x")
	require.ErrorContains(t, err, "panic: out of luck")
	require.ErrorContains(t, err, "goroutine 1", "a person needs the rest")

	p = newProgress(&printer{}, 2, false, true)
	reports, err := e.series(t.Context(), s, runOptions{seed: 5}, 2, p, "netsim run x")
	require.NoError(t, err, "of many runs one that dies is one that went wrong")
	require.Equal(t, 2, netsim.NewSeries(reports).Failed)
	require.Equal(t, uint64(6), reports[1].Seed)
	require.Equal(t, "netsim run x --seed 6 -v", reports[1].Replay)
	require.Contains(t, reports[1].Why(), "out of luck")
}

// A failure on a full host disk is not blamed on the swarm. A run that passes despite the full disk
// counts as passed.
func TestFullHostDiskIsReportedAsAPossibleCause(t *testing.T) {
	slowtest.Skip(t)
	was := minFreeAfterRun
	minFreeAfterRun = 1 << 62
	defer func() { minFreeAfterRun = was }()
	code, _, errs := play(t, "run", file(t))
	require.Zero(t, code, errs)
	bad := file(t, `active: "1.1"`, `active: "1.0"`)
	for _, args := range [][]string{{"run", bad}, {"run", bad, "--runs", "2"}, {"sweep", bad, "--seeds", "1"}, {"shrink", bad}} {
		code, out, errs := play(t, args...)
		require.Equal(t, exitError, code, args)
		require.Contains(t, errs, "MiB free, which may have caused this run to fail")
		require.NotContains(t, out, "NOT MET")
	}
}

// A small RAM disk is not used.
func TestTempDirAvoidsASmallRAMDisk(t *testing.T) {
	ram, was := ramDisk, minRAMDiskFree
	defer func() { ramDisk, minRAMDiskFree = ram, was }()
	ramDisk = t.TempDir()
	t.Setenv("TMPDIR", t.TempDir())
	minRAMDiskFree = 1
	dir, remove, err := tempDir()
	require.NoError(t, err)
	remove()
	require.Equal(t, ramDisk, filepath.Dir(dir))
	minRAMDiskFree = 1 << 62
	dir, remove, err = tempDir()
	require.NoError(t, err)
	remove()
	require.Equal(t, os.TempDir(), filepath.Dir(dir))
}

func TestNextRunRemovesTheStateOfAKilledRun(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	living, remove, err := ownedDir(os.TempDir())
	require.NoError(t, err)
	defer remove()
	killed, foreign := filepath.Join(os.TempDir(), dirPrefix+"1"), filepath.Join(os.TempDir(), dirPrefix+"notes")
	require.NoError(t, os.CopyFS(killed, os.DirFS(living)), "the same files, without the lock")
	require.NoError(t, os.Mkdir(foreign, 0o700))

	_, removeNext, err := tempDir()
	require.NoError(t, err)
	removeNext()
	require.NoDirExists(t, killed)
	require.DirExists(t, living)
	require.DirExists(t, foreign)
}

func TestTraceFilesAreCopied(t *testing.T) {
	s := source{Scenario: &scenario.Scenario{Fleet: []scenario.Group{{}, {Mobility: scenario.Mobility{Trace: "ways/walk.csv"}}}}}
	dir := t.TempDir()
	require.ErrorContains(t, s.copyTraces(dir), "ways/walk.csv")
	s.files = fstest.MapFS{"ways/walk.csv": {Data: []byte("0,a,1,2,3\n")}}
	require.NoError(t, s.copyTraces(dir))
	data, err := os.ReadFile(filepath.Join(dir, "ways", "walk.csv"))
	require.NoError(t, err)
	require.Equal(t, "0,a,1,2,3\n", string(data))
}

func TestProgressShortensLongLists(t *testing.T) {
	names := strings.Fields("a b c d e f g h i")
	for _, c := range []struct {
		kind  string
		about netsim.NoteSubject
		short string
	}{
		{"fault", netsim.NoteSubject{Action: "partition"}, "partition"},
		{"groups", netsim.NoteSubject{Groups: [][]string{names[:7], names[7:]}}, "[[a b c d and 3 more] [h i]]"},
		{"fault-over", netsim.NoteSubject{Action: "bandwidth", Machines: names[:6]}, "bandwidth [a b c d and 2 more]"},
		{"fault", netsim.NoteSubject{Action: "crash", Machines: names[:5]}, "crash [a b c d e]"},
		{
			"order", netsim.NoteSubject{Rollout: 2, Release: "1.1", Progress: "paused", Machines: names, Reason: "[1 2 3 4 5 6]"},
			"rollout 2 of 1.1: paused, updating [a b c d and 5 more]: [1 2 3 4 5 6]",
		},
	} {
		for verbose, want := range map[bool]string{false: c.short, true: "the full text"} {
			out := &printer{}
			newProgress(out, 1, verbose, false).note(netsim.Note{Kind: c.kind, Text: "the full text", About: &c.about})
			require.Regexp(t, " "+regexp.QuoteMeta(want)+"\n$", out.String())
		}
	}
}

func TestProgressLimitsRestartLinesPerFault(t *testing.T) {
	out := &printer{}
	p := newProgress(out, 1, false, false)
	for range 2 {
		p.note(netsim.Note{Machine: "netsim", Kind: "fault", About: &netsim.NoteSubject{Action: "power_cut"}})
		for range 100 {
			p.note(netsim.Note{Machine: "cart", Kind: "boot", Text: "restarts"})
		}
	}
	require.Equal(t, 2*shownBoots, strings.Count(out.String(), "restarts"))
	require.Equal(t, 2, strings.Count(out.String(), "--verbose"))
}

func TestProgressOfRunsAndSeries(t *testing.T) {
	out := &printer{}
	p := newProgress(out, 1, false, false)
	require.False(t, p.live, "a buffer is no terminal")
	p.note(netsim.Note{At: time.Second, Machine: "operator", Kind: "step-failed", Text: "ship: off"})
	p.note(netsim.Note{At: 3 * time.Second, Machine: "operator", Kind: "step-failed", Text: "ship: off"})
	p.note(netsim.Note{At: 4 * time.Second, Machine: "cart-1", Kind: "phase", Text: "trial"})
	p.beat(netsim.Beat{At: 5})
	require.Equal(t, "        1s operator     step-failed ship: off\n", out.String())
	p.began = p.began.Add(-statusInterval)
	p.beat(netsim.Beat{At: 10})
	p.beat(netsim.Beat{At: 15})
	p.stopped()
	require.Regexp(t, `off\n10s  robots are joining  0\.\d x\ninterrupted at 15s  robots are joining  0\.\d x\n$`, out.String(), "a line a minute, and one at the end")

	out = &printer{}
	p = newProgress(out, 1, false, false)
	p.live = true
	p.note(netsim.Note{Kind: "order"})
	p.beat(netsim.Beat{At: 65, Release: "1.1", Status: "running", Stage: "wave 1", Committed: 3, For: 12})
	p.end()
	require.Regexp(t, `^\r\x1b\[K1m5s  1\.1 running in wave 1, committed on 3 of 12 robots  [\d.]+ x\r\x1b\[K$`, out.String())
	p.beat(netsim.Beat{At: 70, Release: "1.1", Status: "done", Stage: "done", Committed: 12, For: 12})
	require.Contains(t, out.String(), "1.1 completed, committed on 12 of 12 robots")

	out = &printer{}
	p = newProgress(out, 2, false, false)
	p.done(&netsim.Report{})
	p.done(&netsim.Report{Died: "x"})
	require.Regexp(t, `^1 of 2 runs finished, 0 failed, 0 s elapsed\n2 of 2 runs finished, 1 failed, 0 s elapsed\n$`, out.String())
}

func TestLinesOfAChild(t *testing.T) {
	for _, l := range []childMessage{{Note: &netsim.Note{At: time.Second, Text: "x"}}, {Beat: &netsim.Beat{At: 2}}, {Report: &netsim.Report{Seed: 3}}} {
		data, err := json.Marshal(l)
		require.NoError(t, err)
		var got childMessage
		require.NoError(t, json.Unmarshal(data, &got))
		require.Equal(t, l, got)
	}
}

func TestQuote(t *testing.T) {
	require.Equal(t, "a/b-1.yaml", human.ShellQuote("a/b-1.yaml"))
	require.Equal(t, `'it'\''s a.yaml'`, human.ShellQuote("it's a.yaml"))
	require.Equal(t, "''", human.ShellQuote(""))
}

// Rebuilding the executable does not affect a running engine.
func TestRebuildDoesNotAffectARunningEngine(t *testing.T) {
	slowtest.Skip(t)
	self, err := os.Executable()
	require.NoError(t, err)
	data, err := os.ReadFile(self)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "netsim")
	require.NoError(t, os.WriteFile(path, data, 0o755))
	e := &engine{program: path, slots: slots(1)}
	require.NoError(t, e.pinExecutable())
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\nexit 1\n"), 0o755))
	s, err := open(file(t), io.Discard)
	require.NoError(t, err)
	r, err := e.run(t.Context(), s, runOptions{seed: 3})
	require.NoError(t, err)
	require.True(t, r.OK(), r.Why())
}

// A child renumbers its descriptors before exec. Here, the pinned executable has the next
// descriptor number, so the renumbering overwrites it.
func TestPinnedExecutableSurvivesDescriptorRenumbering(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	var low [16]*os.File // reserves low descriptors for the child's pipe
	for i := range low {
		low[i], err = os.Open(os.DevNull)
		require.NoError(t, err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	require.NoError(t, err)
	defer null.Close()
	e := &engine{program: self}
	require.NoError(t, e.pinExecutable())
	if e.held == nil {
		t.Skip("the program is used by its path here")
	}
	defer e.held.Close()
	require.Equal(t, null.Fd()+1, e.held.Fd(), "the files do not lie side by side")
	for _, f := range low {
		require.NoError(t, f.Close())
	}
	p, err := os.StartProcess(e.program, []string{"netsim", "-test.run=^$"}, &os.ProcAttr{Files: []*os.File{null, null, null}})
	require.NoError(t, err)
	state, err := p.Wait()
	require.NoError(t, err)
	require.True(t, state.Success(), state)
}

func TestSweepStatusIsRateLimitedInAPipe(t *testing.T) {
	out := &printer{}
	p := newProgress(out, 0, false, false)
	p.sweepStatus("1 runs")
	p.sweepStatus("2 runs") // less than a minute later
	require.Equal(t, "0s  1 runs\n", out.String())
	p.live = true
	p.sweepStatus("3 runs")
	p.end()
	require.Contains(t, out.String(), "\r\x1b[K0s  3 runs\r\x1b[K")
}

// Engines that start concurrently without an executable build one after the other.
func TestConcurrentEnginesBuildInTurn(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("builds netsim")
	}
	first, err := newEngine(t.Context(), 1)
	require.NoError(t, err)
	if first.held == nil {
		t.Skip("the program is used by its path here")
	}
	require.NoError(t, os.Remove(first.held.Name()))
	const engines = 4
	errs := make(chan error, engines)
	for range engines {
		go func() {
			e, err := newEngine(t.Context(), 1)
			if err == nil {
				ls := exec.Command(e.program, "ls")
				ls.Stderr = t.Output()
				err = ls.Run()
				runtime.KeepAlive(e) // keeps the pinned executable open
			}
			errs <- err
		}()
	}
	for range engines {
		require.NoError(t, <-errs)
	}
}
