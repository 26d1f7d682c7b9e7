package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Transfer limits how image transfers use this machine's network links. The swarm's consensus and
// status traffic is limited only by max_rate.control. The plan of an active rollout can tighten
// these limits but never loosen them.
type Transfer struct {
	// MaxRate limits the bandwidth.
	MaxRate MaxRate `yaml:"max_rate"`
	// Interfaces lists the network interfaces that may carry image data, such as [wlan0]. The
	// default is all interfaces.
	Interfaces []string `yaml:"interfaces"`
	// OnlyWhen lists conditions that must all be true for the robot to download images. The
	// conditions are "charging", "still" (not moving) and "idle". The application reports the first
	// two with the command "starling condition set". The condition "idle" is true while every update
	// lock is unlocked. While a condition is false, the robot continues to upload to other members, at
	// a tenth of max_rate.up.
	OnlyWhen []string `yaml:"only_when"`
	// CongestionControl selects the TCP congestion control for connections to other members.
	// "auto" (default) uses BBR if the kernel allows it, and otherwise the host's default. "system"
	// always uses the host's default. A name such as "cubic" or "bbr" selects that Linux algorithm.
	// "starling status -v" shows the algorithm in use.
	CongestionControl string `yaml:"congestion_control"`
}

// MaxRate holds rates such as 200KiB/s or 2Mbit/s. A size means that many bytes per second, and
// zero means no limit.
type MaxRate struct {
	Up   Bytes `yaml:"up" unit:"rate"`   // total upload rate for images
	Down Bytes `yaml:"down" unit:"rate"` // total download rate for images
	Peer Bytes `yaml:"peer" unit:"rate"` // upload rate for images to any single member
	// Control limits all traffic other than images and documents: gossip, Raft, the swarm state and
	// health reports. The limit delays health reports and other requests. It never delays gossip,
	// Raft or freezes, although they count towards it.
	Control Bytes `yaml:"control" unit:"rate"`
}

// transferFaults validates the Transfer settings, and checks that they are consistent with the
// components' settings.
func (c *Config) transferFaults() (all faults) {
	gated := slices.ContainsFunc(slices.Collect(maps.Values(c.Components)), func(comp Component) bool { return comp.Gate.Mode == "hold" || comp.Gate.Mode == "permit" })
	for _, w := range c.Transfer.OnlyWhen {
		switch w {
		case "charging", "still":
		case "idle":
			if !gated {
				all.bad("transfer", "transfer: only_when \"idle\": no component has an update lock, so the robot would always be idle: set gate.mode for a component")
			}
		default:
			all.bad("transfer", "transfer: only_when %q: expected charging, still or idle", w)
		}
	}
	if slices.Contains(c.Transfer.Interfaces, "") {
		all.bad("transfer", "transfer: interfaces: a name is empty")
	}
	return all
}

// congestionControls lists the valid values of CongestionControl: "auto" and "system", which
// Starling defines, and the algorithms of mainline Linux.
var congestionControls = []string{
	"auto", "system",
	"bbr", "bic", "cdg", "cubic", "dctcp", "highspeed", "htcp", "hybla", "illinois", "lp", "nv",
	"reno", "scalable", "vegas", "veno", "westwood", "yeah",
}

// bbrVersion matches the names under which patched kernels offer other versions of BBR.
var bbrVersion = regexp.MustCompile(`^bbr[1-9]$`)

// checkCongestionControl checks that name is a known congestion control setting. It does not check
// that the kernel supports the algorithm, because that can change at run time.
func checkCongestionControl(name string) error {
	if name == "" || slices.Contains(congestionControls, name) || bbrVersion.MatchString(name) {
		return nil
	}
	hint := ""
	if near := human.Nearest(strings.TrimPrefix(name, "tcp_"), congestionControls); near != "" {
		hint = "; did you mean " + near + "?"
	}
	return fmt.Errorf("%q: expected auto, system, or a Linux algorithm such as bbr or cubic%s", name, hint)
}
