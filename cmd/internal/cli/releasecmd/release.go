package releasecmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/cosign"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// NewRelease returns "starling release".
func NewRelease(c *cli.Env) *cobra.Command {
	sign := releaseSign(c)
	sign.Aliases = []string{"publish"}
	return cli.Group("release", "Build, sign, inspect, import and export releases",
		releaseBuild(c), releaseCheck(c), sign, releaseImport(c), releaseExport(c), releaseRm(c), releaseVerify(c), releaseLs(c), releaseShow(c), releaseDiff(c), releasePack(c))
}

func releaseSign(c *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sign FILE.star",
		Short: "Sign a release with the owner key",
		Long: `Sign the release in FILE.star with the owner key and add it to the trust
metadata. The signatures are also stored in the file, so a robot can verify the
release offline, for example from a USB drive.

If the local node is running, the new trust metadata is published to the swarm
immediately. Signing installs nothing.

This command needs owner.key and operator.key. If several owners must sign, or
you are not an owner, it writes FILE.star.draft. Have the owners sign that file
with "starling key cosign", then run this command again.`,
		Example: `  starling release sign nav-1.5.0.star
  starling release sign nav-1.5.0.star --dir ./orchard
  starling release sign nav-1.5.0.star --passphrase-file secret.txt --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := Sign(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return c.Result(out, func() {
				c.Print("signed %s %s; %s", out.Release.Component, out.Release.Version, out.Text)
				c.Hint("starling release import %s", human.ShellQuote(args[0]))
			})
		},
	}
	c.SignerFlag(cmd)
	return cmd
}

// SignResult is the output of "starling release sign".
type SignResult struct {
	Schema    string           `json:"schema"`
	File      string           `json:"file"`
	Release   node.ReleaseName `json:"release"`
	Published bool             `json:"published"` // the voters have accepted the new trust metadata
	Text      string           `json:"text"`
}

// Sign publishes the release in a .star file under the owner's key.
func Sign(ctx context.Context, c *cli.Env, file string) (*SignResult, error) {
	b, err := bundle.Open(file)
	if err != nil {
		return nil, err
	}
	rel := b.Release()
	if err := b.Close(); err != nil {
		return nil, err
	}
	h, err := c.Home()
	if err != nil {
		return nil, err
	}
	base, cl, err := c.CurrentTrust(ctx, h)
	if err != nil {
		return nil, err
	}
	if cl != nil {
		defer cl.Close()
	}
	next, err := publish(ctx, c, cl, h, base, file, rel)
	if err != nil {
		return nil, err
	}
	out := &SignResult{
		Schema: "starling.signed/v1", File: file, Text: "the local node is not running and gets the signature when the file is imported",
		Release: node.ReleaseName{Component: rel.Component, Version: rel.Version, Counter: rel.Counter, Digest: rel.Digest()},
	}
	// Publish before the file is marked as signed, so that the swarm resolves a conflict between
	// two laptops first.
	if cl != nil {
		done, err := c.NewOperator(cl).Publish(ctx, next)
		if err != nil {
			return nil, problem.OlderAgent(err, "/v1/publish")
		}
		out.Published, out.Text = done.Published, done.Text
	}
	if err := safefile.Replacing(safefile.Resolve(file), safefile.HiddenPrefix, func() error { return bundle.SetMetadata(file, next.Encode()) }); err != nil {
		return nil, err
	}
	return out, safefile.Write(h.Path("trust"), next.Encode(), 0o600)
}

// renewWithin is how long before its expiry the trust metadata is renewed even if it is unchanged.
// The metadata is valid for 30 days.
const renewWithin = 15 * 24 * time.Hour

// publish returns trust metadata that lists the release, signed with the owner's and the operator's
// key. If the release is already listed, publish returns the metadata unchanged. The exception is
// metadata that is about to expire, which publish renews with the operator's key.
func publish(ctx context.Context, c *cli.Env, cl *api.Client, h swarmdir.Dir, base *trust.Bundle, file string, rel *manifest.Release) (*trust.Bundle, error) {
	set, err := trust.Open(manifest.Sum(base.Roots[0]), base, nil, time.Time{})
	if err != nil {
		return nil, err
	}
	var s *node.Status
	if cl != nil {
		if s, err = cl.Status(ctx); err != nil {
			return nil, err
		}
		if err := (&operator.Operator{Client: cl, Status: s}).CheckNeeds(ctx, len(rel.Needs)); err != nil {
			return nil, err
		}
	}
	now, err := c.SigningTime(time.Now(), set, s)
	if err != nil {
		return nil, err
	}
	if l, ok := set.Release(rel.Component, rel.Version); ok && l.Ref == rel.Ref() && set.Expires().Sub(now) < renewWithin {
		operator, err := c.Keys().Open(h, trust.RoleOperator)
		if err != nil {
			return nil, err
		}
		return trust.Renew(base, trust.Signers{Operator: []ed25519.PrivateKey{operator}}, now)
	}
	if alone, err := cosign.SignsAlone(c, h, set); err != nil {
		return nil, err
	} else if l, ok := set.Release(rel.Component, rel.Version); !alone && ok && l.Ref == rel.Ref() {
		return base, nil
	} else if !alone {
		return cosign.CollectRelease(ctx, c, h, set, file, rel, now)
	}
	owners, err := c.Keys().OpenOwner(ctx, h, slices.Concat(set.Owner().Keys, set.ReleaseKeys()))
	if err != nil {
		return nil, err
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{External: owners, Operator: []ed25519.PrivateKey{operator}}
	return trust.Publish(base, []*manifest.Release{rel}, signers, now)
}

func releaseImport(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE.star",
		Short: "Import a .star file so that the local node can serve it",
		Example: `  starling release import nav-1.5.0.star
  starling release import /media/usb/nav-1.5.0.star
  starling release import nav-1.5.0.star --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := os.Stat(args[0]); err != nil { // the file may have been split into parts
				b, err := bundle.Open(args[0])
				if err != nil {
					return err
				}
				if err := b.Close(); err != nil {
					return err
				}
			}
			return cli.Query(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (*api.Imported, error) {
				return c.Import(ctx, cl, args[0])
			}, func(out *api.Imported) {
				c.Print("%s", out.Text)
				c.Hint("starling rollout plan %s/%s", out.Release.Component, out.Release.Version)
			})
		},
	}
}

func releaseLs(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List signed releases",
		Example: `  starling release ls
  starling release ls --json
  starling release ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Query(cmd.Context(), c, (*api.Client).Releases, func(all *node.Releases) { printReleases(c, all) })
		},
	}
}

func printReleases(c *cli.Env, all *node.Releases) {
	if len(all.Releases) == 0 {
		c.Print("no signed releases")
		c.Hint("starling release build PATH --version V -o FILE.star")
		return
	}
	rows := [][]string{{"RELEASE", "COUNTER", "DIGEST", "STATUS", "VARIANTS", "SERVED HERE", "NOTES"}}
	for i := range all.Releases {
		r := &all.Releases[i]
		rows = append(rows, []string{
			r.Component + "/" + r.Version, fmt.Sprint(r.Counter), r.Digest.Short(), cli.OrDash(releaseStatus(r)),
			cli.OrDash(strings.Join(r.Variants, " ")), cli.OrDash(strings.Join(r.Held, " ")), r.Notes,
		})
	}
	c.Table(rows)
	word := "published to the swarm"
	if !all.Trust.Published {
		word = "not yet published to the swarm"
	}
	if all.Trust.Expired {
		word += "; EXPIRED, run: starling key renew"
	}
	c.Print("trust metadata %d.%d: valid until %s, %s", all.Trust.Root, all.Trust.Targets, all.Trust.Expires.Local().Format("2006-01-02"), word)
}

func releaseStatus(r *node.ReleaseView) string {
	var out []string
	for _, w := range []struct {
		is   bool
		word string
	}{{r.Active, "active"}, {r.Previous, "previous"}, {r.Rolling, "rolling out"}, {r.Quarantined, "blocked"}} {
		if w.is {
			out = append(out, w.word)
		}
	}
	return strings.Join(out, ", ")
}

func releaseRm(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "rm RELEASE",
		Short: "Remove a release's images from the local node",
		Long: `Remove the images of a release from the local node's cache. The release stays
signed, and other members keep their copies. To restore the images, run
"starling release import".

You cannot remove the active release, a release that is being rolled out, or a
rollback target.`,
		Example: `  starling release rm 1.4.2
  starling release rm models/2026-04
  starling release rm 1.4.2 --json`,
		Args: cobra.ExactArgs(1),
		RunE: c.WithClient(func(cmd *cobra.Command, cl *api.Client, args []string) error {
			comp, version, err := cli.ParseRelease(args[0], component)
			if err != nil {
				return err
			}
			out, err := cl.RemoveRelease(cmd.Context(), comp, version)
			if err != nil {
				return err
			}
			return c.Result(out, func() { c.Print("%s", out.Text) })
		}),
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}
