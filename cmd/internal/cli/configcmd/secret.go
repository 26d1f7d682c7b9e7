package configcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

func secretSet(c *cli.Env) *cobra.Command {
	var o scopeFlags
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Set a secret from a prompt or from standard input",
		Long: `Encrypt a value for the swarm's owners, and store it in the source file of the
fleet configuration. This needs no passphrase. "starling config apply" then
encrypts the value for the robots that use it. Programs receive it like a setting.

On a terminal, the command prompts for one line and does not show it. Otherwise
it reads standard input. A value of one line loses its final line break. A value
of several lines, such as a PEM file, is kept exactly.`,
		Example: `  starling secret set NTRIP_PASSWORD --only site=north
  starling secret set API_TOKEN --component uplink
  starling secret set TLS_KEY --only r07 -f deploy/fleet-config.yaml`,
		Args: cobra.MinimumNArgs(1),
	}
	o.define(cmd)
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error {
		if len(args) > 1 || strings.Contains(args[0], "=") { // the error must not repeat the value
			return problem.New(api.Usage, "give only the name, and type the value at the prompt or send it to standard input; your shell's history may now contain the value",
				"a secret cannot be given as an argument, because other users of this machine can see arguments")
		}
		scopes, err := o.scopes()
		if err != nil {
			return err
		}
		set := func(f *configfile.File, value string) (*configfile.File, error) {
			secret, err := fleetconfig.NewSecret(value, s.v.Trust.Owner().Keys)
			if err != nil {
				return nil, problem.Usage(fmt.Sprintf("%s: %v", args[0], err))
			}
			return f.Edit(assign(fleetconfig.Entry{Name: args[0], Secret: secret}, scopes), s.v.Roster.Robots())
		}
		f, err := s.Read(ctx)
		if err == nil {
			_, err = set(f, "") // refuse a wrong name or scope before the user types the value
		}
		if err != nil {
			return s.Refusal(err)
		}
		value, err := readSecret(c, args[0])
		if err != nil {
			return err
		}
		return s.Edit(ctx, func(f *configfile.File) (*configfile.File, error) { return set(f, value) })
	})
}

// readSecret prompts for the value of a secret, or reads it from standard input.
func readSecret(c *cli.Env, name string) (string, error) {
	data, err := readSecretInput(c, name)
	if err != nil {
		return "", err
	}
	value := string(data)
	if line := strings.TrimSuffix(strings.TrimSuffix(value, "\n"), "\r"); !strings.Contains(line, "\n") {
		value = strings.TrimPrefix(line, "\ufeff")
	}
	if value == "" {
		return "", problem.New(api.Usage, "to remove a secret, use starling secret rm", "the value of %s is empty; nothing was changed", name)
	}
	return value, nil
}

func readSecretInput(c *cli.Env, name string) ([]byte, error) {
	if f, ok := c.Terminal(); ok {
		return cli.AskSecret(c, f, name)
	}
	return bounded.Read(c.In, "standard input", "a secret", fleetconfig.MaxValueBytes+int64(len("\r\n")))
}

func secretRm(c *cli.Env) *cobra.Command {
	var o scopeFlags
	cmd := &cobra.Command{
		Use:   "rm NAME...",
		Short: "Remove secrets",
		Long: `Remove secrets from the source file of the fleet configuration. Use the same
--only and --component as when you set them. Programs lose the values when you run
"starling config apply". Robots that have received a secret may still be able to
decrypt it from an earlier version, so also revoke the value at its issuer.`,
		Example: `  starling secret rm API_TOKEN
  starling secret rm NTRIP_PASSWORD --only site=north
  starling secret rm TLS_KEY --only r07,r08 --component uplink`,
		Args: cobra.MinimumNArgs(1),
	}
	o.define(cmd)
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error { return s.remove(ctx, &o, args, true) })
}

func secretSeal(c *cli.Env) *cobra.Command {
	return withSession(c, &cobra.Command{
		Use:   "seal",
		Short: "Encrypt the secrets again after the owners' keys have changed",
		Long: `Encrypt the secrets in the source file for the swarm's current owners. Run this
after you have rotated an owner key, or added or removed an owner. It needs an
owner key that can decrypt the secrets, which may be a key that "starling key
rotate" has replaced on this laptop. The values do not change.

To give the secrets to a new robot, you only need "starling config apply".`,
		Example: `  starling secret seal
  starling secret seal -f deploy/fleet-config.yaml
  starling secret seal --passphrase-file secret.txt --json`,
		Args: cobra.NoArgs,
	}, func(ctx context.Context, s *session, _ []string) error { return s.SealForOwners(ctx) })
}
