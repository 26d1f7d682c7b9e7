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
	"github.com/starling-swarm/starling/node/api"
)

// completionTimeout is how long shell completion waits for the agent.
const completionTimeout = 2 * time.Second

// A nameSource lists the completions for an argument or a flag.
type nameSource func(context.Context, *api.Client) ([]string, error)

// argumentNames is keyed by the placeholder in a command's Use line, and flagNames by flag name.
var (
	argumentNames = map[string]nameSource{
		"NODE": cli.MemberNames, "ROBOT": cli.MemberNames, "RELEASE": releaseNames, "VERSION": releaseNames, "OLD": releaseNames, "NEW": releaseNames,
		"COMPONENT": componentNames, "ID": rolloutNumbers, "ROBOT|COMPONENT": robotsOrComponents,
	}
	flagNames = map[string]nameSource{"component": componentNames, "to": releaseNames, "fallback": releaseNames, "needs": releaseNames, "only": cli.MemberNames}
)

// completeNames registers shell completion for the arguments and flags of cmd, with names from the
// agent.
func completeNames(c *cli.Env, cmd *cobra.Command) {
	if places := strings.Fields(cmd.Use)[1:]; len(places) > 0 {
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
			place := places[min(len(args), len(places)-1)]
			word := strings.Trim(place, "[]…")
			if argumentNames[word] == nil {
				word, _, _ = strings.Cut(word, "|")
			}
			if len(args) >= len(places) && !strings.HasSuffix(place, "…") {
				word = ""
			}
			return complete(c, argumentNames[word])(cmd, args, begun)
		}
	}
	for name, source := range flagNames {
		if cmd.Flags().Lookup(name) != nil {
			if err := cmd.RegisterFlagCompletionFunc(name, complete(c, source)); err != nil {
				panic(err) // unreachable: the flag exists and has no completion yet
			}
		}
	}
}

// complete returns a function that completes a name, or the last item of a comma-separated list. If
// no name matches, the shell offers files.
func complete(c *cli.Env, source nameSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, begun string) (out []string, _ cobra.ShellCompDirective) {
		cl, err := c.Client()
		if source == nil || err != nil {
			return nil, cobra.ShellCompDirectiveDefault
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		all, err := source(ctx, cl)
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
		}
		for _, name := range all {
			if name = begun[:strings.LastIndex(begun, ",")+1] + name; strings.HasPrefix(name, begun) {
				out = append(out, name)
			}
		}
		return out, cobra.ShellCompDirectiveDefault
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
