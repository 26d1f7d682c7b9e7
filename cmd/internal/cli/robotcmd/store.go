package robotcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewStore returns "starling store".
func NewStore(c *cli.Env) *cobra.Command {
	return cli.Group("store", "Look at, check and clear the images that this machine's node keeps", storeLs(c), storeVerify(c), storeGC(c))
}

func storeLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the cached images and release files, and why they are kept",
		Example: `  starling store ls
  starling store ls --json
  starling store ls --addr unix:/var/lib/starling/api.sock`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*StoreList, error) {
				return listStore(ctx, c, cl)
			}, func(s *StoreList) {
				var sum int64
				rows := [][]string{{"IMAGE", "SIZE", "AGE", "WHAT", "NEEDED"}}
				for i := range s.Images {
					g := &s.Images[i]
					sum += g.Bytes
					needed := cmp.Or(g.Needed, "by nobody")
					if !g.Served {
						needed += ", not served"
					}
					rows = append(rows, []string{
						g.Image.Short(), human.FormatBytes(g.Bytes), human.FormatAge(int64(time.Since(g.Since).Seconds())), cli.OrDash(strings.Join(g.Releases, ", ")), needed,
					})
				}
				if len(s.Images) > 0 {
					c.Table(rows)
				}
				c.Print("%d images, %s; %s of %s are free on the disk", len(s.Images), human.FormatBytes(sum), human.FormatBytes(s.Free), human.FormatBytes(s.Disk))
				printReleaseFiles(c, s.Files)
			})
		},
	}
}

func storeVerify(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Read every byte of every image here, in slots too, and say what is damaged",
		Long: `Let the node read every byte of every image that it has, in the slots and in its image
cache. What is damaged is served no longer; importing its .star file again mends it. The
exit code is 8 if something is damaged.`,
		Example: `  starling store verify
  starling store verify --json
  starling store verify --addr unix:/var/lib/starling/api.sock`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cl, err := c.Client()
			if err != nil {
				return err
			}
			defer cl.Close()
			var s *node.StoreCheck
			err = c.AwaitWork(cmd.Context(), cl, "verify", "", func() (err error) {
				s, err = cl.VerifyStore(cmd.Context())
				return err
			})
			if err != nil {
				return err
			}
			if err := c.Result(s, func() { printStoreCheck(c, s) }); err != nil || s.OK {
				return err
			}
			return problem.Outcome{Code: api.BadSignature}
		},
	}
}

func printStoreCheck(c *cli.Env, s *node.StoreCheck) {
	rows := [][]string{{"IMAGE", "IN", "WHAT", "CHUNKS", ""}}
	for _, g := range s.Images {
		rows = append(rows, []string{g.Image.Short(), g.Place, cli.OrDash(strings.Join(g.Releases, ", ")), fmt.Sprint(g.Chunks), g.Text})
	}
	if len(s.Images) > 0 {
		c.Table(rows)
	}
	c.Print("%s", s.Text)
}

func storeGC(c *cli.Env) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Remove the cached images and release files that nobody needs",
		Long: `Remove the cached images that nobody needs. It keeps the active release, rollback
targets, open rollouts, pinned releases, newer releases and the intermediate releases of
--from. Slots are never touched. The node also does this by itself above the watermark
store.high of its configuration.

On an operator's laptop it also removes the obsolete .star files that ship wrote to the
swarm's directory. Other .star files there are listed, and never removed.`,
		Example: `  starling store gc --dry-run
  starling store gc
  starling store gc --json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*CollectResult, error) {
				return collect(ctx, c, cl, dry)
			}, func(out *CollectResult) { printCollected(c, out) })
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only say what would go")
	return cmd
}
