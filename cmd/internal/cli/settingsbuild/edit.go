package settingsbuild

import (
	"context"
	"regexp"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// EditSchema identifies an EditResult in JSON.
const EditSchema = "starling.config-edit/v1"

// EditResult is the output of the commands that edit the source file.
type EditResult struct {
	Schema  string   `json:"schema"`
	File    string   `json:"file"`
	Changes []Change `json:"changes"`
}

// looksSecret matches the names of variables that usually hold a secret.
var looksSecret = regexp.MustCompile(`(?i)(PASSWORD|PASSWD|PASSPHRASE|SECRET|TOKEN|API_?KEY|PRIVATE_?KEY)$`)

// Edit changes the source file, and prints what has changed.
func (s *Source) Edit(ctx context.Context, edit func(*configfile.File) (*configfile.File, error)) error {
	before, after, err := s.update(ctx, edit)
	if err != nil {
		return s.Refusal(err)
	}
	differences := configfile.Compare(before.Values(), after.Values())
	var set []fleetconfig.Entry
	var inClear []string
	for _, d := range differences {
		if e := d.New; e != nil {
			if set = append(set, *e); e.Secret == nil && looksSecret.MatchString(e.Name) && !slices.Contains(inClear, e.Name) {
				inClear = append(inClear, e.Name)
			}
		}
	}
	out := &EditResult{Schema: EditSchema, File: s.Path, Changes: changesOf(differences)}
	if s.draft == nil {
		s.printEdit(out)
	}
	for _, name := range inClear {
		s.c.Warn("%s is stored in clear, and every robot can read it; to encrypt it, use starling secret set", name)
	}
	if s.draft != nil { // it is applied next, which shows the rest
		return nil
	}
	s.Warn(slices.Concat(before.Misread(differences), configfile.Unexpanded(differences)))
	components, err := s.components(ctx)
	if err != nil {
		s.c.Warn("cannot check the names of components: %v", err)
	}
	s.Warn(slices.Concat(s.unusedScopes(set, components), s.outdated(after)))
	if _, _, problems := s.document(ctx, after); len(problems) > 0 {
		p := problem.Of(s.Refusal(problems))
		s.c.Warn("the file cannot be applied yet:\n%s", p.Reason)
		if i := slices.IndexFunc(problems, func(p configfile.Problem) bool { return p.UnknownRobot != "" }); i >= 0 {
			s.c.Hint("%s", p.Next)
		}
	} else if len(differences) > 0 {
		s.c.Hint("to roll out the changes, run: %s", s.Command("config apply"))
	}
	return nil
}

func (s *Source) printEdit(out *EditResult) {
	switch {
	case s.c.JSON:
		s.c.PrintJSON(out)
	case len(out.Changes) == 0:
		s.c.Print("No changes to %s", s.Path)
	default:
		s.c.Print("Updated %s:", s.Path)
		PrintChanges(s.c, out.Changes)
	}
}
