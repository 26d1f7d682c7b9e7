package releasecmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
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
	return cli.Group("release", "Build, sign, carry, check, compare and list releases",
		releaseBuild(c), releaseCheck(c), sign, releaseImport(c), releaseExport(c), releaseRm(c), releaseVerify(c), releaseLs(c), releaseShow(c), releaseDiff(c), releasePack(c))
}

func releaseSign(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "sign FILE.star",
		Short: "Publish a release under the owner's key",
		Long: `Add the release in FILE to what the owner's keys vouch for, and put the proof into
the file, so that a stick with it carries all a robot needs. If the agent runs, the
swarm learns of it at once; nothing is installed by that.

It needs owner.key and operator.key. Where several owners must sign, or you are none, it
writes FILE.star.draft for starling key cosign; type it again when that is back.`,
		Example: `  starling release sign nav-1.5.0.star
  starling release publish nav-1.5.0.star
  starling release sign nav-1.5.0.star --passphrase-file secret.txt --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := Sign(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return c.Result(out, func() {
				c.Print("%s %s (%s) is signed; %s", out.Release.Component, out.Release.Version, out.Release.Digest.Short(), out.Text)
				c.Hint("starling release import %s", human.ShellQuote(args[0]))
			})
		},
	}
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
		Schema: "starling.signed/v1", File: file, Text: "the agent does not run and learns of it from the file",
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
	if alone, err := cosign.SignsAlone(h, set); err != nil {
		return nil, err
	} else if l, ok := set.Release(rel.Component, rel.Version); !alone && ok && l.Ref == rel.Ref() {
		return base, nil
	} else if !alone {
		return cosign.CollectRelease(c, h, set, file, rel, now)
	}
	owner, err := c.Keys().Open(h, trust.RoleOwner)
	if err != nil {
		return nil, err
	}
	operator, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	signers := trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{operator}}
	return trust.Publish(base, []*manifest.Release{rel}, signers, now)
}

func releaseImport(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE.star",
		Short: "Give the images in a .star file to the agent, which serves them",
		Example: `  starling release import nav-1.5.0.star
  starling release import /media/stick/nav-1.5.0.star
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
		Short: "List the releases that the owner has signed",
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
		c.Print("the owner has signed no release yet")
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
	word := "the swarm has it"
	if !all.Trust.Published {
		word = "the swarm does not have it yet"
	}
	if all.Trust.Expired {
		word += "; it has EXPIRED: starling key renew"
	}
	c.Print("trust metadata %d.%d, good until %s; %s", all.Trust.Root, all.Trust.Targets, all.Trust.Expires.Local().Format("2006-01-02"), word)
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
		Short: "Remove a release's images from this machine's node; it stays signed",
		Long: `Remove the images of a release from the cache of this machine's node. Refused
for what the swarm runs, goes to or may go back to. The release stays signed, other
members keep what they have, and an import brings it back.`,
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
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "which part of the robots' software")
	return cmd
}
