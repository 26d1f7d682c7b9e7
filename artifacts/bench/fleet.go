package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// fleet is an operator's node and its robots, each in its own network namespace.
type fleet struct {
	b       *bench
	dir     string
	self    string // path of the starling command
	robots  int
	profile string // the network profile of all members
	netns   *netnsNetwork
	nodes   []*exec.Cmd // by member; 0 is the operator's
}

// starling returns the path of the starling command built from this source tree. Unless b.rtoMax is set,
// the kernel rejects its option TCP_RTO_MAX_MS, as the kernels of robots do before Linux 6.15.
func (b *bench) starling(ctx context.Context) (string, error) {
	if b.rtoMax {
		return b.program(ctx, "starling-rtomax", repository, "./cmd/starling")
	}
	const file = "artifacts/internal/tcp/socket_linux.go"
	source, err := os.ReadFile(filepath.Join(repository, file))
	before, after, found := strings.Cut(string(source), "optionRTOMax = 44")
	if !found {
		return "", errors.Join(fmt.Errorf("cannot disable TCP_RTO_MAX_MS in %s", file), err)
	}
	overlay, err := b.overlay(file, before+"optionRTOMax = 9999"+after)
	if err != nil {
		return "", err
	}
	return b.program(ctx, "starling", repository, "./cmd/starling", overlay)
}

// newFleet creates a swarm in which every robot runs release 1.0. self is the starling command to
// use, and uplink is each member's rate in bytes per second.
func (b *bench) newFleet(ctx context.Context, self string, robots int, uplink int64) (*fleet, error) {
	network, err := newNetnsNetwork(robots+1, uplink)
	if err != nil {
		return nil, err
	}
	return b.newFleetOn(ctx, self, network, node.DefaultProfile)
}

// newFleetOn is like newFleet, but uses the given network. The fleet takes ownership of the
// network.
func (b *bench) newFleetOn(ctx context.Context, self string, network *netnsNetwork, profile string) (*fleet, error) {
	f, err := b.newOperator(ctx, self, network, profile)
	if err != nil {
		return nil, err
	}
	if err = errors.Join(f.shortenFirstTrial(), f.join()); err == nil {
		_, err = f.watch(ctx, settled)
	}
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

// newOperator creates a fleet whose robots have not been started yet. The fleet takes ownership of
// network.
func (b *bench) newOperator(ctx context.Context, self string, network *netnsNetwork, profile string) (*fleet, error) {
	dir, err := os.MkdirTemp(b.dir, "fleet-")
	if err != nil {
		return nil, errors.Join(err, network.close())
	}
	f := &fleet{b: b, dir: dir, self: self, robots: len(network.members) - 1, netns: network, profile: profile}
	if err := f.bootstrap(ctx); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

// rolloutStart returns the arguments of the starling command that starts a rollout. In that
// rollout, all robots download the release at once and then activate it in two stages.
func rolloutStart(version string) []string {
	return []string{
		"rollout", "start", version, "--yes", "--canary", "5%", "--canary-min", "1", "--waves", "100%", "--soak", "1s", "--robot-hours", "2s",
		"--wave-soak", "0s", "--final-soak", "0s", "--min-healthy", "1s", "--batch", "50%", "--prefetch", "all",
	}
}

func (f *fleet) home() string { return filepath.Join(f.dir, "home") }

func (f *fleet) robot(i int) string { return filepath.Join(f.dir, fmt.Sprintf("r%d", i)) }

// socket returns the path of the API socket of member i. Member 0 is the operator's node.
func (f *fleet) socket(i int) string {
	if i == 0 {
		return filepath.Join(f.home(), "node", "api.sock")
	}
	return filepath.Join(f.robot(i), "node", "api.sock")
}

// bootstrap starts the operator's node, ships release 1.0 and writes an invite.
func (f *fleet) bootstrap(ctx context.Context) error {
	if _, err := f.run(ctx, "init", "orchard", "--dir", f.home(), "--profile", f.profile); err != nil {
		return err
	}
	if err := f.start(0, "agent", "--dir", f.home()); err != nil {
		return err
	}
	if err := f.answers(ctx, 0); err != nil {
		return err
	}
	src, err := f.source("1.0", nil)
	if err != nil {
		return err
	}
	if _, err := f.run(ctx, "ship", src, "--version", "1.0", "--yes"); err != nil {
		return err
	}
	_, err = f.run(ctx, "invite", "--uses", fmt.Sprint(f.robots), "-o", f.invite())
	return err
}

func (f *fleet) invite() string { return filepath.Join(f.dir, "invite.json") }

// shortenFirstTrial configures the robots to commit release 1.0 after it has been healthy for one
// second instead of one minute. For later releases, the rollout plan sets this duration. The file also
// has the swarm's profile, because "starling join" does not add it to an existing file.
func (f *fleet) shortenFirstTrial() (err error) {
	for i := 1; i <= f.robots; i++ {
		config := fmt.Sprintf("dir: node\nname: r%d\nprofile: %s\ncomponents:\n  app:\n    min_healthy: 1s\n", i, f.profile)
		err = errors.Join(err, os.MkdirAll(f.robot(i), 0o700), os.WriteFile(filepath.Join(f.robot(i), "robot.yaml"), []byte(config), 0o600))
	}
	return err
}

// join starts all robots.
func (f *fleet) join() error {
	for i := 1; i <= f.robots; i++ {
		if err := f.start(i, "join", f.invite(), "--dir", f.robot(i), "--name", fmt.Sprintf("r%d", i), "--run"); err != nil {
			return err
		}
	}
	return nil
}

// settled reports whether every robot has committed its release and knows a leader.
func settled(all []*node.Status, _ time.Duration) bool {
	return !slices.ContainsFunc(all[1:], func(s *node.Status) bool {
		return s == nil || len(s.Here) == 0 || s.Here[0].Phase != "committed" || !s.Quorum.OK || s.Quorum.Leader == ""
	})
}

// source creates the source directory of a release. The directory holds a program that only sleeps.
// If im is not nil, the directory also holds that image.
func (f *fleet) source(version string, im *image) (string, error) {
	src := filepath.Join(f.dir, "src-"+version)
	err := errors.Join(os.MkdirAll(src, 0o755), os.WriteFile(filepath.Join(src, "run"), []byte("#!/bin/sh\nexec sleep 3600\n"), 0o755))
	if im != nil {
		err = errors.Join(err, os.Link(im.path, filepath.Join(src, "image")))
	}
	return src, err
}

// publish builds, signs and imports a release.
func (f *fleet) publish(ctx context.Context, version string, im *image) error {
	src, err := f.source(version, im)
	if err != nil {
		return err
	}
	star := filepath.Join(f.dir, version+".star")
	for _, args := range [][]string{
		{"release", "build", src, "--version", version, "-o", star},
		{"release", "sign", star}, {"release", "import", star},
	} {
		if _, err := f.run(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// command returns a starling command that runs in the namespace of member i.
func (f *fleet) command(ctx context.Context, i int, args []string) *exec.Cmd {
	line := slices.Concat(f.netns.prefix(i), []string{f.self}, args)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Env = append(os.Environ(), "STARLING_PASSPHRASE="+passphrase, "STARLING_HOME="+f.home(), "XDG_CONFIG_HOME="+filepath.Join(f.dir, "config"))
	return cmd
}

// run runs a starling command in the operator's namespace and returns its output.
func (f *fleet) run(ctx context.Context, args ...string) (string, error) {
	text, _, err := f.measured(ctx, args...)
	return text, err
}

// measured is like run, but also returns the command's CPU time.
func (f *fleet) measured(ctx context.Context, args ...string) (text string, cpu time.Duration, err error) {
	cmd := f.command(ctx, 0, args)
	said, err := cmd.CombinedOutput()
	if err != nil {
		return "", 0, fmt.Errorf("starling %s: %w\n%s", strings.Join(args, " "), err, said)
	}
	return string(said), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// start starts the node of member i.
func (f *fleet) start(i int, args ...string) error {
	cmd := f.command(context.Background(), i, args) // close stops it
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	log, err := os.Create(filepath.Join(f.dir, fmt.Sprintf("log%d", i)))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	f.nodes = append(f.nodes, cmd)
	return nil
}

// answers waits until the node of member i reports that it has joined the swarm.
func (f *fleet) answers(ctx context.Context, i int) error {
	c := api.Dial(f.socket(i))
	defer c.Close()
	for {
		if s, err := c.Status(ctx); err == nil && s.Joined {
			return nil
		}
		if !async.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("member %d does not respond: %w", i, context.Cause(ctx))
		}
	}
}

// logs returns the tail of every node's log.
func (f *fleet) logs() string {
	var out strings.Builder
	for i := range f.nodes {
		text, err := os.ReadFile(filepath.Join(f.dir, fmt.Sprintf("log%d", i)))
		if err == nil {
			fmt.Fprintf(&out, "member %d:\n%s\n", i, text[max(0, len(text)-600):])
		}
	}
	return out.String()
}

// close stops all nodes. It then removes the namespaces, which kills the programs that the nodes
// started.
func (f *fleet) close() error {
	for _, cmd := range f.nodes {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	}
	for _, cmd := range f.nodes {
		stop := time.AfterFunc(leaveTimeout, func() { _ = cmd.Process.Kill() })
		_ = cmd.Wait() // the exit status does not matter
		stop.Stop()
	}
	return errors.Join(f.netns.close(), store.Remove(f.dir))
}

const (
	// backedBytes is how much free memory settle provides. It exceeds what a round writes to files.
	backedBytes = 1536 << 20
	// stripeBytes is below 2 MiB, the block size from which Linux reports free memory to a
	// hypervisor.
	stripeBytes = 1 << 20
)

// settle puts the machine into the same state before every measurement, whichever system ran
// before.
//
// First, it syncs the disk, so that this measurement does not wait for the dirty pages of the
// previous measurement.
//
// Second, it prepares free memory that stays backed by the host of the virtual machine. A virtual
// machine may return free memory to its host. The next process to touch that memory then takes ten
// times as long to write a file, and the delay counts as its CPU time. To avoid this, settle
// allocates a large region, divides it into stripes, and frees every second stripe. The freed
// stripes are too small to be returned to the host, and are the first memory to be reused.
func (b *bench) settle() (err error) {
	syscall.Sync()
	if b.stripes == nil {
		b.stripes, err = syscall.Mmap(-1, 0, 2*backedBytes/b.scale&^(2*stripeBytes-1), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
		if err != nil {
			return fmt.Errorf("map memory: %w", err)
		}
	}
	for at := 0; at < len(b.stripes); at += os.Getpagesize() {
		b.stripes[at] = 1
	}
	for at := 0; at < len(b.stripes); at += 2 * stripeBytes {
		if err := syscall.Madvise(b.stripes[at:at+stripeBytes], syscall.MADV_DONTNEED); err != nil {
			return fmt.Errorf("free memory: %w", err)
		}
	}
	return nil
}
