package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/api"
)

// AliasFlags keeps the former names of flags working. The map gives the new name for each old name.
// Help and messages show only the new name. It may be called several times for one command.
func AliasFlags(cmd *cobra.Command, names map[string]string) {
	f := cmd.Flags()
	earlier := f.GetNormalizeFunc()
	f.SetNormalizeFunc(func(f *pflag.FlagSet, name string) pflag.NormalizedName {
		return earlier(f, cmp.Or(names[name], name))
	})
	for _, old := range slices.Sorted(maps.Keys(names)) {
		flag := f.Lookup(old)
		if flag.Annotations == nil {
			flag.Annotations = map[string][]string{}
		}
		flag.Annotations[FormerNames] = append(flag.Annotations[FormerNames], old)
	}
}

// FormerNames is the annotation in which AliasFlags records a flag's former names.
const FormerNames = "formerly"

// ParseDuration parses the value of a flag. The caller checks the range.
func ParseDuration(flag, text string) (time.Duration, error) {
	d, err := human.Duration(text)
	if err != nil {
		return 0, problem.Usage("invalid " + flag + " " + err.Error())
	}
	return d, nil
}

// NetworkFlags defines the flags that set o.
func NetworkFlags(o *setup.Network, cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.Profile, "profile", "lan", "network `profile`, which sets the timeouts and must be the same in the whole swarm: lan, mesh, narrow for radios below 1 Mbit/s, or local for many nodes on one machine")
	cmd.Flags().StringVar(&o.Listen, "listen", "", "listen on this `HOST` with the default ports, or on HOST:0 with any free ports (127.0.0.1:0 with --profile local)")
	cmd.Flags().StringVar(&o.Advertise, "advertise", "", "`HOST` at which other members reach this machine (default auto-detected)")
}

// BackupPassphraseFlag defines --backup-passphrase-file.
func BackupPassphraseFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "backup-passphrase-file", "", "read the backup's passphrase from this `file` (default $STARLING_BACKUP_PASSPHRASE, or prompt)")
}

// SignerFlag defines --signer.
func (c *Env) SignerFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.Signer, "signer", "", "sign with this `signer` instead of owner.key: ssh-agent, or command:PROGRAM (default $STARLING_SIGNER)")
}

// SplitRelease splits "app/1.5.0" into component and version. For "1.5.0" it returns the given
// component.
func SplitRelease(name, component string) (string, string) {
	if comp, version, ok := strings.Cut(name, "/"); ok {
		return comp, version
	}
	return component, name
}

// ParseRelease is like SplitRelease, but rejects malformed names.
func ParseRelease(name, component string) (comp, version string, err error) {
	comp, version = SplitRelease(name, component)
	if comp == "" || version == "" || strings.Contains(version, "/") || comp == "." || comp == ".." || version == "." || version == ".." {
		return "", "", problem.New(api.Usage, "starling release ls", "invalid release %q: expected VERSION or COMPONENT/VERSION", name)
	}
	return comp, version, nil
}

// ParseRolloutID parses the optional argument that names a rollout. It returns 0 if there is none.
func ParseRolloutID(args []string) (uint64, error) {
	if len(args) == 0 {
		return 0, nil
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "#"), 10, 64)
	if err != nil || id == 0 {
		return 0, problem.Usage(fmt.Sprintf("invalid rollout %q: expected a number from starling rollout ls", args[0]))
	}
	return id, nil
}

// MaxSignedBytes is the maximum size of a file that holds a signed plan or test result.
const MaxSignedBytes = 1 << 20
