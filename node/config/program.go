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

// Limits apply to the program together with its child processes. If the release also sets a limit,
// the lower one applies. Zero means unset.
type Limits struct {
	Memory Bytes `yaml:"memory"` // the memory limit, such as 512MiB; if it is exceeded, only the program is killed
	CPU    Cores `yaml:"cpu"`    // the CPU limit, in cores (1.5) or as a percentage of one core (150%)
	Tasks  int64 `yaml:"tasks"`  // the maximum number of processes and threads
	Log    Bytes `yaml:"log"`    // the size at which the program's log is rotated (one old file is kept); the default is 8 MiB
}

// Cores is an amount of CPU capacity, in hundredths of a core.
type Cores int64

// maxCores is the largest plain number that is accepted as a number of cores. A larger number is
// probably a percentage whose percent sign was forgotten.
const maxCores = 48

// UnmarshalText reads "1.5" or "150%".
func (c *Cores) UnmarshalText(text []byte) error {
	n, err := human.Percentage(string(text))
	if !strings.ContainsAny(string(text), "%％") {
		// No machine has thousands of cores, so a comma is a decimal separator.
		if n, err = human.Number(strings.Replace(string(text), ",", ".", 1)); n > maxCores {
			return fmt.Errorf("%s would mean %[1]s cores: for a percentage of one core, use %[1]s%%", text)
		}
		n *= 100
	}
	if err != nil || !(n == 0 || 1 <= n && n <= math.MaxInt32) {
		return fmt.Errorf("%q: expected a number of cores such as 1.5, or a percentage of one core such as 150%%", text)
	}
	*c = Cores(math.Round(n))
	return nil
}

// String formats c as UnmarshalText reads it.
func (c Cores) String() string { return strconv.FormatInt(int64(c), 10) + "%" }

// Variables are environment variables. Each value is the text as written, so 1.10 stays 1.10.
type Variables map[string]string

// Settings returns the program settings of c, in the form used in releases.
func (c *Component) Settings() manifest.Settings {
	s := manifest.Settings{
		Env: c.Env, User: c.User, Groups: c.Groups, Devices: c.Devices,
		Limits: manifest.Limits{MemoryBytes: int64(c.Limits.Memory), CPUPercent: int64(c.Limits.CPU), Tasks: c.Limits.Tasks, LogBytes: int64(c.Limits.Log)},
	}
	if name := strings.ToUpper(human.Word(c.StopSignal)); name != "" {
		s.StopSignal = "SIG" + strings.TrimPrefix(name, "SIG")
	}
	if !c.defaultGrace {
		s.Grace = c.Grace
	}
	if c.RestoreData || c.keepsData {
		s.RestoreData = new(c.RestoreData)
	}
	for _, p := range c.Probes {
		s.Probes = append(s.Probes, manifest.Probe(p))
	}
	return s
}

// ownKeys maps systemd properties and container engine options to the configuration keys that must
// be used instead. Passing these properties and options on directly could give a program more
// resources or privileges than its release allows.
var ownKeys = map[string]string{
	"MemoryMax": "limits.memory", "MemoryLimit": "limits.memory", "--memory": "limits.memory", "-m": "limits.memory",
	"CPUQuota": "limits.cpu", "--cpus": "limits.cpu", "--cpu-quota": "limits.cpu", "TasksMax": "limits.tasks", "--pids-limit": "limits.tasks",
	"User": "user", "--user": "user", "-u": "user", "Group": "groups", "SupplementaryGroups": "groups", "--group-add": "groups",
	"DeviceAllow": "devices", "DevicePolicy": "devices",
}

// nodeKeys lists the properties and options that the node sets in order to supervise the program.
var nodeKeys = []string{"Type", "Restart", "RemainAfterExit", "KillMode", "ExecStart", "--restart", "--rm", "--name"}

// programFaults validates the keys that control how the program runs.
func (c *Component) programFaults() (all faults) {
	s := c.Settings()
	s.Check(all.bad)
	if (c.Driver != "dirslot" || c.Unit != "") && (s.Confines() || c.Limits.Log != 0) {
		all.bad("", "\"limits\", \"user\", \"groups\" and \"devices\" require driver \"dirslot\" without \"unit\"; to set them for your own unit, use systemctl edit")
	}
	passed := func(at, word string) {
		if key := ownKeys[word]; key != "" {
			all.bad(at, "%s: use the component's key %q instead, which is combined with the release's setting", word, key)
		} else if slices.Contains(nodeKeys, word) {
			all.bad(at, "%s: remove this setting, because the node itself starts, monitors and restarts the program", word)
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
			all.bad("can", "\"can\" lists %q: this key requires driver \"exec\", and accepts only atomic, ab, revert and reboot", word)
		}
	}
	return all
}
