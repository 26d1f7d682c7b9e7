package robotcmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// NewStore returns "starling store".
func NewStore(c *cli.Env) *cobra.Command {
	return cli.Group("store", "List, verify and clean up this node's cached images", storeLs(c), storeVerify(c), storeGC(c))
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
				rows := [][]string{{"IMAGE", "SIZE", "AGE", "RELEASES", "KEPT BECAUSE"}}
				for i := range s.Images {
					g := &s.Images[i]
					sum += g.Bytes
					needed := cmp.Or(g.Needed, "not needed")
					if !g.Served {
						needed += ", not served"
					}
					rows = append(rows, []string{
						g.Image.Short(), human.FormatBytes(g.Bytes), human.FormatAge(int64(time.Since(g.Since).Seconds())), cli.OrDash(human.ImageNames(g.Releases, ", ")), needed,
					})
				}
				if len(s.Images) > 0 {
					c.Table(rows)
				}
				c.Print("%s (%s); free disk space: %s of %s", human.Count(len(s.Images), "image"), human.FormatBytes(sum), human.FormatBytes(s.Free), human.FormatBytes(s.Disk))
				printReleaseFiles(c, s.Files)
			})
		},
	}
}

func storeVerify(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify all images on this machine and report damage",
		Long: `Verify every byte of every image on this machine, in the slots and in the image
cache. The node stops serving damaged data. To repair an image, import its .star
file again. The exit code is 8 if any image is damaged.`,
		Example: `  starling store verify
  starling store verify --json
  starling store verify --addr unix:/var/lib/starling/api.sock`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE: c.WithClient(func(ctx context.Context, cl *api.Client, _ []string) error {
			s, err := cli.AwaitWork(ctx, c, cl, "verify", "", cl.VerifyStore)
			if err != nil {
				return err
			}
			return cli.Verdict(c, s, s.OK, api.BadSignature, func() { printStoreCheck(c, s) })
		}),
	}
}

func printStoreCheck(c *cli.Env, s *node.StoreCheck) {
	rows := [][]string{{"IMAGE", "LOCATION", "RELEASES", "CHUNKS", "RESULT"}}
	for _, g := range s.Images {
		rows = append(rows, []string{g.Image.Short(), g.Place, cli.OrDash(human.ImageNames(g.Releases, ", ")), fmt.Sprint(g.Chunks), g.Text})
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
		Short: "Remove cached images and release files that are not needed",
		Long: `Remove cached images that are not needed. The command keeps the active release,
rollback targets, releases of rollouts in progress, pinned releases, newer
releases and the intermediate releases of --from. It never changes the slots.
The node also cleans up automatically when disk usage exceeds store.high.

On an operator's laptop, the command also removes obsolete .star files that
"starling ship" wrote to the swarm directory. Other .star files there are
listed, but never removed.`,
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
	cmd.Flags().BoolVar(&dry, "dry-run", false, "list what would be removed, without removing it")
	return cmd
}

// maxNamedFiles limits the file names in one message.
const maxNamedFiles = 12

// StoreList is the output of "starling store ls".
type StoreList struct {
	*node.StoreView
	Files []swarmdir.ReleaseFile `json:"files"`
}

// CollectResult is the output of "starling store gc".
type CollectResult struct {
	*node.Collected
	RemovedFiles []swarmdir.ReleaseFile `json:"removed_files"`
	// UnmanagedFiles are the .star files that only the user may remove.
	UnmanagedFiles []swarmdir.ReleaseFile `json:"unmanaged_files"`
}

// releaseFiles returns the operator's swarm directory and its .star files. The directory is "" on
// a robot, and if --addr selects the node, which may belong to another directory.
func releaseFiles(ctx context.Context, c *cli.Env, cl *api.Client) (swarmdir.Dir, []swarmdir.ReleaseFile, error) {
	h, err := c.Home()
	if c.Addr != "" || err != nil || safefile.Missing(h.Path(swarmdir.OperatorFile)) {
		return "", []swarmdir.ReleaseFile{}, nil
	}
	signed, err := cl.Releases(ctx)
	if err != nil {
		return "", nil, err
	}
	files, err := h.ReleaseFiles(signed.Releases)
	return h, files, err
}

func listStore(ctx context.Context, c *cli.Env, cl *api.Client) (out *StoreList, err error) {
	out = &StoreList{}
	if out.StoreView, err = cl.Stored(ctx); err != nil {
		return nil, err
	}
	_, out.Files, err = releaseFiles(ctx, c, cl)
	return out, err
}

func printReleaseFiles(c *cli.Env, files []swarmdir.ReleaseFile) {
	if len(files) == 0 {
		return
	}
	rows := [][]string{{"FILE", "SIZE", "AGE", "KEPT BECAUSE"}}
	for _, f := range files {
		needed := cmp.Or(f.Needed, "not needed")
		if !f.Managed {
			needed = "not managed; remove it yourself"
		}
		rows = append(rows, []string{filepath.Base(f.Path), human.FormatBytes(f.Bytes), human.FormatAge(int64(time.Since(f.Since).Seconds())), needed})
	}
	c.Print("")
	c.Table(rows)
	c.Print("%s in %s", countFiles(files), filepath.Dir(files[0].Path))
}

// collect removes the unneeded images and release files.
func collect(ctx context.Context, c *cli.Env, cl *api.Client, dryRun bool) (out *CollectResult, err error) {
	out = &CollectResult{RemovedFiles: []swarmdir.ReleaseFile{}}
	if out.Collected, err = cl.Collect(ctx, dryRun); err != nil {
		return nil, err
	}
	h, files, err := releaseFiles(ctx, c, cl)
	if err == nil && h != "" {
		out.RemovedFiles, err = h.RemoveReleaseFiles(files, dryRun)
	}
	out.UnmanagedFiles = slices.DeleteFunc(files, func(f swarmdir.ReleaseFile) bool { return f.Managed })
	return out, err
}

func printCollected(c *cli.Env, out *CollectResult) {
	if len(out.Removed) > 0 || len(out.RemovedFiles) == 0 {
		c.Print("%s", out.Text)
	}
	if files := out.RemovedFiles; len(files) > 0 {
		verb := "removed"
		if out.DryRun {
			verb = "would remove"
		}
		c.Print("%s %s: %s", verb, countFiles(files), nameFiles(files))
	}
	if files := out.UnmanagedFiles; len(files) > 0 {
		c.Print("kept %s that you or an older Starling version put in %s: %s", countFiles(files), filepath.Dir(files[0].Path), nameFiles(files))
		c.Hint("delete the files that you do not need; starling store ls lists them all")
	}
}

// countFiles returns a text such as "2 release files (6 MiB)".
func countFiles(files []swarmdir.ReleaseFile) string {
	sum := lists.Sum(files, func(f swarmdir.ReleaseFile) int64 { return f.Bytes })
	return fmt.Sprintf("%s (%s)", human.Count(len(files), "release file"), human.FormatBytes(sum))
}

func nameFiles(files []swarmdir.ReleaseFile) string {
	names := lists.Map(files, func(f swarmdir.ReleaseFile) string { return filepath.Base(f.Path) })
	return strings.Join(human.Shorten(names, maxNamedFiles), ", ")
}
