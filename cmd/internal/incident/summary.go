package incident

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/evidence"
)

const (
	// lastEvents is the number of events in the summary.
	lastEvents = 20
	stamp      = "2006-01-02 15:04:05 UTC"
)

// A summary builds summaryFile. It does not assume that any data from the robot is well formed.
type summary struct {
	contents
	*swarm
	text     bytes.Buffer
	releases []manifest.Digest // releases mentioned so far, to be described later
}

func (s *summary) printf(format string, args ...any) {
	s.text.WriteString(plain.Short(strings.TrimRight(fmt.Sprintf(format, args...), " ")) + "\n")
}

func (s *summary) head(title string) {
	fmt.Fprintf(&s.text, "\n%s\n%s\n", title, strings.Repeat("-", len(title)))
}

// read parses a JSON file of limited size, and reports whether it succeeded.
func (s *summary) read(name string, into any) bool {
	return len(s.data(name)) <= tailBytes/2 && json.Unmarshal(s.data(name), into) == nil
}

func summarize(c contents, in *swarm, about collected, signed bool) []byte {
	s := &summary{contents: c, swarm: in}
	s.printf("Evidence bundle for %s in swarm %s, collected %s", about.Of, about.Swarm, about.Time.Format(stamp))
	s.printf("Trust root: %s", in.trust.Root())
	var own evidence.About
	switch said := s.read(robot+evidence.AboutFile, &own); {
	case signed:
		s.printf("%s signed its own files. Its clock showed %s.", about.Of, own.Time.UTC().Format(stamp))
	case said:
		s.printf("THE FILES IN robot/ ARE INCOMPLETE, AND %s HAS NOT SIGNED THEM.", about.Of)
	default:
		s.printf("THIS BUNDLE CONTAINS NO DATA FROM %s. It contains only the records of the operator's node about that robot.", about.Of)
	}
	s.printf("To verify this bundle, run: starling preserve --check FILE")
	s.printf("To verify only the checksums of the unpacked files, run: sha256sum -c SHA256SUMS")
	if len(about.Missing) > 0 {
		s.head("Missing data")
		for _, m := range about.Missing {
			s.printf("%s", m)
		}
	}
	s.writeRunning()
	s.head("Releases and signers")
	for _, name := range slices.Sorted(maps.Keys(s.files)) { // the release at the incident may have been rolled back since
		_, digits, _ := strings.Cut(name, "/documents/release/")
		if d, err := manifest.ParseDigest(digits); err == nil && !slices.Contains(s.releases, d) {
			s.releases = append(s.releases, d)
		}
	}
	for _, d := range s.releases {
		s.release(d)
	}
	s.head("Swarm state")
	s.order()
	s.events()
	s.head("Files")
	s.printf("Logs may contain terminal escape sequences, and passwords that Starling does not manage. Read them with less or an editor.")
	documents := 0
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		if strings.Contains(name, "/documents/") {
			documents++
		} else {
			s.printf("%12d  %s", s.files[name].bytes, name)
		}
	}
	s.printf("and %d signed documents in documents/", documents)
	return s.text.Bytes()
}

// name returns the display name of a release, and queues the release to be described.
func (s *summary) name(r *node.ReleaseName) string {
	if r != nil && r.Version != "" && !slices.Contains(s.releases, r.Digest) {
		s.releases = append(s.releases, r.Digest)
	}
	return r.String()
}

// program states which release is installed, and whether it runs.
func (s *summary) program(c *node.ComponentView) string {
	s.name(c.Running)
	return c.Describe()
}

// writeRunning describes what the robot ran, according to the robot and to the operator's node.
func (s *summary) writeRunning() {
	s.head("Running software")
	var status node.Status
	if s.read(robot+"status.json", &status) {
		var machine node.MetricsView
		if s.read(robot+"machine.json", &machine) {
			for _, k := range slices.Sorted(maps.Keys(machine.Facts)) {
				s.printf("%s: %s", k, machine.Facts[k])
			}
			for _, b := range machine.Breached {
				s.printf("threshold breached since %s: %s", b.Since.UTC().Format(stamp), b.Words)
			}
		}
		for _, k := range slices.Sorted(maps.Keys(status.Self.Labels)) {
			s.printf("label %s", human.FormatLabels(map[string]string{k: status.Self.Labels[k]}))
		}
		for _, c := range status.Here {
			s.printf("%s: %s, phase %s; last committed release: %s; crashes: %d; failed probes: %d", c.Name, s.program(&c), c.Phase, s.name(c.Committed), c.Crashes, c.Failures)
			if c.Release != nil && (c.Running == nil || c.Release.Digest != c.Running.Digest) {
				s.printf("    last update: %s, %s", s.name(c.Release), c.Result)
			}
			for _, more := range [][2]string{{"reason", c.Why()}, {"stopped", c.Stopped}, {string(c.Program), c.ProgramCause}, {"last exit", c.LastExit}} {
				if more[1] != "" {
					s.printf("    %s: %s", more[0], more[1])
				}
			}
		}
		for _, w := range status.Warnings {
			s.printf("warning: %s", w.Text)
		}
	}
	var m node.NodeView
	if !s.read(operator+"member.json", &m) {
		return
	}
	s.printf("state as seen by the operator's node: %s for the last %s", m.State, time.Duration(m.SinceSeconds)*time.Second)
	for _, r := range m.Reports {
		s.printf("%s: last report, %s before collection: release %s, phase %s %s", r.Component, time.Duration(r.AgeSeconds)*time.Second, s.name(r.Running), r.Phase, r.Why())
		if r.Program.NotRunning() {
			s.printf("    that release was installed, but its program was %s %s", r.Program, r.ProgramCause)
		}
	}
	if status = (node.Status{}); len(m.Reports) == 0 && s.read(operator+"status.json", &status) {
		s.printf("the operator's node has received no report from the robot since the node started")
		for _, c := range status.Components {
			s.printf("%s: the swarm's active release is %s; it is unknown whether the robot ran that release", c.Name, s.name(c.Active))
		}
	}
}

// events lists the robot's last events. If those events are missing, it lists the events that the
// operator's node recorded about the robot and the swarm.
func (s *summary) events() {
	var m node.NodeView
	folder := robot
	if s.files[robot+"history.jsonl"] == nil && s.read(operator+"member.json", &m) {
		folder = operator
	}
	s.head("Last events, from " + folder + "history.jsonl")
	var all []node.Event
	for line := range bytes.Lines(s.data(folder + "history.jsonl")) {
		var e node.Event
		if json.Unmarshal(line, &e) == nil && (folder == robot || e.Member == "" || e.Member == string(m.ID)) {
			all = append(all, e)
		}
	}
	for _, e := range all[max(0, len(all)-lastEvents):] {
		s.printf("%s  %s", e.Time.UTC().Format(stamp), e.Text)
	}
}
