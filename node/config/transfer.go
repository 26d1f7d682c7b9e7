package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Transfer says how images may use this machine's links. Of what the swarm needs to decide
// and to be seen it limits only what Control names. The plan of a rollout may narrow it
// further while that is open, but never widens it.
type Transfer struct {
	// MaxRate limits what goes over the links in a second.
	MaxRate MaxRate `yaml:"max_rate"`
	// Interfaces are those by which image bytes may leave and enter, such as [wlan0];
	// empty is all.
	Interfaces []string `yaml:"interfaces"`
	// OnlyWhen are conditions that must all hold for images to be fetched: charging and
	// still, which the application says ("starling condition set"), and idle, which
	// holds while every update lock is open. While one does not, the robot still
	// serves others, at a tenth of Up.
	OnlyWhen []string `yaml:"only_when"`
	// CongestionControl selects the TCP congestion control for connections to other members:
	// auto (default) is BBR if the kernel permits it and otherwise the host's default, system is
	// always the host's default, and a name such as cubic or bbr selects that Linux algorithm.
	// "starling status" shows the algorithm in use.
	CongestionControl string `yaml:"congestion_control"`
}

// MaxRate has rates such as 200KiB/s or 2Mbit/s. A size counts per second, and zero is no limit.
type MaxRate struct {
	Up   Bytes `yaml:"up" unit:"rate"`   // all images that are sent
	Down Bytes `yaml:"down" unit:"rate"` // all images that are taken in
	Peer Bytes `yaml:"peer" unit:"rate"` // images that are sent to any one member
	// Control is for all but images and documents: gossip, votes, orders, reports. What keeps
	// the swarm together never waits for it; reports and acknowledgements do.
	Control Bytes `yaml:"control" unit:"rate"`
}

// checkTransfer says what of Transfer makes no sense with the components.
func (c *Config) checkTransfer() (errs []error) {
	gated := slices.ContainsFunc(slices.Collect(maps.Values(c.Components)), func(comp Component) bool { return comp.Gate.Mode != "" })
	for _, w := range c.Transfer.OnlyWhen {
		switch w {
		case "charging", "still":
		case "idle":
			if !gated {
				errs = append(errs, errors.New("only_when idle: no component has an update lock, so the robot would always be idle: set gate.mode of one"))
			}
		default:
			errs = append(errs, fmt.Errorf("only_when %q: want charging, still or idle", w))
		}
	}
	if slices.Contains(c.Transfer.Interfaces, "") {
		errs = append(errs, errors.New("interfaces: an empty name"))
	}
	return errs
}

// congestionControls are the values of CongestionControl: Starling's own two, and the algorithms
// of mainline Linux.
var congestionControls = []string{
	"auto", "system",
	"bbr", "bic", "cdg", "cubic", "dctcp", "highspeed", "htcp", "hybla", "illinois", "lp", "nv",
	"reno", "scalable", "vegas", "veno", "westwood", "yeah",
}

// bbrVersion matches the names under which patched kernels offer other versions of BBR.
var bbrVersion = regexp.MustCompile(`^bbr[1-9]$`)

// checkCongestionControl checks the spelling only. The kernel's support can change at run time.
func checkCongestionControl(name string) error {
	if name == "" || slices.Contains(congestionControls, name) || bbrVersion.MatchString(name) {
		return nil
	}
	hint := ""
	if near := human.Nearest(strings.TrimPrefix(name, "tcp_"), congestionControls); near != "" {
		hint = "; did you mean " + near + "?"
	}
	return fmt.Errorf("%q: want auto, system, or a Linux algorithm such as bbr or cubic%s", name, hint)
}
