//go:build linux

package machines

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

var seed = flag.Uint64("day.seed", 0, "seed of TestLongDay, as a failed run printed it; 0 takes a new one")

// quick holds the flags for a rollout that passes every stage in about a minute.
const quick = "--quick --min-healthy 30s --soak 35s --waves 100% --batch 40% --wave-soak 5s --final-soak 5s"

// A longDay is a swarm that suffers faults during a series of rollouts.
type longDay struct {
	*swarm
	rand    *rand.Rand
	release int            // minor version of the last shipped release
	moved   int            // number of address changes so far
	onTrial int            // number of faults during a trial
	cuts    map[string]int // by robot and release on trial

	died  []string // applications that exited with the daemon
	fails []string // rollouts that failed
}

// TestLongDay cuts the power, restarts daemons and changes addresses during rollouts, in an order
// determined by the seed. No application may exit with its daemon, no robot may be lost, and no
// release may be blamed for these faults.
func TestLongDay(t *testing.T) {
	const cuts, restarts, moves = 20, 20, 10
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	order := *seed
	if order == 0 {
		order = rand.Uint64()
	}
	t.Parallel()
	t.Logf("seed %d: go test -run TestLongDay ./cmd/internal/machines -day.seed %[1]d", order)
	d := &longDay{swarm: newSwarm(l, 5), cuts: map[string]int{}, rand: rand.New(rand.NewPCG(order, 0))}
	equip(d.robots[:3]...)
	d.Boot(d.all()...)
	d.found()
	adopt(d.robots[:3]...) // the other robots run their programs as children of the daemon
	d.goOn()
	d.arrives(d.version())

	var day []func(*Machine)
	for range cuts {
		day = append(day, d.cut)
	}
	for range restarts {
		day = append(day, d.restart)
	}
	for range moves {
		day = append(day, d.move)
	}
	d.rand.Shuffle(len(day), func(i, j int) { day[i], day[j] = day[j], day[i] })
	start := time.Now()
	for i, happen := range day {
		r := d.robots[d.rand.IntN(len(d.robots))]
		if i%3 == 0 {
			r = d.trying()
		}
		happen(r)
		d.goOn()
	}
	d.evening()
	t.Logf("%.1f min: %d power cuts, %d restarts, %d changes of address, %d of them on a robot on trial; %d releases",
		time.Since(start).Minutes(), cuts, restarts, moves, d.onTrial, d.release)
	require.Empty(t, d.died, "applications that died with the daemon")
	require.Empty(t, d.fails, "rollouts that did not end well")
}

// TestRestart checks that a program started by the daemon survives a restart of the daemon.
func TestRestart(t *testing.T) {
	d := &longDay{swarm: newSwarm(New(t), 1)}
	t.Parallel()
	d.Boot(d.all()...)
	d.found()
	d.ship("1.0", "--quick")
	d.laptop.Type("starling bootstrap --voters 1")
	d.restart(d.robots[0])
	require.Empty(t, d.died, "applications that died with the daemon")
}

func (d *longDay) version() string { return fmt.Sprintf("1.%d", d.release) }

// goOn ships another release if the last rollout has ended.
func (d *longDay) goOn() {
	d.t.Helper()
	s, err := status(d.laptop)
	require.NoError(d.t, err)
	if r := s.Rollout; r != nil && !r.Final {
		require.NotEqual(d.t, "held", r.Status, r.Text)
		return
	} else if r != nil && r.Status != "done" {
		d.fails = append(d.fails, r.Text)
	}
	d.release++
	d.ship(d.version(), quick+" --detach")
}

// trying waits until a robot has a release on trial, and returns that robot.
func (d *longDay) trying() (trying *Machine) {
	d.t.Helper()
	d.Until(10*time.Minute, "a robot has a release on trial", func() error {
		d.goOn()
		for _, r := range d.robots {
			s, err := status(r)
			if err == nil && len(s.Here) == 1 && s.Here[0].Phase == "trial" {
				trying = r
				return nil
			}
		}
		return errors.New("none has")
	})
	d.onTrial++
	return trying
}

// programs returns the versions of the robot's running programs, by process ID.
func programs(r *Machine) (map[string]string, error) {
	out, err := r.Try("pgrep --list-full --full '^sleep infinity' || true")
	all := map[string]string{}
	for line := range strings.Lines(out) {
		f := strings.Fields(line)
		all[f[0]] = f[len(f)-1]
	}
	return all, err
}

// running waits until exactly one program runs on the robot.
func (d *longDay) running(r *Machine) (pid, version string) {
	d.t.Helper()
	d.Until(2*time.Minute, r.Name+" runs its program", func() error {
		all, err := programs(r)
		if err != nil || len(all) != 1 {
			return fmt.Errorf("programs by process id: %v, %w", all, err)
		}
		for pid, version = range all {
		}
		return nil
	})
	return pid, version
}

// restart restarts the daemon. The program must keep running unless a release replaces it.
func (d *longDay) restart(r *Machine) {
	d.t.Helper()
	pid, version := d.running(r)
	r.Run("sudo systemctl restart starlingd")
	now, nowRuns := d.running(r)
	if now != pid && nowRuns == version {
		d.died = append(d.died, fmt.Sprintf("%s: %s was process %s and is %s", r.Name, version, pid, now))
	}
	d.t.Logf("%s: restart", r.Name)
}

// flight is the minimum uptime in seconds before a robot's power is cut. If a trial never lasts
// five seconds, the robot cannot tell whether the release crashes the machine.
const flight = 10

// flights limits the power cuts of a robot during one trial. Each cut uses up trial time, and a
// trial that never completes counts as failed.
const flights = 2

// spare waits for the end of a trial that has reached the limit of power cuts.
func (d *longDay) spare(r *Machine) {
	d.t.Helper()
	d.Until(5*time.Minute, r.Name+" has ended its trial", func() error {
		s, err := status(r)
		if err != nil || len(s.Here) != 1 || s.Here[0].Phase != "trial" {
			return err
		}
		trial := r.Name + " tries " + s.Here[0].Running.Version
		if d.cuts[trial] == flights {
			return errors.New(trial)
		}
		d.cuts[trial]++
		return nil
	})
}

// cut power-cycles a robot.
func (d *longDay) cut(r *Machine) {
	d.t.Helper()
	d.spare(r)
	d.Until(2*time.Minute, r.Name+" has been on for a while", func() error {
		out, err := r.Try("ps -o etimes= -C sleep,starlingd")
		for age := range strings.FieldsSeq(out) {
			if n, _ := strconv.Atoi(age); n < flight {
				err = errors.Join(err, fmt.Errorf("a program of it started %s s ago", age))
			}
		}
		return err
	})
	r.Cut()
	d.Boot(r)
	d.running(r)
	d.t.Logf("%s: power cut", r.Name)
}

// move changes the robot's address and waits until the laptop reaches it there.
func (d *longDay) move(r *Machine) {
	d.t.Helper()
	d.moved++
	address := fmt.Sprintf("10.77.0.%d", 100+d.moved)
	r.Address(address + "/24")
	took := d.Until(2*time.Minute, "the laptop hears "+r.Name+" at "+address, func() error { return hears(d.laptop, r, address) })
	d.t.Logf("%s: is at %s, which others know after %s", r.Name, address, took.Round(time.Second))
}

// evening waits until all robots run the last release and all members reach each other.
func (d *longDay) evening() {
	d.t.Helper()
	d.Until(10*time.Minute, "the last release is through", func() error {
		s, err := status(d.laptop)
		if err == nil && !s.Rollout.Final {
			err = errors.New(s.Rollout.Text)
		}
		return err
	})
	d.arrives(d.version())
	d.wholeAgain("in the evening")
	s, err := status(d.laptop)
	require.NoError(d.t, err)
	require.Empty(d.t, s.Quarantine, "releases that were blamed")
	if s.Rollout.Status != "done" {
		d.fails = append(d.fails, s.Rollout.Text)
	}
}

// hears returns nil if m reaches other at the given address.
func hears(m, other *Machine, address string) error {
	s, err := ask[node.Nodes](m, "node ls")
	if err != nil {
		return err
	}
	for _, n := range s.Nodes {
		if string(n.ID) == other.Name {
			if n.State == "alive" && n.Host == address {
				return nil
			}
			return fmt.Errorf("%s is %s at %s", n.ID, n.State, n.Host)
		}
	}
	return fmt.Errorf("%s does not know %s", m.Name, other.Name)
}
