package shipcmd

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipflow"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipping"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// NewShip returns "starling ship".
func NewShip(c *cli.Env) *cobra.Command {
	flow := &shipflow.Flow{}
	o, k := &flow.Build, &flow.Plan
	var ci jobFlags
	cmd := &cobra.Command{
		Use:   "ship [PATH] [--version V]",
		Short: "Build, sign and roll out a release in one step",
		Long: `Build a release from PATH, show the rollout plan, and ask for confirmation. Then
sign the release, roll it out and show the progress. This combines "release
build", "release sign", "release import", "rollout start" and "rollout watch".

The command exits when the rollout has ended or is held. Ctrl-C only stops the
progress display: the rollout continues.

With --now, all online robots update at once, and the version is optional. In a
development swarm, that is the default and needs no confirmation.

If PATH is a .star file, that release is signed if necessary, imported and rolled
out. It needs no --version, and flags that would change it are rejected.

With --with-config, the rollout also contains the changes that "starling config
diff" shows. Each robot switches to the release and the settings in one restart,
and a rollback undoes both.

If the swarm is not bootstrapped yet, the release becomes its initial release.
If robots run adopted programs, the command waits for the bootstrap instead.

To update Starling itself, use --component agent and specify a Starling package
or a starlingd binary for each CPU architecture. The robots' programs keep
running during that update.

With a credential from "starling operator credential", the command runs as a CI
job. It starts a temporary node, never prompts, and exits when it is safe to
leave: when other members have the images. The default --timeout is one hour.
A repeated job continues where the earlier job stopped. Its exit codes are:

  0   safe to leave; with --wait, completed on all robots
  3   rolled back          4   held or paused
  5   timed out            6   no quorum
  7   no member reachable  8   signatures are missing or invalid
  9   refused              13  completed with robots pending`,
		Example: `  starling ship ./build --version 1.5.0 --run "bin/nav --safe" --with-config
  starling ship ./build --now --only r03 --logs
  starling ship --component agent starling_1.1.0_arm64.deb starling_1.1.0_amd64.deb --version 1.1.0`,
		Args:        cobra.ArbitraryArgs,
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.UsePrebuilt(cmd, args); err != nil {
				return err
			}
			k.Component = o.Component
			cred, err := ci.load(cmd)
			switch {
			case err != nil:
				return err
			case cred != nil:
				return shipping.RunJob(cmd.Context(), c, args, o, k, cred, ci.JobOptions)
			}
			return flow.Run(cmd.Context(), c, args)
		},
	}
	o.Define(cmd)
	flow.Define(c, cmd)
	ci.define(cmd)
	cmd.Flags().BoolVar(&flow.NoCache, "no-cache", false, "read every file again, even if its size and times are the same as in the previous build")
	return cmd
}

// credentialVariable holds the text of a credential.
const credentialVariable = "STARLING_CREDENTIAL"

// jobFlags are the flags of "starling ship" for CI jobs.
type jobFlags struct {
	credential string
	shipping.JobOptions
}

func (f *jobFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.credential, "credential", "", "run as a CI job with the credential in this `file` (default the content of $"+credentialVariable+")")
	set.StringArrayVar(&f.Peers, "peer", nil, "contact the member at `HOST[:PORT]` first, on its bulk port (can be repeated)")
	set.BoolVar(&f.Wait, "wait", false, "wait until the rollout has ended, not only until it is safe to leave")
	set.StringVar(&f.Previous, "previous", "", "build delta packs from the active release in this .star `file`")
}

// load returns the credential, or nil if the command does not run as a job.
func (f *jobFlags) load(cmd *cobra.Command) (cred *keystore.Credential, err error) {
	text, set := os.LookupEnv(credentialVariable)
	switch {
	case f.credential != "":
		cred, err = keystore.ReadCredential(f.credential)
	case set && strings.TrimSpace(text) == "":
		return nil, problem.New(api.Usage, "check that the job has access to the secret, or unset the variable", "$%s is empty", credentialVariable)
	case set:
		cred, err = keystore.ParseCredential([]byte(text), "$"+credentialVariable)
	}
	if err != nil {
		return nil, err
	}
	if cred == nil {
		if name := firstChanged(cmd, "peer", "wait", "previous"); name != "" {
			return nil, problem.New(api.Usage, "add --credential FILE, or set "+credentialVariable, "--%s is only for CI jobs", name)
		}
		return nil, nil
	}
	if name := firstChanged(cmd, "detach", "logs", "dir", "addr"); name != "" {
		return nil, problem.New(api.Usage, "remove --"+name, "--%s cannot be used with a credential, because the job runs its own temporary node", name)
	}
	if name := firstChanged(cmd, "with-config", "config-file"); name != "" {
		return nil, problem.New(api.Usage, "run this command on an owner's laptop", "--%s cannot be used with a credential, because a CI job cannot change the settings", name)
	}
	return cred, os.Unsetenv(credentialVariable) // build tools and signing commands do not need it
}

func firstChanged(cmd *cobra.Command, names ...string) string {
	return lists.First(names, cmd.Flags().Changed)
}
