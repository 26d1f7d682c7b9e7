package main_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
)

// TestRobotRunsWhatWasShipped takes random steps in a development swarm. After each step, it compares the
// robot's files and the output of its Python program with the source. STARLING_SEEDS lists other seeds.
func TestRobotRunsWhatWasShipped(t *testing.T) {
	slowtest.Skip(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	t.Setenv("PYTHONPYCACHEPREFIX", "")
	t.Setenv("PYTHONDONTWRITEBYTECODE", "")
	rounds := 1
	if os.Getenv("STARLING_LONG") != "" {
		rounds = 4
	}
	for text := range strings.FieldsSeq(cmp.Or(os.Getenv("STARLING_SEEDS"), "1")) {
		t.Run(text, func(t *testing.T) {
			seed, err := strconv.ParseUint(text, 10, 64)
			require.NoError(t, err)
			d := newDay(t, rand.New(rand.NewPCG(seed, 0)))
			steps := d.steps()
			order := slices.Repeat(slices.Sorted(maps.Keys(steps)), rounds)
			d.r.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
			for _, name := range order {
				t.Log("step:", name)
				steps[name]()
				d.check()
			}
		})
	}
}

// A day is a developer's laptop with one robot.
type day struct {
	*terminal
	r     *rand.Rand
	tree  *workingTree
	robot *machine
	want  snapshot
}

const shipTree = "starling ship app --min-healthy 1s"

func newDay(t *testing.T, r *rand.Rand) *day {
	b, s := buildToday(t), &mixed{t: t, dir: shortDir(t), config: releasedConfig}
	s.cli(b, "init", "lab", "--development", "--profile", "local")
	s.operator = s.machine("operator", "home", "node", "starling", "agent")
	s.operator.start(b)
	s.operator.until("leads", func(s *node.Status) bool { return s.Order != nil })
	s.join(b, "r1", s.invite(b))
	d := &day{terminal: &terminal{s, b}, r: r, tree: newWorkingTree(t, r, s.path("app")), robot: s.robots[0]}
	d.awaitRobot()
	d.ship()
	d.check()
	return d
}

func (d *day) steps() map[string]func() {
	return map[string]func(){
		"ship": d.ship,
		"roll back": func() {
			previous := d.want
			d.ship()
			d.check()
			d.types(0, "starling rollback --yes")
			d.want = previous
		},
		"ship a program that fails": func() {
			d.edit()
			d.tree.write("crash", "")
			d.tree.snapshot()
			d.types(3, "starling ship app --min-healthy 10s")
			require.NoError(d.t, os.Remove(d.tree.path("crash")))
		},
		"kill the robot's node during an update":  func() { d.killDuringUpdate(d.robot) },
		"kill the laptop's node during an update": func() { d.killDuringUpdate(d.operator) },
		"modify the idle slot": func() {
			d.ship()
			d.modify(d.idleSlot())
			d.ship()
		},
		"modify the target of a rollback": func() {
			previous := d.want
			d.ship()
			d.check()
			d.modify(d.idleSlot())
			d.types(0, "starling rollback --yes")
			d.want = previous
		},
		"modify the running slot, and ship the same files": func() {
			d.ship()
			d.check()
			d.modify(d.slot("current"))
			d.types(8, "starling store verify --addr unix:r1/state/api.sock")
			d.operator.until("reports the damage", func(s *node.Status) bool { return strings.Contains(fmt.Sprint(s.Warnings), "modified files") })
			d.types(0, shipTree)
		},
	}
}

func (d *day) edit() {
	for range 1 + d.r.IntN(4) {
		d.t.Log("edit:", d.tree.edit())
	}
}

func (d *day) ship() {
	d.edit()
	d.want = d.tree.snapshot()
	d.types(0, shipTree)
}

func (d *day) killDuringUpdate(m *machine) {
	d.edit()
	d.want = d.tree.snapshot()
	d.types(0, shipTree+" --detach")
	time.Sleep(time.Duration(d.r.IntN(1500)) * time.Millisecond) // any moment is valid
	require.NoError(d.t, m.cmd.Process.Kill())
	<-m.done
	m.start(d.todays)
	d.awaitRobot()
	d.types(0, "starling rollout watch")
}

func (d *day) awaitRobot() {
	d.operator.until("sees the robot", func(s *node.Status) bool { return s.Members.Alive == 2 })
}

func (d *day) slot(name string) string { return filepath.Join(filepath.Dir(d.robot.data), name) }

func (d *day) idleSlot() string {
	current, err := os.Readlink(d.slot("current"))
	require.NoError(d.t, err)
	return d.slot(map[string]string{"a": "b", "b": "a"}[filepath.Base(current)])
}

// modify changes a file in a slot, and hides the change as far as a program can.
func (d *day) modify(slot string) {
	names := []string{"model", "day.txt", "main.py"}
	flipByte(d.t, d.r, filepath.Join(slot, names[d.r.IntN(len(names))]))
}

// check waits until the program of the expected release has run, and then compares.
func (d *day) check() {
	d.t.Helper()
	var output []byte
	d.robot.until("runs the release with the serial number "+d.want.serial, func(s *node.Status) bool {
		output, _ = os.ReadFile(filepath.Join(d.robot.data, "out")) // it is missing before the first start
		committed := len(s.Here) > 0 && s.Here[0].Committed != nil && runs("app", s.Here[0].Committed.Version)(s)
		return committed && strings.HasPrefix(string(output), d.want.serial+"\n")
	})
	require.Equal(d.t, d.want.files, describeTree(d.t, d.slot("current")+"/"))
	require.Equal(d.t, d.want.output, string(output))
}
