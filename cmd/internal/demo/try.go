package demo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// TryOptions configure Try.
type TryOptions struct {
	Robots      int
	Command     string        // starts the program; empty is the file "run"
	Delay       time.Duration // of each packet between robots
	Loss        string        // the share of lost packets, such as "10%"
	FollowLinks bool          // copy the targets of links that leave the directory
	Soak        time.Duration // how long the program must run before and after the update
}

// link returns the delay and packet loss that the options request.
func (o *TryOptions) link() (badLink, error) {
	percent, err := human.Percentage(o.Loss)
	if err != nil {
		return badLink{}, problem.Usage("invalid --loss " + err.Error())
	}
	if percent < 0 || percent > 50 || o.Delay < 0 || o.Delay > 10*time.Second {
		return badLink{}, problem.Usage(fmt.Sprintf("invalid --delay %s or --loss %s: expected a delay of at most 10s and a loss of 0%% to 50%%", o.Delay, o.Loss))
	}
	return badLink{Delay: o.Delay, Loss: percent / 100}, nil
}

// Try runs the program at path on several robots, with one update. It calls check before it starts
// anything.
func (o *TryOptions) Try(ctx context.Context, path string, check func(context.Context) error, out, errOut io.Writer) error {
	link, err := o.link()
	if err != nil {
		return err
	}
	if o.Robots < 1 || o.Robots > 20 {
		return problem.Usage(fmt.Sprintf("invalid --robots %d: expected 1 to 20", o.Robots))
	}
	if info, err := os.Stat(path); err != nil {
		return err
	} else if !info.IsDir() {
		return problem.New(api.Usage, "if it is an archive, extract it and pass the directory", "%s is not a directory", path)
	}
	if err := check(ctx); err != nil {
		return err
	}
	ctx, cancel, release := untilInterrupted(ctx)
	defer release()
	bad := link != badLink{}
	if bad && !inNamespace() {
		code, err := reexecInNamespace(ctx)
		if err != nil {
			return problem.New(api.Failed, "omit --delay and --loss, or run the command with sudo", "cannot emulate delay and packet loss: %v", err)
		}
		if code != 0 {
			return problem.ExitStatus(code)
		}
		return nil
	}
	if bad {
		if err := openBadLink(ctx, o.Robots+1, link); err != nil {
			return problem.New(api.Failed, `run the command with sudo, and check that "ip" is installed (package iproute2)`, "cannot emulate delay and packet loss: %v", err)
		}
	}

	began := time.Now()
	run := func(robots int, update bool) (*trial, error) {
		own := *o
		own.Robots = robots
		t := &trial{o: &own, impaired: bad, demo: &demo{o: Options{Robots: robots}, out: out, onWriteError: cancel, began: began}}
		return t, t.play(ctx, path, update)
	}
	t, err := run(o.Robots, true)
	// With bad links, the links are a likely cause of the failure, and one robot would not test them.
	if t.oneSurvivor && !bad {
		t, err = retryAlone(t, err, run)
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		_, _ = t.logs.WriteTo(errOut) // the error is reported either way
	}
	return err
}

// retryAlone handles a trial in which the program ran on one robot and failed on all others. The
// robots share one machine, so the copies may compete for a port, a device or a lock file. That is
// assumed only if the same happens again, because a program that crashes at random could otherwise
// pass on its second attempt. retryAlone returns the trial that decides the result.
func retryAlone(first *trial, failure error, run func(robots int, update bool) (*trial, error)) (*trial, error) {
	first.printf("%s", problem.Of(failure).Reason)
	first.printf("Only one copy of the program kept running. Retrying to check whether the copies conflict")
	switch again, err := run(first.o.Robots, false); {
	case err == nil:
		return first, problem.New(api.Failed, "look for an intermittent fault, such as a race at startup", "%s; a second attempt did not fail", problem.Of(failure).Reason)
	case !again.oneSurvivor:
		return again, err
	}
	first.printf("Again only one copy kept running. Continuing with one robot")
	alone, err := run(1, true)
	if err == nil {
		first.printf("note: only one robot was tested, because only one copy of the program runs on this machine at a time. " +
			"This is expected if the program needs a fixed port, a device or a lockfile. To skip this check, pass --robots 1")
	}
	return alone, err
}

// A trial is a temporary swarm that runs the user's program.
type trial struct {
	*demo
	o        *TryOptions
	impaired bool

	oneSurvivor bool         // release 1 ran on exactly one of several robots
	logs        bytes.Buffer // the log tails after a failure
}

// play runs the program, updates it if requested, and removes the swarm.
func (t *trial) play(ctx context.Context, path string, update bool) (err error) {
	if err := t.open("starling-try-", "the robots"); err != nil {
		return err
	}
	if err = t.runScenario(ctx, path, update); err != nil {
		if len(t.order) == 0 {
			t.showLogs(&t.logs)
		}
		t.printLogTails(&t.logs)
	}
	return errors.Join(err, t.cleanUp())
}

func (t *trial) runScenario(ctx context.Context, path string, update bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*t.o.Soak+10*time.Minute, errors.New("timed out"))
	defer cancel()
	if err := t.createSwarm(ctx, path); err != nil || !update {
		return err
	}
	return t.update(ctx, path)
}

// createSwarm creates a swarm that runs the unchanged program.
func (t *trial) createSwarm(ctx context.Context, path string) error {
	init := []string{"init", "try", "--dir", t.home(), "--profile", "local", "--listen", "127.0.0.1:0"}
	if t.impaired {
		init = []string{"init", "try", "--dir", t.home(), "--profile", "mesh", "--listen", listenAddr(1), "--advertise", advertisedAddr(1)}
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
	if _, err := t.run(ctx, "invite", "--uses", strconv.Itoa(t.o.Robots), "-o", filepath.Join(t.dir, "invite")); err != nil {
		return err
	}
	for i := range t.o.Robots {
		name := demoRobotName(i)
		if err := t.startRobotWith(ctx, name, t.config(name, i+2)); err != nil {
			return err
		}
	}
	t.printf("Starting a separate copy of %s on each robot: %s", path, strings.Join(t.order, ", "))
	if err := t.until(ctx, "all robots have joined", func() bool { return lists.Count(t.order, t.hasJoined) == t.o.Robots }); err != nil {
		return err
	}
	if t.o.Robots < 4 { // four robots bootstrap automatically
		if _, err := t.run(ctx, "bootstrap", "--voters", "1", "--yes"); err != nil {
			return err
		}
	}
	return t.awaitVersion(ctx, "1")
}

// config returns a robot's configuration. member is the robot's number in the impaired network.
func (t *trial) config(name string, member int) string {
	listen := `{gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}`
	profile := "profile: local\n"
	if t.impaired {
		at := listenAddr(member)
		listen = fmt.Sprintf("{gossip: %q, bulk: %q, control: %q}", at+":7946", at+":7947", at+":7948")
		profile = fmt.Sprintf("profile: mesh\nadvertise: %s\n", advertisedAddr(member))
	}
	return fmt.Sprintf("dir: %s\nname: %s\njoin: %s\n%slisten: %s\ncomponents:\n  app: {min_healthy: %s, healthy_deadline: %s}\n",
		config.Word(filepath.Join(t.dir, name, "state")), config.Word(name), config.Word(filepath.Join(t.dir, "invite")),
		profile, listen, t.o.Soak, t.o.Soak+time.Minute)
}

func (t *trial) ship(ctx context.Context, path, version string) error {
	args := []string{path}
	if t.o.Command != "" {
		args = append(args, "--run", t.o.Command)
	}
	if t.o.FollowLinks {
		args = append(args, "--follow-links")
	}
	return t.buildAndImport(ctx, version, args)
}

// trialMark is the file that the update adds to the program's directory. Robots do not restart a
// program if its image is unchanged.
const trialMark = ".starling-try"

// update ships a copy of the program with one more file in it.
func (t *trial) update(ctx context.Context, path string) error {
	changed := filepath.Join(t.dir, "changed")
	if err := copyImage(ctx, path, changed, bundle.Reading{FollowLinks: t.o.FollowLinks}); err != nil {
		return fmt.Errorf("copy %s: %w", path, err)
	}
	if err := os.WriteFile(filepath.Join(changed, trialMark), []byte("2\n"), 0o644); err != nil {
		return err
	}
	if err := t.ship(ctx, changed, "2"); err != nil {
		return err
	}
	t.printf("Shipping an update: release 2 contains the same program")
	if _, err := t.run(ctx, "rollout", "start", "2", "--yes", "--canary", "5%", "--canary-min", "1", "--waves", "100%", "--batch", "50%",
		"--soak", "1s", "--robot-hours", "1s", "--wave-soak", "0s", "--final-soak", "0s", "--min-healthy", t.o.Soak.String(),
		"--healthy-deadline", (t.o.Soak + time.Minute).String(), "--silence-deadline", "3m", "--install-deadline", "5m", "--prefetch", "next"); err != nil {
		return err
	}
	if err := t.awaitVersion(ctx, "2"); err != nil {
		return err
	}
	t.printf("Passed: the program ran on %s before and after the update", strings.Join(t.order, ", "))
	return nil
}

func (t *trial) hasJoined(robot string) bool {
	s := t.robots[robot].latest()
	return s != nil && s.Joined
}

// awaitVersion waits until all robots have committed a version. It fails if a program exits or a
// robot rolls the version back. For the first version, it awaits the result of every robot.
func (t *trial) awaitVersion(ctx context.Context, version string) error {
	first := version == "1"
	failed, ended := map[string]bool{}, ""
	err := t.until(ctx, "all robots run release "+version, func() bool {
		settled := 0
		for _, name := range t.order {
			a := t.robots[name].app()
			switch {
			case failed[name]:
			case a.LastExit != "":
				failed[name], ended = true, cmp.Or(ended, "the program exited on "+name+": "+a.LastExit)
			case a.PhaseValue() == member.Reverted && a.Release != nil && a.Release.Version == version:
				failed[name], ended = true, cmp.Or(ended, name+" rolled back release "+version+": "+a.Why())
			case a.Committed == nil || a.Committed.Version != version:
				continue
			}
			settled++
		}
		t.printPhases(version)
		if ended == "" {
			return t.count(version) == t.o.Robots
		}
		return !first || settled == t.o.Robots
	})
	if err != nil || ended == "" {
		return err
	}
	next := "check the last lines of the program's output, shown above"
	if t.o.Robots > 1 && len(failed) == t.o.Robots-1 {
		t.oneSurvivor = first
		next += "; if the program needs a fixed port, a device or a lockfile, add --robots 1"
	}
	return problem.New(api.Failed, next, "%s", ended)
}

// printPhases prints each robot's phase for a version if any has changed.
func (t *trial) printPhases(version string) {
	var words []string
	for _, name := range t.order {
		a := t.robots[name].app()
		if a.Release != nil && a.Release.Version == version {
			words = append(words, name+" "+terms.Phase(a.Phase))
		}
	}
	if len(words) > 0 {
		t.printf("Release %s: %s", version, strings.Join(words, ", "))
	}
}

// printLogTails prints the tail of each program's log, because the logs are deleted with the swarm.
func (t *trial) printLogTails(w io.Writer) {
	for _, name := range t.order {
		data, err := os.ReadFile(filepath.Join(t.dir, name, "state", "slots", "app", "log"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			fmt.Fprintf(w, "--- %s: %v\n", name, err)
		} else if len(data) > 0 {
			printTail(w, name, data, 10)
		}
	}
}
