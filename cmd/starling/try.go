package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/badlink"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// tryOptions are the flags of try.
type tryOptions struct {
	robots int
	run    string
	delay  time.Duration
	loss   string
	follow bool
	watch  time.Duration
}

func newTryCommand() *cobra.Command {
	o := tryOptions{}
	c := &cobra.Command{
		Use:   "try PATH",
		Short: "Run a directory's program on this machine as robots would, with an update in the middle",
		Long: `Run the program of a directory on this machine as robots would: several at once, each
started by a node of its own with its own folders, as a release that was built, signed and
fetched. Then an update with the same program goes out. What became of each program is
told at the end, with its last words.

With --delay or --loss the robots' links are bad. The programs then run in a network of their
own, where they reach each other at 10.99.1.2, 10.99.1.3 and so on, and nothing else.

Nothing is left behind, and no swarm of yours is touched.`,
		Example: `  starling try ./app
  starling try ./install --run "ros2 launch nav nav.launch.py" --watch 1m
  starling try ./app --robots 4 --delay 300ms --loss 10%`,
		Args:        cobra.ExactArgs(1),
		Annotations: endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.play(cmd.Context(), args[0], cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := c.Flags()
	f.IntVar(&o.robots, "robots", 2, "how many robots, 1 to 20")
	f.StringVar(&o.run, "run", "", "the `command` that starts the program (default the file run in the directory)")
	f.BoolVar(&o.follow, "follow-links", false, "what links out of the directory lead to goes into the image, as with starling release build")
	f.Var((*human.Flag)(&o.delay), "delay", "how long packets take from one robot to another")
	f.StringVar(&o.loss, "loss", "0%", "the `share` of the packets that are lost")
	o.watch = 5 * time.Second
	f.Var((*human.Flag)(&o.watch), "watch", "how long each program must run before the update, and after it")
	return c
}

// link is what the flags make of the links between robots.
func (o *tryOptions) link() (badlink.Link, error) {
	percent, err := human.Percentage(o.loss)
	if err != nil {
		return badlink.Link{}, usageError("--loss " + err.Error())
	}
	if percent < 0 || percent > 50 || o.delay < 0 || o.delay > 10*time.Second {
		return badlink.Link{}, usageError(fmt.Sprintf("--delay %s --loss %s: want up to 10s, and 0%% to 50%%", o.delay, o.loss))
	}
	return badlink.Link{Delay: o.delay, Loss: percent / 100}, nil
}

func (o *tryOptions) play(ctx context.Context, path string, out, errOut io.Writer) error {
	link, err := o.link()
	if err != nil {
		return err
	}
	if o.robots < 1 || o.robots > 20 {
		return usageError(fmt.Sprintf("--robots %d: want 1 to 20", o.robots))
	}
	if info, err := os.Stat(path); err != nil {
		return err
	} else if !info.IsDir() {
		return problem(api.Usage, "unpack it, and name the directory", "%s is no directory, and the update is made of a changed copy", path)
	}
	if err := o.startable(ctx, path); err != nil {
		return err
	}
	ctx, cancel, release := untilInterrupted(ctx)
	defer release()
	bad := link != badlink.Link{}
	if bad && !badlink.Inside() {
		code, err := badlink.Enter(ctx)
		if err != nil {
			return problem(api.Failed, "leave out --delay and --loss, or run it with sudo", "no bad links here: %v", err)
		}
		if code != 0 {
			return exited(code)
		}
		return nil
	}
	dir, err := scratch("starling-try-")
	if err != nil {
		return fmt.Errorf("make a directory for the robots: %w", err)
	}
	if bad {
		if err := badlink.Open(ctx, o.robots+1, link); err != nil {
			return errors.Join(problem(api.Failed, "run it with sudo; it needs the command ip (package iproute2)", "no bad links here: %v", err), os.RemoveAll(dir))
		}
	}
	t := &trial{o: o, bad: bad, demo: &demo{o: demoOptions{robots: o.robots}, dir: dir, out: out, unread: cancel, began: time.Now(), robots: map[string]*demoRobot{}}}
	err = t.story(ctx, path)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		if len(t.order) == 0 {
			t.showLogs(errOut)
		}
		t.lastWords(errOut)
	}
	return errors.Join(err, t.end())
}

// startable refuses a directory that cannot be a release, or has no program to try.
func (o *tryOptions) startable(ctx context.Context, path string) error {
	run, err := runWords(o.run)
	if err != nil {
		return err
	}
	of := bundle.VariantSpec{Name: "all", Path: path, Driver: bundle.DefaultDriver, Run: run}
	if err := shippable(ctx, &bundle.Spec{Variants: []bundle.VariantSpec{of}, FollowLinks: o.follow}); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(path, "run")); len(run) == 0 && err != nil {
		return problem(api.Usage, "--run COMMAND names it; starling release check "+human.ShellQuote(path)+" says more", "%s has no file run, and no command was named", path)
	}
	return nil
}

// A trial is a swarm that runs somebody's program for a while.
type trial struct {
	*demo
	o   *tryOptions
	bad bool
}

func (t *trial) story(ctx context.Context, path string) error {
	var err error
	if t.self, err = os.Executable(); err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 2*t.o.watch+10*time.Minute, errors.New("it took too long"))
	defer cancel()
	for _, act := range []func(context.Context, string) error{t.found, t.update} {
		if err := act(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

// found makes the swarm, which runs the program as it is.
func (t *trial) found(ctx context.Context, path string) error {
	init := []string{"init", "try", "--dir", t.home(), "--profile", "local", "--listen", "127.0.0.1:0"}
	if t.bad {
		init = []string{"init", "try", "--dir", t.home(), "--profile", "mesh", "--listen", badlink.Here(1), "--advertise", badlink.There(1)}
	}
	if _, err := t.run(ctx, init...); err != nil {
		return err
	}
	if err := t.startOperator(ctx); err != nil {
		return err
	}
	if err := t.ship(ctx, path, "1"); err != nil {
		return err
	}
	if _, err := t.run(ctx, "invite", "--uses", strconv.Itoa(t.o.robots), "-o", filepath.Join(t.dir, "invite")); err != nil {
		return err
	}
	news := make(chan struct{}, 1)
	for i := range t.o.robots {
		name := fmt.Sprintf("r%02d", i+1)
		if err := t.startRobotWith(ctx, name, "", t.config(name, i+2), news); err != nil {
			return err
		}
	}
	t.say("robots start, each with its own copy of %s: %s", path, strings.Join(t.order, " "))
	if err := t.until(ctx, "all robots have joined", func() bool { return t.joined() == t.o.robots }); err != nil {
		return err
	}
	if t.o.robots < 4 { // four start by themselves
		if _, err := t.run(ctx, "begin", "--voters", "1", "--yes"); err != nil {
			return err
		}
	}
	return t.runs(ctx, "1")
}

// config is a robot's configuration. member is its number on bad links.
func (t *trial) config(name string, member int) string {
	listen := `{gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}`
	profile := "profile: local\n"
	if t.bad {
		at := badlink.Here(member)
		listen = fmt.Sprintf("{gossip: %q, bulk: %q, control: %q}", at+":7946", at+":7947", at+":7948")
		profile = fmt.Sprintf("profile: mesh\nadvertise: %s\n", badlink.There(member))
	}
	return fmt.Sprintf("dir: %s\nname: %s\njoin: %s\n%slisten: %s\ncomponents:\n  app: {min_healthy: %s, healthy_deadline: %s}\n",
		config.Word(filepath.Join(t.dir, name, "state")), config.Word(name), config.Word(filepath.Join(t.dir, "invite")),
		profile, listen, t.o.watch, t.o.watch+time.Minute)
}

func (t *trial) ship(ctx context.Context, path, version string) error {
	args := []string{"release", "build", path, "--version", version, "-o", t.star(version)}
	if t.o.run != "" {
		args = append(args, "--run", t.o.run)
	}
	if t.o.follow {
		args = append(args, "--follow-links")
	}
	for _, args := range [][]string{args, {"release", "sign", t.star(version)}, {"release", "import", t.star(version)}} {
		if _, err := t.demo.run(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}
