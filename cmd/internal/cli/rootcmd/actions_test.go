package rootcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
)

// The text that a user enters on the page never becomes a flag or another command.
func TestActionsAreValidCommands(t *testing.T) {
	const text = "--dir=/ --yes"
	for kind, want := range map[action.Kind]string{
		action.Freeze: "freeze reason", action.Unfreeze: "freeze clear yes", action.Pause: "pause reason", action.Resume: "resume reason",
		action.Rollback: "rollback detach reason to", action.Ship: "start canary only quick replace", action.Invite: "invite label text uses", action.Renew: "renew",
		action.Set:   "change canary for for-component quick replace",
		action.Unset: "change canary for for-component quick replace unset",
		action.Apply: "change canary quick replace", action.Restart: "restart component only", action.Start: "start component only",
		action.Permit: "permit component reason", action.Retry: "retry component detach", action.Previous: "rollback component only reason",
		action.Pin: "pin component reason", action.Unpin: "pin clear component", action.Label: "label", action.Replace: "replace text",
		action.Revoke: "revoke", action.Settings: "show json", action.Audit: "audit json",
	} {
		q := action.Request{Kind: kind, Reason: text, Release: text, Preset: "quick", Replace: true, Only: text, Robots: []string{text}, Component: text, Name: text, Value: text, Labels: text, Uses: "2"}
		lines, err := q.Commands()
		require.NoError(t, err)
		var got []string
		for _, line := range lines {
			cmd, args, err := New(&cli.Env{}).Find(line)
			require.NoError(t, err, line)
			require.NoError(t, cmd.ParseFlags(args), line)
			require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line)
			words := []string{cmd.Name()}
			cmd.Flags().Visit(func(f *pflag.Flag) { words = append(words, f.Name) })
			slices.Sort(words[1:])
			got = append(got, strings.Join(words, " "))
		}
		require.Equal(t, want, strings.Join(got, "; "))
	}
	for _, q := range []action.Request{{Kind: "init", Robots: []string{"r1"}}, {Kind: action.Retry}, {Kind: action.Retry, Robots: []string{""}}, {Kind: action.Ship, Preset: "dir=/"}} {
		_, err := q.Commands()
		require.Error(t, err, q.Kind)
	}
}
