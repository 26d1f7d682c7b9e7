//go:build linux

package machines

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	powerCuts = flag.Int("cuts", 30, "number of power cuts in TestPowerCuts")
	cutSeed   = flag.Uint64("cut-seed", 1, "seed of the moments at which TestPowerCuts cuts the power")
)

const appDataBytes = 2 << 20

// witnessProgram prints at each start what it runs with: its version, the digest of its data, and its
// setting, both from the environment and from the settings file.
const witnessProgram = `#!/bin/sh
set -- $(sha256sum <"$STARLING_SLOT/data")
echo "program VERSION data=$1 speed=$SPEED file=$(jq -r .variables.SPEED "$STARLING_SETTINGS")" >/dev/console
exec sleep infinity
`

var (
	programLine = regexp.MustCompile(`(program \S+ data=.*)`)
	// stepLine matches the steps of an update. A power cut falls between two of them.
	stepLine = regexp.MustCompile(`(phase=(?:fetching|staging|armed|trial|committed)|program \S+ data|Restarting system|booted system)`)
	// damageLine matches what a node logs if a file of its state is unreadable. The key "damaged="
	// only counts the unsynced chunks of a download, which the node fetches again.
	damageLine = regexp.MustCompile(`(?i)(starlingd.*(?:damaged(?:[^=]|$)|corrupt|was lost|is lost|cannot read|panic).*|EXT4-fs error.*)`)
)

// A cutSwarm updates one robot again and again.
type cutSwarm struct {
	guestSwarm
	random *rand.Rand

	serial   int // the version of the latest release
	app      string
	appData  []byte
	speed    int // the value of the setting, and the version of the fleet configuration
	system   string
	identity string // the robot's key
}

// TestPowerCuts cuts the power once in each of many updates. The seed selects a step of the update, and
// a delay after that step. An update without a cut shows how long each step takes.
func TestPowerCuts(t *testing.T) {
	each := *powerCuts * 4 / 15 // system updates take several times as long, so they get fewer cuts
	t.Run("programs", func(t *testing.T) {
		s := newCutSwarm(t, 0)
		s.cutLosesUnsyncedWrites()
		s.cutUpdates("application in place", s.updateApp, each)
		s.cutUpdates("application with settings", s.updateBoth, each)
		s.cutUpdates("settings", s.updateSettings, each)
	})
	t.Run("system", func(t *testing.T) {
		s := newCutSwarm(t, 1)
		s.cutUpdates("system", s.updateSystem, *powerCuts-3*each)
	})
}

// newCutSwarm returns a swarm whose robot runs a program with settings. Each stream has other moments.
func newCutSwarm(t *testing.T, stream uint64) *cutSwarm {
	s := &cutSwarm{guestSwarm: newGuestSwarm(t), random: rand.New(rand.NewPCG(*cutSeed, stream)), system: "factory"}
	s.identity = fmt.Sprint(s.robotStatus().Self.Key)
	s.ends(s.updateBoth(), "done")
	return s
}

// cutUpdates runs one update without a power cut, and then the given number with one cut each.
func (s *cutSwarm) cutUpdates(kind string, start func() (version string), cuts int) {
	if cuts == 0 {
		return
	}
	from := s.robot.console.end()
	s.ends(start(), "done")
	steps := s.stepDurations(from)
	for i := range cuts {
		began, step := time.Now(), s.random.IntN(len(steps))
		s.updateWithCut(start, step, time.Duration(s.random.Float64()*float64(steps[step])))
		s.t.Logf("%s update %d of %d has finished (%s)", kind, i+1, cuts, time.Since(began).Round(time.Second))
	}
}

// cutLosesUnsyncedWrites is the control. It overwrites three files: with fsync, only in the page cache,
// and only in the disk's cache.
func (s *cutSwarm) cutLosesUnsyncedWrites() {
	const write = "echo %s | dd status=none bs=4096 conv=sync,notrunc%s of=/data/%s"
	const read = "cd /data && grep -aho -e old -e new synced page-cache disk-cache"
	g := s.robot
	g.run("systemctl stop starlingd") // its fsync would flush the disk
	for _, name := range []string{"synced", "page-cache", "disk-cache"} {
		g.run(fmt.Sprintf(write, "old", ",fsync", name))
	}
	g.run(fmt.Sprintf("sync && "+write+" && "+write, "new", ",fsync", "synced", "new", "", "page-cache"))
	require.Equal(s.t, "new\nnew\nnew", g.run(fmt.Sprintf(write+" && "+read, "new", " oflag=direct", "disk-cache")))
	g.cut()
	from := g.console.end()
	g.powerOn()
	require.Equal(s.t, "new\nold\nold", g.run(read))
	g.await(from, regexp.MustCompile(`Started starlingd`))
	g.await(from, programLine)
	s.t.Log("control: a power cut keeps a synced write, and loses those in the page cache and in the disk's cache")
}

// stepDurations returns how long each step on the console took, from an index on.
func (s *cutSwarm) stepDurations(from int) (all []time.Duration) {
	steps := slices.DeleteFunc(s.robot.console.since(from), func(l consoleLine) bool { return !stepLine.MatchString(l.text) })
	require.Greater(s.t, len(steps), 3)
	for i := 1; i < len(steps); i++ {
		all = append(all, steps[i].at.Sub(steps[i-1].at))
	}
	return append(all, time.Second) // after the last step
}

// updateWithCut runs one update with a power cut, and checks the robot afterwards. The cut follows the
// given step after delay, or at the next step if that comes first.
func (s *cutSwarm) updateWithCut(start func() string, step int, delay time.Duration) {
	t, g := s.t, s.robot
	oldProgram, oldSystem, from := s.program(), s.system, g.console.end()
	version := start()
	next := from
	for range step + 1 {
		next = g.await(next, stepLine)
	}
	g.console.await(next, stepLine, delay)
	g.cut()
	cutAt, moment := g.console.end(), ""
	for _, l := range g.console.since(from) {
		if name := stepLine.FindString(l.text); name != "" {
			moment = fmt.Sprintf("%s after %q", time.Since(l.at).Round(time.Millisecond), name)
		}
	}
	t.Logf("power cut in the update to %s, %s", version, moment)

	g.powerOn()
	require.Contains(t, []string{oldSystem, s.system}, g.system())
	s.ends(version, "done")
	var started []string
	s.Until(guestTimeout, "the robot runs the update", func() error {
		if started = g.console.matches(cutAt, programLine); len(started) == 0 || started[len(started)-1] != s.program() {
			return fmt.Errorf("the program has started as %q, want %q", started, s.program())
		}
		return nil
	})
	require.Subset(t, []string{oldProgram, s.program()}, g.console.matches(from, programLine), "a start with mixed versions")
	require.Equal(t, s.system, g.system())
	assert.Empty(t, g.console.matches(from, damageLine))
	require.Empty(t, g.run("find /var/lib/starling -name '*damaged'"))
	st := s.robotStatus()
	require.Equal(t, s.identity, fmt.Sprint(st.Self.Key))
	require.False(t, st.Warns("record_damaged", "image_damaged", "image_repaired"), "%+v", st.Warnings)
}

// program returns the line that the latest release prints with the latest settings.
func (s *cutSwarm) program() string {
	return fmt.Sprintf("program %s data=%x speed=%d file=%[3]d", s.app, sha256.Sum256(s.appData), s.speed)
}

func (s *cutSwarm) nextVersion() string {
	s.serial++
	return fmt.Sprintf("%d.0", s.serial)
}

// shipApp ships a release in which the given number of bytes of the data are new.
func (s *cutSwarm) shipApp(changed int, flags string) string {
	if s.app = s.nextVersion(); s.appData == nil {
		s.appData = make([]byte, appDataBytes)
	}
	for _, i := range s.random.Perm(appDataBytes)[:changed] {
		s.appData[i] = byte(s.random.Uint32())
	}
	write(s.laptop, "/opt/build/data", string(s.appData))
	write(s.laptop, "/opt/build/run", strings.Replace(witnessProgram, "VERSION", s.app, 1))
	s.start("ship /opt/build --version " + s.app + flags)
	return s.app
}

func (s *cutSwarm) setSpeed() {
	s.speed++
	s.laptop.Run(fmt.Sprint("starling config set SPEED=", s.speed))
}

// updateApp changes so little that the robot overwrites parts of the file in its idle slot.
func (s *cutSwarm) updateApp() string { return s.shipApp(3, "") }

func (s *cutSwarm) updateBoth() string {
	s.setSpeed()
	return s.shipApp(appDataBytes, " --with-config")
}

func (s *cutSwarm) updateSettings() string {
	s.setSpeed()
	s.start("config apply")
	return fmt.Sprint(s.speed)
}

func (s *cutSwarm) updateSystem() string {
	s.system = s.nextVersion()
	s.shipSystem(s.system, "")
	return s.system
}
