package auditreport

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
)

const (
	fullStamp = "2006-01-02 15:04:05 MST"
	// maxLines limits the length of a list on the sheet. The middle of a longer list is omitted.
	maxLines = 30
)

// stamp formats t. If both arguments fall on the same day, it omits the date.
func stamp(t, at time.Time) string {
	if t.Format(time.DateOnly+" MST") == at.Format(time.DateOnly+" MST") {
		return t.Format(time.TimeOnly)
	}
	return t.Format(fullStamp)
}

type page struct {
	strings.Builder
	*Sheet
}

func (p *page) printf(format string, args ...any) {
	p.WriteString(human.Printable(strings.TrimRight(fmt.Sprintf(format, args...), " ")) + "\n")
}

func (p *page) row(name, format string, args ...any) {
	p.printf("  %-9s %s", name, fmt.Sprintf(format, args...))
}

// Text formats the sheet as text that is safe to print on a terminal.
func (s *Sheet) Text() string {
	p := &page{Sheet: s}
	p.printf("Audit of %s in swarm %s at %s", s.Robot.ID, s.Swarm, s.At.Format("Mon 2 January 2006 15:04:05 MST (UTC-07:00)"))
	labels := lists.Map(slices.Sorted(maps.Keys(s.Robot.Labels)), func(k string) string { return human.FormatLabels(map[string]string{k: s.Robot.Labels[k]}) })
	if len(labels) > 0 {
		p.row("labels", "%s", strings.Join(labels, ", "))
	}
	var agree []string
	for _, r := range s.Recorders {
		if r.Agrees {
			agree = append(agree, r.Name)
		}
	}
	if s.InContact {
		p.row("contact", "in contact with %s at that time", strings.Join(agree, ", "))
	} else {
		p.row("contact", "NO RECORDER was in contact with the robot at that time")
	}
	if f := s.Frozen; f != nil {
		p.row("updates", "frozen since %s by %s%s", stamp(f.Since, s.At), names(f.By), human.WithCause("", f.Reason))
	} else {
		p.row("updates", "not frozen, according to %s", s.Recorders[0].Name)
	}
	for i := range s.Components {
		p.component(&s.Components[i])
	}
	if len(s.Commands) > 0 {
		p.printf("")
		p.printf("Remote commands:")
		p.lines(s.Commands)
	}
	if len(s.Afterwards) > 0 {
		p.printf("")
		p.printf("Events in the next ten minutes:")
		p.lines(s.Afterwards)
	}
	p.printf("")
	for _, n := range s.Notes {
		p.printf("! %s", n)
	}
	p.printf("The releases shown come from reports that %s signed.", s.Robot.ID)
	p.printf("The times and the completeness of this report depend on the clock and audit log of %s.", s.Recorders[0].Name)
	return p.String()
}

func (p *page) component(c *Component) {
	since := "since " + stamp(c.Since, p.At)
	if !c.SinceExact {
		since += " or earlier"
	}
	if c.Program.NotRunning() {
		since += "; NOT RUNNING: " + string(c.Program)
	}
	p.printf("")
	p.printf("%s: %s, %s", c.Name, c.Version, since)
	p.row("reported", "%s %s", stamp(c.LastReport.Time, p.At), c.LastReport.Text)
	if c.Owners != nil {
		p.row("release", "%s", c.Release)
	}
	if c.Variant != "" {
		p.row("image", "%s%s", c.Image, human.VariantSuffix(c.Variant))
		if len(c.Command) > 0 {
			p.row("command", "%s", strings.Join(c.Command, " "))
		}
		if settings, err := json.Marshal(c.Settings); c.Settings != nil && err == nil {
			p.row("settings", "%s (read from the image by %s)", settings, c.SettingsBy)
		} else if c.HasSettings {
			p.row("settings", "unknown: no recorder had the image that contains the settings")
		} else if c.Name != fleetconfig.Component {
			p.row("settings", "none in the release")
		}
	}
	if b := c.Built; b != nil {
		p.row("built", "by %s with %s%s", b.By.Name, b.Tool, human.WithCause("", b.Source))
	}
	if int(c.OwnersNeeded) < len(c.Owners) {
		p.row("signed", "by at least %d of the authorized signers: %s", c.OwnersNeeded, names(c.Owners))
	} else if c.Owners != nil {
		p.row("signed", "by owner %s", names(c.Owners))
	}
	if c.Notes != "" {
		p.row("notes", "%s", c.Notes)
	}
	if l := c.Plan; l != nil {
		p.row("deployed", "by %s, with a plan created at %s%s%s", names(l.By), stamp(l.Created, p.At), human.WithCause("", l.Reason), human.WithCause("", l.Waived))
	}
	for _, why := range c.Why {
		p.row("context", "%s", why)
	}
	p.lines(c.Decisions)
}

func (p *page) lines(all []Line) {
	for i, l := range all {
		switch left := len(all) - maxLines; {
		case left <= 0 || i < maxLines/2 || i >= maxLines/2+left:
			at := stamp(l.Time, p.At)
			p.row(at, "%s", l.Text)
			if l.Evidence != "" {
				p.row(strings.Repeat(" ", len(at)), "  %s", l.Evidence)
			}
		case i == maxLines/2:
			p.row("…", "%d more events; use --json to see all", left)
		}
	}
}
