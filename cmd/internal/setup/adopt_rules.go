package setup

import (
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// An obstacle is a setting with which the node cannot replace or supervise a unit's program.
type obstacle struct {
	property       string
	applies        func(value string) bool
	reason, remedy string
}

func equals(want string) func(string) bool { return func(v string) bool { return v == want } }
func isSet(v string) bool                  { return v != "" && v != "none" }

const inForeground = "set Type=simple, and run the program in the foreground"

var obstacles = []obstacle{
	{"Type", equals("forking"), "it waits for the program to move to the background, which releases do not do", inForeground},
	{"SubState", equals("exited"), "its command has exited, so a crash of the program would go unnoticed", inForeground},
	{"KillMode", equals("none"), "stopping it may leave the old program running", "remove KillMode"},
	{"RefuseManualStart", equals("yes"), "an update must start it", "remove RefuseManualStart"},
	{"RefuseManualStop", equals("yes"), "an update must stop it", "remove RefuseManualStop"},
	{"StopWhenUnneeded", equals("yes"), "systemd would stop each new release at once", "remove StopWhenUnneeded"},
	{"SuccessAction", isSet, "the stop in an update would trigger an action", "remove SuccessAction"},
	{"UpheldBy", isSet, "another unit would start the old program during an update", "replace Upholds in that unit with Wants, and set Restart=always in this one"},
	{"NoExecPaths", isSet, "it may not execute the releases", "remove NoExecPaths"},
	{"TriggeredBy", func(v string) bool { return strings.Contains(v, ".timer") || strings.Contains(v, ".path") },
		"another unit decides when it runs, but Starling keeps a program running from the boot", "disable and stop that unit; for a delay, add ExecStartPre=/bin/sleep SECONDS"},
}

var (
	// otherCommands share the working directory with ExecStart.
	otherCommands = []string{"ExecCondition", "ExecStartPre", "ExecStartPost", "ExecReload", "ExecStop", "ExecStopPost"}
	// hidingPaths list the directories whose contents a unit cannot see.
	hidingPaths = []string{"InaccessiblePaths", "TemporaryFileSystem", "ProtectHome"}
)

// adoptionProperties returns the properties that an adoption reads.
func adoptionProperties() []string {
	all := []string{"LoadState", "LoadError", "ActiveState", "FragmentPath", "RootDirectory", "RootImage", "User", "WorkingDirectory", "RemainAfterExit", "ProtectSystem"}
	for _, o := range obstacles {
		all = append(all, o.property)
	}
	return append(append(all, otherCommands...), hidingPaths...)
}

func checkObstacles(unit string, p map[string]string) error {
	for _, o := range obstacles {
		if v := p[o.property]; o.applies(v) {
			return o.refuse(unit, v)
		}
	}
	return nil
}

func (o obstacle) refuse(unit, value string) error {
	return problem.New(api.Refused, o.remedy+": sudo systemctl edit --full "+human.ShellQuote(unit), "cannot adopt %s: %s (%s=%s)", unit, o.reason, o.property, value)
}

// checkVisible returns an error if the unit's sandbox hides dir.
func (p *adoptedUnit) checkVisible(dir string) error {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // it need not exist yet
		dir = resolved
	}
	for _, property := range hidingPaths {
		paths := p.properties[property]
		if paths == "yes" || paths == "tmpfs" {
			paths = "/home /root /run/user"
		}
		for value := range strings.FieldsSeq(paths) {
			if hidden, _, _ := strings.Cut(strings.TrimLeft(value, "-+"), ":"); strings.HasPrefix(dir+"/", strings.TrimSuffix(hidden, "/")+"/") {
				return obstacle{property, nil, "it cannot see the releases in " + dir, "change " + property}.refuse(p.unit, p.properties[property])
			}
		}
	}
	return nil
}
