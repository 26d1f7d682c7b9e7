package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
)

// embeddedWarnings names what the plan's robots lack because their program embeds the node.
func (p *Draft) embeddedWarnings(roster *member.Roster) (out []string) {
	if p.facts == nil {
		return nil
	}
	var withoutLogs []string
	robots := map[*manifest.Variant][]string{}
	for _, name := range roster.Names(participants(p.Preview)) {
		if facts := p.facts.Robots[member.ID(name)]; facts[selfupdate.FactEmbedded] == p.Release.Component {
			variant := p.Release.For(roster.ByID(member.ID(name)).Labels)
			if robots[variant] = append(robots[variant], name); facts[selfupdate.FactNoLogs] != "" {
				withoutLogs = append(withoutLogs, name)
			}
		}
	}
	warn := func(names []string, format string, args ...any) {
		out = append(out, "the program on "+human.JoinFirst(names, 8, " ")+" embeds the node, "+fmt.Sprintf(format, args...))
	}
	for i := range p.Release.Variants {
		variant := &p.Release.Variants[i]
		if len(robots[variant]) == 0 {
			continue
		}
		settings, err := p.settingsOf(variant)
		if err != nil {
			warn(robots[variant], "but the release's settings cannot be checked: %v", err)
			settings = &manifest.Settings{}
		}
		deferred, ignored := selfupdate.Unsupported(variant.Requires, *settings)
		if len(deferred) > 0 {
			warn(robots[variant], "and will defer this release, which needs: %s; ship the program itself, and set its privileges in its service", strings.Join(deferred, ", "))
		}
		if len(ignored) > 0 {
			warn(robots[variant], "and ignores these settings of the release: %s; set them in its service", strings.Join(ignored, ", "))
		}
	}
	if len(withoutLogs) > 0 {
		warn(withoutLogs, `and "starling logs" cannot read its output; run it as a systemd system service, or redirect its standard error to a file`)
	}
	return out
}

// settingsOf returns the settings of a variant. They are empty if the release was published earlier.
func (p *Draft) settingsOf(v *manifest.Variant) (*manifest.Settings, error) {
	if p.star == "" || !slices.Contains(v.Requires, manifest.SettingsRequirement) {
		return &manifest.Settings{}, nil
	}
	return readImage(p.star, v.Manifest, func(img bundle.Held) (manifest.Settings, error) {
		data, err := bundle.ReadFile(img, manifest.SettingsFile, manifest.MaxSettingsBytes)
		if err != nil {
			return manifest.Settings{}, err
		}
		return manifest.ParseSettings(data)
	})
}
