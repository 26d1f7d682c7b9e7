package rootcmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/config"
)

// systemFilesCommand returns the hidden command "starling system-files", which is used to build
// packages.
func systemFilesCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "system-files ROOT DATE",
		Short:  "Write a package's units, man pages and completions below ROOT",
		Hidden: true,
		Args:   cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := systemFiles(cmd.Root(), args[1])
			for name, text := range files {
				path := filepath.Join(args[0], name)
				err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
			}
			return err
		},
	}
}

func systemFiles(root *cobra.Command, date string) (map[string]string, error) {
	var bash, zsh, fish strings.Builder
	err := errors.Join(root.GenBashCompletionV2(&bash, true), root.GenZshCompletion(&zsh), root.GenFishCompletion(&fish, true))
	files := map[string]string{
		"/usr/share/bash-completion/completions/starling":    bash.String(),
		"/usr/share/zsh/vendor-completions/_starling":        zsh.String(),
		"/usr/share/fish/vendor_completions.d/starling.fish": fish.String(),
	}
	for name, text := range setup.Units([]string{setup.PackagedDaemon, "--config", setup.ConfigFile}, setup.Sandbox(&config.Config{Dir: setup.StateDir}), setup.TCPSysctls) {
		files[filepath.Join(setup.PackageUnitDir, name)] = text
	}
	eachCommand(root, func(cmd *cobra.Command) { files["/usr/share/man/man1/"+pageName(cmd)+".1"] = manPage(cmd, date) })
	return files, err
}
