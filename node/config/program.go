package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Limits bound the program with all that it starts. Of these and the release's the lower one counts; zero says
// nothing.
type Limits struct {
	Memory Bytes `yaml:"memory"` // above it the program is killed, and nothing else
	CPU    Cores `yaml:"cpu"`    // processor time: 1.5 cores, or 150%
	Tasks  int64 `yaml:"tasks"`  // processes and threads
	Log    Bytes `yaml:"log"`    // what is kept of its output, and as much of the past; 8 MiB if nobody says it
}

// Cores is processor time, in hundredths of a core.
type Cores int64

// maxCores tells a number of cores from a share that has lost its sign.
const maxCores = 48

// UnmarshalText reads "1.5" or "150%".
func (c *Cores) UnmarshalText(text []byte) error {
	n, err := human.Percentage(string(text))
	if !strings.ContainsAny(string(text), "%％") {
		// No machine has thousands of cores, so a comma is a decimal separator.
		if n, err = human.Number(strings.Replace(string(text), ",", ".", 1)); n > maxCores {
			return fmt.Errorf("%s would be as many cores: write a share, such as %[1]s%%", text)
		}
		n *= 100
	}
	if err != nil || !(n == 0 || 1 <= n && n <= math.MaxInt32) {
		return fmt.Errorf("%q: want a number of cores such as 1.5, or a share of one such as 150%%", text)
	}
	*c = Cores(math.Round(n))
	return nil
}

// String formats c as UnmarshalText reads it.
func (c Cores) String() string { return strconv.FormatInt(int64(c), 10) + "%" }

// Variables are an environment. Each value is the text that was written: 1.10 stays 1.10.
type Variables map[string]string

// Settings are what c says of its program, in the form in which releases say it.
func (c *Component) Settings() manifest.Settings {
	s := manifest.Settings{
		Env: c.Env, User: c.User, Groups: c.Groups, Devices: c.Devices,
		Limits: manifest.Limits{MemoryBytes: int64(c.Limits.Memory), CPUPercent: int64(c.Limits.CPU), Tasks: c.Limits.Tasks, LogBytes: int64(c.Limits.Log)},
	}
	for _, p := range c.Probes {
		s.Probes = append(s.Probes, manifest.Probe(p))
	}
	return s
}

// ownKeys are the words of systemd and of engines that have a key here. Passed on as they are, they could widen
// what a release allows.
var ownKeys = map[string]string{
	"MemoryMax": "limits.memory", "MemoryLimit": "limits.memory", "--memory": "limits.memory", "-m": "limits.memory",
	"CPUQuota": "limits.cpu", "--cpus": "limits.cpu", "--cpu-quota": "limits.cpu", "TasksMax": "limits.tasks", "--pids-limit": "limits.tasks",
	"User": "user", "--user": "user", "-u": "user", "Group": "groups", "SupplementaryGroups": "groups", "--group-add": "groups",
	"DeviceAllow": "devices", "DevicePolicy": "devices",
}

// nodeKeys are those by which the node knows how the program fares.
var nodeKeys = []string{"Type", "Restart", "RemainAfterExit", "KillMode", "ExecStart", "--restart", "--rm", "--name"}

// programFaults are those of the keys that say how the program runs.
func (c *Component) programFaults() (all faults) {
	s := c.Settings()
	s.Check(all.bad)
	if (c.Driver != "dirslot" || c.Unit != "") && (s.Confines() || c.Limits.Log != 0) {
		all.bad("", "limits, user, groups and devices are for a program that the node itself runs: a unit has its own (systemctl edit)")
	}
	passed := func(at, word string) {
		if key := ownKeys[word]; key != "" {
			all.bad(at, "%s: write it as %s of the component, so that it counts together with the release's", word, key)
		} else if slices.Contains(nodeKeys, word) {
			all.bad(at, "%s: leave it out; the node starts, watches and restarts the program", word)
		}
	}
	for _, word := range slices.Sorted(maps.Keys(c.Service)) {
		passed("service/"+word, word)
	}
	for _, option := range c.Container.Options {
		if word, _, _ := strings.Cut(option, "="); strings.HasPrefix(word, "-") {
			passed("container/options", word)
		}
	}
	for _, word := range c.Can {
		if c.Driver != "exec" || !slices.Contains([]string{"atomic", "ab", "revert", "reboot"}, word) {
			all.bad("can", "can %q: a script of driver exec may declare atomic, ab, revert and reboot", word)
		}
	}
	return all
}
