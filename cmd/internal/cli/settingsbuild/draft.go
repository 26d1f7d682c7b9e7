package settingsbuild

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/gossip/member"
)

// Detach replaces the source file with a draft of the swarm's latest version, which only this command knows. A
// change then neither ships the unapplied edits in the file, nor leaves anything behind if it is canceled.
func (s *Source) Detach(ctx context.Context) error {
	doc, err := s.Fetch(ctx, s.latest())
	if err != nil {
		return err
	}
	s.Path, s.named = "the settings", false
	s.draft, err = configfile.New(s.Path, doc, s.latest().Counter)
	return err
}

// fileSuffix distinguishes the .star file of a draft from those of other drafts of the same version.
func (s *Source) fileSuffix() string {
	if s.draft == nil {
		return ""
	}
	return "-" + manifest.Sum(s.draft.Data).Short()
}

// show is like print, for the web page. It shortens no value.
func (p *proposal) show(c *cli.Env) {
	if !p.Pending {
		c.Print("Nothing changes: the swarm already has these settings.")
	}
	for _, d := range p.differences {
		if !configfile.Resealed(d) {
			c.Show(action.DifferenceOf(d))
		}
	}
	list := func(format string, robots []string) {
		if len(robots) > 0 {
			c.Print(format, human.JoinFirst(robots, MaxNames, ", "))
		}
	}
	list("These new robots get their settings: %s.", p.Joined)
	list("These robots get the settings for their new names or labels: %s.", p.Modified)
	if len(p.robotChanges) > 0 {
		rows := [][]string{{"Robot", "Variable", "Value"}}
		for _, x := range p.robotChanges {
			value := x.Values(true)
			if x.Action == Removed {
				value += " (removed)"
			}
			rows = append(rows, []string{x.Robot, x.Name, value})
		}
		c.Table(rows)
	}
	if list("The program restarts on %s.", p.Restarts); p.Pending && len(p.Restarts) == 0 {
		c.Print("No program restarts.")
	}
	for _, w := range p.Warnings {
		cli.PrintWarning(c, w)
	}
}

// Stored returns the settings of the latest version that apply to the given components of a robot.
func (s *Source) Stored(ctx context.Context, m *member.Member, components []string) ([]action.Stored, error) {
	doc, err := s.Fetch(ctx, s.latest())
	if err != nil {
		return nil, err
	}
	robot, _ := doc.Robot(m)
	all := []action.Stored{}
	for _, component := range components {
		entries, err := doc.Resolve(robot, component)
		if err != nil {
			return nil, fmt.Errorf("resolve the settings of %s: %w", m.ID, err)
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			if e := entries[name]; e.Secret == nil {
				all = append(all, action.Stored{Program: component, Name: name, Value: e.Value, Only: cmp.Or(e.Robot, human.FormatLabels(e.Labels)), Component: e.Component})
			}
		}
	}
	return all, nil
}
