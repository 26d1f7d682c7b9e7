package configcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/gossip/member"
)

// robotComponents lists the components with programs that each robot has reported.
type robotComponents map[member.Index][]string

func (s *session) components(ctx context.Context) (robotComponents, error) {
	all, err := s.v.Client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	out := robotComponents{}
	for _, n := range all.Nodes {
		for _, r := range n.Reports {
			if !n.Revoked && r.Component != fleetconfig.Component && r.Component != manifest.AgentComponent {
				out[n.Index] = append(out[n.Index], r.Component)
			}
		}
	}
	return out, nil
}

// mayHave reports whether a robot has a component, or has not reported its components.
func (all robotComponents) mayHave(robot member.Index, component string) bool {
	return component == "" || len(all[robot]) == 0 || slices.Contains(all[robot], component)
}

// unusedScopes warns about the labels and components of entries that no robot has. They are no
// error, because such robots may join later.
func (s *session) unusedScopes(entries []fleetconfig.Entry, components robotComponents) (warnings []string) {
	reported := slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(components))...))))
	robots := s.v.Roster.Robots()
	for _, e := range entries {
		matches := func(m member.Member) bool {
			return !slices.ContainsFunc(slices.Collect(maps.Keys(e.Labels)), func(key string) bool { return m.Labels[key] != e.Labels[key] })
		}
		if len(e.Labels) > 0 && !slices.ContainsFunc(robots, matches) {
			warnings = append(warnings, fmt.Sprintf("no robot has the label %s (labels in use: %s)", human.FormatLabels(e.Labels), s.v.Swarm().LabelsInUse()))
		}
		if e.Component != "" && len(reported) > 0 && !slices.Contains(reported, e.Component) {
			warnings = append(warnings, fmt.Sprintf("no robot reports the component %s (components in use: %s)", e.Component, strings.Join(reported, ", ")))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}

// outdated warns if the swarm has a version that the file does not build on.
func (s *session) outdated(f *configfile.File) []string {
	latest := s.latest()
	if f.BasedOn >= latest.Counter {
		return nil
	}
	base := fmt.Sprintf("is based on version %d", f.BasedOn)
	if f.BasedOn == 0 {
		base = "is based on no version"
	}
	return []string{fmt.Sprintf("%s is out of date: it %s, but the swarm has version %s. Applying it undoes the changes that were made elsewhere. "+
		"Get the current file, for example with git pull, or move this file away to start from the swarm's values", s.path, base, latest.Version)}
}

// unsealed warns about the secrets that are not encrypted for exactly the current owners.
func (s *session) unsealed(entries []fleetconfig.Entry) []string {
	var names []string
	for _, e := range entries {
		if e.Secret != nil && !configfile.RecipientsOf(e.Secret).Are(s.v.Trust.Owner().Keys) && !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the owners' keys have changed since the encryption of %s (%s); run: %s",
		human.Count(len(names), "secret"), human.JoinFirst(names, maxNames, ", "), s.command("secret seal"))}
}

// exposed warns about the secrets of next that robots outside the swarm have received.
func (s *session) exposed(active, next *fleetconfig.Document) (warnings []string) {
	for _, stale := range active.StaleSecrets(s.v.Roster.Robots()) {
		e := stale.Entry
		kept := slices.ContainsFunc(next.Entries, func(n fleetconfig.Entry) bool { return n.Secret != nil && n.Secret.ID == e.Secret.ID })
		if len(stale.Exposed) > 0 && kept {
			warnings = append(warnings, fmt.Sprintf("the secret %s is known to a revoked or replaced robot (%s); change it at its issuer, then enter the new value with starling secret set",
				e.Name, human.JoinFirst(stale.Exposed, maxNames, ", ")))
		}
	}
	return slices.Compact(warnings)
}
