package rootcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// completionTimeout is how long shell completion waits for the agent.
const completionTimeout = 2 * time.Second

// A nameSource lists the completions for an argument or a flag.
type nameSource func(context.Context, *cli.Env) ([]string, error)

// fromAgent returns a source that requests its names from the agent.
func fromAgent(list func(context.Context, *api.Client) ([]string, error)) nameSource {
	return func(ctx context.Context, c *cli.Env) ([]string, error) {
		cl, err := c.Client()
		if err != nil {
			return nil, err
		}
		return list(ctx, cl)
	}
}

func fixed(words ...string) nameSource {
	return func(context.Context, *cli.Env) ([]string, error) { return words, nil }
}

var members, releases, components, labels = fromAgent(cli.MemberNames), fromAgent(releaseNames), fromAgent(componentNames), fromAgent(labelsInUse)

// argumentNames is keyed by the placeholder in a command's Use line, which may follow the name of the
// command's parent. flagNames is keyed by flag name.
var (
	argumentNames = map[string]nameSource{
		"NODE": members, "ROBOT": members, "RELEASE": releases, "VERSION": releases, "OLD": releases, "NEW": releases,
		"COMPONENT": components, "ID": fromAgent(rolloutNumbers), "ROBOT|COMPONENT": fromAgent(robotsOrComponents), "KEY=VALUE": labels,
		"config NAME=VALUE": settingNames(false, "="), "config NAME": settingNames(false, ""), "secret NAME": settingNames(true, ""),
	}
	flagNames = map[string][]nameSource{
		"component": {components}, "to": {releases}, "fallback": {releases}, "needs": {releases}, "label": {labels},
		"only": {members, labels}, "canary": {members, labels}, "together": {members, labels},
		"packages-from": {members, fixed("none")}, "profile": {fixed("lan", "mesh", "narrow", "local")},
	}
)

// argumentSources returns the sources for a placeholder such as "NODE|laptop|auto". An alternative in
// lower case stands for itself.
func argumentSources(cmd *cobra.Command, placeholder string) (sources []nameSource) {
	if source := argumentNames[placeholder]; source != nil {
		return []nameSource{source}
	}
	for word := range strings.SplitSeq(placeholder, "|") {
		for _, key := range []string{word, cmd.Parent().Name() + " " + word} {
			if source := argumentNames[key]; source != nil {
				sources = append(sources, source)
			}
		}
		if word != "" && word == strings.ToLower(word) && word[0] != '-' {
			sources = append(sources, fixed(word))
		}
	}
	return sources
}

// completeNames registers shell completion for the arguments and flags of cmd.
func completeNames(c *cli.Env, cmd *cobra.Command) {
	if places := strings.Fields(cmd.Use)[1:]; len(places) > 0 {
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
			place := places[min(len(args), len(places)-1)]
			if len(args) >= len(places) && !strings.Contains(place, "…") && !strings.Contains(place, "...") {
				place = ""
			}
			return complete(c, argumentSources(cmd, strings.Trim(place, "[]….")))(cmd, args, begun)
		}
	}
	for name, sources := range flagNames {
		if cmd.Flags().Lookup(name) != nil {
			if err := cmd.RegisterFlagCompletionFunc(name, complete(c, sources)); err != nil {
				panic(err) // unreachable: the flag exists and has no completion yet
			}
		}
	}
}

// complete returns a function that completes a name, or the last item of a comma-separated list. If
// no name matches, the shell offers files.
func complete(c *cli.Env, sources []nameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, begun string) (out []string, directive cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		for _, source := range sources {
			all, err := source(ctx, c)
			if err != nil {
				cobra.CompDebugln(err.Error(), false)
			}
			for _, name := range all {
				if name = begun[:strings.LastIndex(begun, ",")+1] + name; strings.HasPrefix(name, begun) {
					out = append(out, name)
				}
			}
		}
		if len(out) > 0 && strings.HasSuffix(out[0], "=") { // the value follows
			directive = cobra.ShellCompDirectiveNoSpace
		}
		return out, directive
	}
}

// labelsInUse lists the members' labels as KEY=VALUE, without pins.
func labelsInUse(ctx context.Context, cl *api.Client) (out []string, err error) {
	all, err := cl.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range all.Nodes {
		for key, value := range n.Labels {
			if !n.Revoked && !strings.HasPrefix(key, member.PinLabel("")) {
				out = append(out, key+"="+value)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out))), nil
}

// settingNames lists the names of the secrets or of the other settings, each with a suffix.
func settingNames(secrets bool, suffix string) nameSource {
	return func(ctx context.Context, c *cli.Env) (out []string, err error) {
		v, err := c.Connect(ctx)
		if err != nil {
			return nil, err
		}
		source, err := settingsbuild.Open(c, v, "")
		if err != nil {
			return nil, err
		}
		file, err := source.Read(ctx)
		if err != nil {
			return nil, err
		}
		for _, e := range file.Entries {
			if (e.Secret != nil) == secrets {
				out = append(out, e.Name+suffix)
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(out))), nil
	}
}

func releaseNames(ctx context.Context, cl *api.Client) (out []string, err error) {
	all, err := cl.Releases(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range all.Releases {
		out = append(out, strings.TrimPrefix(r.Component+"/", manifest.DefaultComponent+"/")+r.Version)
	}
	return out, nil
}

func componentNames(ctx context.Context, cl *api.Client) (out []string, err error) {
	s, err := cl.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range s.Components {
		out = append(out, c.Name)
	}
	return slices.Compact(slices.Sorted(slices.Values(append(out, manifest.AgentComponent)))), nil
}

// robotsOrComponents lists this machine's components, or the members if it has none.
func robotsOrComponents(ctx context.Context, cl *api.Client) (out []string, err error) {
	s, err := cl.Status(ctx)
	if err != nil {
		return nil, err
	}
	if len(s.Here) == 0 {
		return cli.MemberNames(ctx, cl)
	}
	for _, c := range s.Here {
		out = append(out, c.Name)
	}
	return out, nil
}

func rolloutNumbers(ctx context.Context, cl *api.Client) (out []string, err error) {
	all, err := cl.Rollouts(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range all.Rollouts {
		out = append(out, fmt.Sprintf("%d\t%s %s", r.ID, r.Component, &r.Release))
	}
	return out, nil
}
