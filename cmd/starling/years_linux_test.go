package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node/api"
)

// The idle cost of a node is measured for idleWindow, after a pause of idleSettle.
const idleSettle, idleWindow = 20 * time.Second, time.Minute

var (
	benchCommand = flag.String("command", "starling", "the program that the benchmarks run; TestMain puts this test binary on the PATH")
	benchDataKiB = flag.Int("data-kib", 16, "new data in each release of the benchmarks")
)

// BenchmarkIdle measures an idle operator's node and an idle robot after 10 and after 1,000
// releases. Both swarms run at the same time, so that other load affects them equally.
//
//	go test -run '^$' -bench BenchmarkIdle -benchtime 1x ./cmd/starling
func BenchmarkIdle(b *testing.B) {
	var nodes []*idleNode
	for _, releases := range []int{10, 1000} {
		s := newAgedSwarm(b)
		for s.releases < releases {
			s.age(min(100, releases-s.releases))
		}
		s.starling("store", "gc", "--addr", s.robot.socket()) // a robot caches only what is imported on it
		s.starling("audit", "r1")                             // the audit log holds the trust metadata, at any size
		s.operator.releases, s.robot.releases = releases, releases
		nodes = append(nodes, s.operator, s.robot)
	}
	time.Sleep(idleSettle)
	for b.Loop() {
		var before []time.Duration
		for _, n := range nodes {
			before = append(before, n.cpu(b))
		}
		time.Sleep(idleWindow)
		for i, n := range nodes {
			name := fmt.Sprintf("%s-%d", n.role, n.releases)
			b.ReportMetric(100*float64(n.cpu(b)-before[i])/float64(idleWindow), name+"-cpu-%")
			b.ReportMetric(n.residentMiB(b), name+"-memory-MiB")
			size, err := store.Size(n.dir)
			require.NoError(b, err)
			b.ReportMetric(float64(size)/(1<<20), name+"-disk-MiB")
		}
	}
}

// An idleNode is a node that runs in its own process.
type idleNode struct {
	role, dir string
	releases  int
	pid       int
}

func (n *idleNode) socket() string { return "unix:" + filepath.Join(n.dir, "node", "api.sock") }

func (n *idleNode) cpu(b *testing.B) time.Duration {
	var t unix.Timespec
	require.NoError(b, unix.ClockGettime(int32(^n.pid<<3|2), &t)) // the clock of clock_getcpuclockid(3)
	return time.Duration(t.Nano())
}

// wakeups returns how often the node's threads have blocked so far.
func (n *idleNode) wakeups(b *testing.B) (sum float64) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", n.pid))
	require.NoError(b, err)
	for _, thread := range threads {
		status, err := os.ReadFile(thread)
		require.NoError(b, err)
		count, err := strconv.Atoi(string(regexp.MustCompile(`\nvoluntary_ctxt_switches:\s*(\d+)`).FindSubmatch(status)[1]))
		require.NoError(b, err)
		sum += float64(count)
	}
	return sum
}

// residentMiB returns the resident memory, without the pages of the executable.
func (n *idleNode) residentMiB(b *testing.B) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid))
	require.NoError(b, err)
	kib, err := strconv.Atoi(string(regexp.MustCompile(`RssAnon:\s*(\d+)`).FindSubmatch(status)[1]))
	require.NoError(b, err)
	return float64(kib) / 1024
}

// An agedSwarm is an operator's node and one robot, with a history of releases.
type agedSwarm struct {
	b               *testing.B
	dir             string
	operator, robot *idleNode
	releases        int
}

const agedPassphrase = "correct horse"

func newAgedSwarm(b *testing.B) *agedSwarm {
	s := &agedSwarm{b: b, dir: b.TempDir()}
	s.starling("init", "orchard", "--profile", "local")
	s.operator = s.start("operator", "home", "agent")
	s.await("orchard", "status")
	s.ship()
	s.starling("invite", "-o", "invite.json")
	s.robot = s.start("robot", "r1", "join", "invite.json", "--dir", "r1", "--name", "r1", "--run")
	s.await("r1 ", "node", "ls")
	s.starling("bootstrap", "--voters", "1")
	s.await("committed", "node", "ls")
	return s
}

func (s *agedSwarm) command(args ...string) *exec.Cmd {
	cmd := exec.Command(*benchCommand, args...)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "STARLING_HOME="+filepath.Join(s.dir, "home"), "XDG_CONFIG_HOME="+s.dir, "STARLING_PASSPHRASE="+agedPassphrase)
	return cmd
}

func (s *agedSwarm) starling(args ...string) {
	out, err := s.command(args...).CombinedOutput()
	require.NoError(s.b, err, "%v: %s", args, out)
}

// await repeats a command until its output contains text.
func (s *agedSwarm) await(text string, args ...string) {
	require.Eventually(s.b, func() bool {
		out, err := s.command(args...).Output()
		return err == nil && strings.Contains(string(out), text)
	}, patience, 200*time.Millisecond, "%v", args)
}

func (s *agedSwarm) start(role, dir string, args ...string) *idleNode {
	return s.startCommand(role, dir, s.command(args...))
}

func (s *agedSwarm) startCommand(role, dir string, cmd *exec.Cmd) *idleNode {
	log, err := os.Create(filepath.Join(s.dir, dir+".log"))
	require.NoError(s.b, err)
	defer log.Close()
	cmd.Stderr = log
	require.NoError(s.b, cmd.Start())
	s.b.Cleanup(func() {
		require.NoError(s.b, cmd.Process.Signal(syscall.SIGTERM))
		if err := cmd.Wait(); err != nil && s.b.Failed() {
			out, unread := os.ReadFile(log.Name())
			s.b.Logf("%s: %v\n%s", dir, errors.Join(err, unread), out[max(0, len(out)-16<<10):])
		}
		require.NoError(s.b, store.Remove(filepath.Join(s.dir, dir)))
	})
	return &idleNode{role: role, dir: filepath.Join(s.dir, dir), pid: cmd.Process.Pid}
}

// next writes the source of the next release, with new data.
func (s *agedSwarm) next() (dir, version string) {
	s.releases++
	dir, data := filepath.Join(s.dir, "app"), make([]byte, *benchDataKiB<<10)
	rand.Read(data)
	require.NoError(s.b, os.MkdirAll(dir, 0o755))
	require.NoError(s.b, os.WriteFile(filepath.Join(dir, "run"), []byte("#!/bin/sh\nwhile [ -d \"$STARLING_SLOT\" ]; do sleep 60; done\n"), 0o755))
	require.NoError(s.b, os.WriteFile(filepath.Join(dir, "model"), data, 0o644))
	return dir, fmt.Sprint("1.", s.releases)
}

func (s *agedSwarm) ship() {
	dir, version := s.next()
	s.starling(append([]string{"ship", dir, "--version", version},
		strings.Fields("--yes --soak 1s --robot-hours 1s --wave-soak 0s --final-soak 0s --min-healthy 1s --waves 100%")...)...)
}

func (s *agedSwarm) key(role string) []ed25519.PrivateKey {
	data, err := os.ReadFile(filepath.Join(s.operator.dir, "keys", role+".key"))
	require.NoError(s.b, err)
	key, _, err := trust.OpenKey(data, []byte(agedPassphrase))
	require.NoError(s.b, err)
	return []ed25519.PrivateKey{key}
}

// age adds n releases. To save hours, it rolls out only the last. The others are signed at once,
// and imported on both nodes, which leaves the same documents as their rollouts would.
func (s *agedSwarm) age(n int) {
	ctx, signers := s.b.Context(), trust.Signers{Owner: s.key(trust.RoleOwner), Operator: s.key(trust.RoleOperator)}
	operator, robot := api.Dial(s.operator.socket()), api.Dial(s.robot.socket())
	defer operator.Close()
	defer robot.Close()
	var releases []*manifest.Release
	var files []string
	for range n - 1 {
		dir, version := s.next()
		file := filepath.Join(s.dir, version+".star")
		rel, err := bundle.Build(ctx, bundle.Spec{
			Component: "app", Version: version, Counter: uint64(s.releases), Variants: []bundle.VariantSpec{{Name: "all", Path: dir, Run: []string{"run"}}},
		}, signers.Owner[0], file, nil)
		require.NoError(s.b, err)
		releases, files = append(releases, rel), append(files, file)
	}
	data, err := operator.Trust(ctx)
	require.NoError(s.b, err)
	signed, err := trust.DecodeBundle(data)
	require.NoError(s.b, err)
	signed, err = trust.Publish(signed, releases, signers, time.Now())
	require.NoError(s.b, err)
	_, err = operator.PublishTrust(ctx, signed.Encode())
	require.NoError(s.b, err)
	s.await(`"published": true`, "release", "ls", "--json")
	s.ship()
	for _, file := range files {
		for _, cl := range []*api.Client{operator, robot} {
			_, err := cl.Import(ctx, file)
			require.NoError(s.b, err)
		}
		require.NoError(s.b, os.Remove(file))
	}
}
