//go:build linux

package machines

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

// releasedEnv names a directory with the programs of the last release before rollout.IntermittentLevel.
const releasedEnv = "STARLING_RELEASED"

// droneProgram records each start, and exits if its version is "bad".
const droneProgram = `#!/bin/sh
echo %[1]s >>"$STARLING_DATA/started"
[ %[1]s != bad ] || exit 3
echo "speed=$MAX_SPEED" >"$STARLING_DATA/seen"
exec sleep infinity
`

// A shelf is a swarm of six drones, of which at most two are on. The laptop is the voter.
type shelf struct {
	*swarm
	pairs [][]*Machine // the first pair is on
}

// TestShelf takes drones that are never on together through a rollout, a change of settings, a bad
// release and a rollback. Each drone loses power without a shutdown.
func TestShelf(t *testing.T) {
	t.Run("current", func(t *testing.T) { newShelf(t).run(order.Level) })
	t.Run("released", func(t *testing.T) {
		s := newShelf(t)
		if os.Getenv(releasedEnv) == "" {
			t.Skip("set " + releasedEnv + ", as .ci/long does")
		}
		for _, name := range []string{"starling", "starlingd"} {
			program, err := os.ReadFile(filepath.Join(os.Getenv(releasedEnv), name))
			require.NoError(t, err)
			write(s.robots[0], "/usr/local/bin/"+name, string(program))
		}
		s.run(rollout.IntermittentLevel - 1)
	})
}

func newShelf(t *testing.T) *shelf {
	s := &shelf{swarm: newSwarm(New(t), 6)}
	t.Parallel()
	s.pairs = slices.Collect(slices.Chunk(s.robots, 2))
	return s
}

func (s *shelf) run(level uint) {
	s.join()
	for _, version := range []string{"1.0", "1.1"} {
		s.shipDrone(version)
		s.round("the rollout of "+version, func(r *Machine) { s.hasApp(r, version) })
		s.over(version, "done")
	}

	s.laptop.Run("starling config set MAX_SPEED=1.2")
	s.start("config apply")
	s.round("the change of settings", func(r *Machine) {
		shows(r, "sudo cat "+dataOf("app")+"seen", "speed=1.2")
		s.isReported(r, "fleet-config", "1")
	})
	s.over("1", "done")

	s.laptop.Run(unlocked + "starling rollback --to app/1.0 --yes --detach")
	s.round("the rollback", func(r *Machine) { s.hasApp(r, "1.0") })

	s.shipDrone("bad")
	s.over("bad", order.Reverted.String())
	var reached []string
	s.round("the bad release", func(r *Machine) {
		s.hasApp(r, "1.0")
		if r.Run("sudo grep -c bad "+dataOf("app")+"started || true") != "0\n" {
			reached = append(reached, r.Name)
		}
	})
	require.Len(s.t, reached, 1, "only the canary runs a bad release")

	st, err := status(s.laptop)
	require.NoError(s.t, err)
	require.Equal(s.t, level, st.Order.Level)
	for _, w := range st.Warnings {
		require.Contains(s.t, []string{"rollout_rolled_back", "level_waits"}, w.Code, w.Text)
	}
}

// join creates the swarm, and lets the drones join in pairs.
func (s *shelf) join() {
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 3s, user: user}")
	}
	s.Boot(append([]*Machine{s.laptop}, s.pairs[0]...)...)
	s.initWithAgent()
	s.answers()
	s.laptop.Type(s.readme(makeInvite))
	s.laptop.CopyTo("invite.json", s.robots...)
	s.round("joining", func(r *Machine) {
		r.Type(s.readme(joinSwarm), "Which Unix group", "")
		if r == s.robots[1] { // the drones that are online determine the feature level
			s.t.Logf("starling voters set laptop:\n%s", indent(s.laptop.Run(unlocked+"starling voters set laptop --yes")))
		}
	})
}

// round powers each pair in turn, starting with the pair that is on, and calls visit for each drone.
// The last pair stays on.
func (s *shelf) round(what string, visit func(*Machine)) {
	began := time.Now()
	for i := range s.pairs {
		if i > 0 {
			for _, r := range s.pairs[0] {
				r.Cut()
			}
			s.pairs = append(s.pairs[1:], s.pairs[0])
			s.Boot(s.pairs[0]...)
		}
		for _, r := range s.pairs[0] {
			visit(r)
		}
	}
	s.t.Logf("%s took %s:\n%s", what, time.Since(began).Round(time.Second), indent(s.laptop.Run("starling status || true")))
}

func (s *shelf) shipDrone(version string) {
	write(s.laptop, "/opt/build/run", fmt.Sprintf(droneProgram, version))
	s.start("ship /opt/build --version " + version)
}

// start runs a command that starts a rollout. It first waits until the laptop has noticed the last power
// cuts, because an offline canary is not replaced below rollout.IntermittentLevel.
func (s *shelf) start(command string) {
	s.Until(3*time.Minute, "the laptop sees two drones", func() error {
		st, err := status(s.laptop)
		if err == nil && (st.Members.Alive != 3 || st.Members.Suspect > 0) {
			err = errors.New(st.Summary)
		}
		return err
	})
	s.laptop.Run(unlocked + "starling " + command + " --yes --quick --waves 100% --soak 1s --wave-soak 0s --final-soak 0s --min-healthy 3s --detach")
}

func (s *shelf) hasApp(r *Machine, version string) { s.isReported(r, "app", version) }

// isReported waits until the laptop shows that a drone is online and runs a release after its trial.
func (s *shelf) isReported(r *Machine, component, version string) {
	s.t.Helper()
	s.Until(5*time.Minute, fmt.Sprintf("%s has %s %s", r.Name, component, version), func() error {
		all, err := ask[node.Nodes](s.laptop, "node ls")
		if err != nil {
			return err
		}
		w := all.Nodes[slices.IndexFunc(all.Nodes, func(w node.NodeView) bool { return string(w.ID) == r.Name })]
		if !slices.ContainsFunc(w.Reports, func(h node.ReportView) bool {
			return h.Component == component && !h.Stale && h.Running.String() == version && (h.Phase == "committed" || h.Phase == "reverted")
		}) {
			return errors.New(s.laptop.Run("starling rollout explain " + r.Name + "; starling rollout explain"))
		}
		return nil
	})
}
