package releasecmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/operator"
)

// ReleaseResult describes a release in the output of "starling release build", "show" and "verify".
type ReleaseResult struct {
	Schema    string           `json:"schema"`
	File      string           `json:"file,omitempty"`
	Release   node.ReleaseName `json:"release"`
	Variants  []variantView    `json:"variants"`
	From      []string         `json:"from"`
	Fallbacks []string         `json:"fallbacks"`
	Needs     []needView       `json:"needs"`
	Floor     uint64           `json:"security_floor"`
	Notes     string           `json:"notes"`
	Warnings  []string         `json:"warnings"`
	// Builder and Source come from the provenance, and are set only for files. Root is the trust
	// root under which the release is signed, or empty if it is unsigned.
	Builder string `json:"builder,omitempty"`
	Source  string `json:"source,omitempty"`
	Root    string `json:"trust_root,omitempty"`
	Stands  string `json:"stands,omitempty"` // the status in the swarm, such as "active"; not set for files
	// Packs is the number of packs in the file. "release verify" counts only packs that the
	// operator has signed.
	Packs int `json:"packs,omitempty"`
	// Thin is true if the file lacks data that is in the store of the node for which it was built.
	Thin bool `json:"thin,omitempty"`
	// Build is the release's build information.
	Build *buildverify.Build `json:"build,omitempty"`
}

// A needView is a dependency on another component, which must run at this counter or a higher one.
type needView struct {
	Component string `json:"component"`
	Counter   uint64 `json:"counter"`
}

// A variantView describes the image of a release for one kind of robot.
type variantView struct {
	Name   string            `json:"name"`
	Match  map[string]string `json:"match"`
	Bytes  uint64            `json:"bytes"`
	Image  manifest.Digest   `json:"image"`
	Driver string            `json:"driver"`
	Run    []string          `json:"run"`
	// Settings is YAML; only "release show --settings" sets it.
	Settings string `json:"settings,omitempty"`
}

func viewBuilt(file string, r *manifest.Release, warnings []string) *ReleaseResult {
	v := &ReleaseResult{
		Schema: "starling.release/v1", File: file, From: append([]string{}, r.From...), Fallbacks: []string{}, Needs: []needView{}, Floor: r.SecurityFloor, Notes: r.Notes,
		Release:  cli.NameOf(r),
		Warnings: append([]string{}, warnings...),
	}
	for _, f := range r.Fallbacks {
		v.Fallbacks = append(v.Fallbacks, f.Version)
	}
	for _, n := range r.Needs {
		v.Needs = append(v.Needs, needView{n.Component, n.Counter})
	}
	for _, w := range r.Variants {
		v.Variants = append(v.Variants, variantView{w.Name, w.Match, w.Bytes, w.Manifest, w.Driver, append([]string{}, w.Run...), ""})
	}
	return v
}

// printRelease prints a release. t resolves the versions of its dependencies, and may be nil.
func printRelease(c *cli.Env, r *manifest.Release, t *trust.Set) {
	c.Print("%s %s, counter %d   %s", r.Component, r.Version, r.Counter, r.Digest())
	rows := [][]string{{"VARIANT", "ROBOTS", "SIZE", "IMAGE", "COMMAND"}}
	for _, v := range r.Variants {
		match := cmp.Or(human.FormatLabels(v.Match), "every robot")
		rows = append(rows, []string{v.Name, match, human.FormatBytes(int64(v.Bytes)), v.Manifest.Short(), cli.OrDash(strings.Join(v.Run, " "))})
	}
	c.Table(rows)
	for _, v := range r.Variants {
		if slices.Contains(v.Requires, manifest.SettingsRequirement) {
			c.Print("the release%s includes settings; robots whose Starling version does not support release settings defer the release", human.VariantSuffix(v.Name))
		}
		if slices.Contains(v.Requires, manifest.ThresholdsRequirement) {
			c.Print("the release%s has metric thresholds that can fail a trial; robots whose Starling version does not support thresholds defer the release", human.VariantSuffix(v.Name))
		}
		if asked := slices.DeleteFunc(slices.Clone(v.Requires), func(w string) bool { return !slices.Contains(releasebuild.Abilities, w) }); len(asked) > 0 {
			c.Print("the release%s requires %s", human.VariantSuffix(v.Name), strings.Join(asked, ", "))
		}
	}
	if len(r.From) > 0 {
		c.Print("can be installed directly only over version %s", strings.Join(r.From, ", "))
	}
	for _, f := range r.Fallbacks {
		c.Print("fallback release: %s", f)
	}
	for _, n := range r.Needs {
		c.Print("needs %s or newer", operator.DescribeNeed(t, n))
	}
	if r.Notes != "" {
		c.Print("notes: %s", r.Notes)
	}
}

func releaseShow(c *cli.Env) *cobra.Command {
	var component string
	var settings bool
	cmd := &cobra.Command{
		Use:   "show RELEASE|FILE.star",
		Short: "Show the details of a signed release or a .star file",
		Example: `  starling release show 1.5.0
  starling release show nav-1.5.0.star
  starling release show models/2026-05 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.HasSuffix(args[0], ".star") {
				return showFile(c, args[0], settings)
			}
			v, err := c.Connect(cmd.Context())
			if err != nil {
				return err
			}
			comp, version, err := cli.ParseRelease(args[0], component)
			if err != nil {
				return err
			}
			l, err := v.FindRelease(comp, version)
			if err != nil {
				return err
			}
			rel, _, err := v.FetchRelease(cmd.Context(), l.Ref)
			if err != nil {
				return err
			}
			all, err := v.Client.Releases(cmd.Context())
			if err != nil {
				return err
			}
			out := viewBuilt("", rel, nil)
			out.Root, out.Build = v.Trust.Root().String(), buildverify.Fetch(cmd.Context(), v, rel)
			for i := range all.Releases {
				if all.Releases[i].Digest == l.Ref.Digest {
					out.Stands = releaseStatus(&all.Releases[i])
				}
			}
			if settings {
				return showSettings(c, out, buildverify.StoreReader(cmd.Context(), v))
			}
			return c.Result(out, func() {
				printRelease(c, rel, v.Trust)
				buildverify.Print(c, buildverify.Compare(nil, out.Build), 0, true)
				c.Print("status in swarm %s: %s", v.Status.Swarm, cli.OrDash(out.Stands))
			})
		},
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	cmd.Flags().BoolVar(&settings, "settings", false, "print the parsed settings of each variant, without secrets")
	return cmd
}

func showFile(c *cli.Env, path string, settings bool) error {
	b, err := bundle.Open(path)
	if err != nil {
		return err
	}
	defer b.Close()
	rel := b.Release()
	out := viewBuilt(path, rel, nil)
	p, key := b.Provenance()
	out.Thin = b.Thin()
	out.Builder, out.Source, out.Packs, out.Build = key.String(), p.Source, len(b.Packs()), buildverify.InFile(b)
	if t, err := trust.DecodeBundle(b.Metadata()); err == nil { // an unsigned file has none
		out.Root = manifest.Sum(t.Roots[0]).String()
	}
	if settings {
		return showSettings(c, out, buildverify.FileReader(b))
	}
	return c.Result(out, func() {
		printRelease(c, rel, nil)
		warnThin(c, out)
		c.Print("built with %s", strings.TrimSpace(out.Build.Tool+" "+out.Build.Revision))
		buildverify.Print(c, buildverify.Compare(nil, out.Build), 0, true)
		if out.Packs > 0 {
			c.Print("delta packs: %d", out.Packs)
		}
		if out.Root == "" {
			c.Print("not signed by an owner")
			c.Hint("starling release sign %s", human.ShellQuote(path))
			return
		}
		c.Print("signed under trust root %s (not verified)", out.Root)
		c.Hint("starling release verify %s --root %s", human.ShellQuote(path), out.Root)
	})
}

func warnThin(c *cli.Env, r *ReleaseResult) {
	if r.Thin {
		c.Print("warning: the file is thin: it holds only changed data, and is incomplete without the store of the node for which it was built")
		c.Hint("to get a complete file, import this one there, and run: starling release export %s/%s", r.Release.Component, r.Release.Version)
	}
}

func releaseVerify(c *cli.Env) *cobra.Command {
	var root string
	var d buildverify.Demand
	cmd := &cobra.Command{
		Use:   "verify FILE.star",
		Short: "Verify the contents and signatures of a .star file",
		Long: `Verify every chunk and delta pack in a .star file, its provenance, and the
owner's signatures.

Signatures are verified against --root, or else against the trust root of this
machine's swarm. If there is neither, the command prints the trust root stored
in the file. Compare that value with your swarm's trust root.`,
		Example: `  starling release verify nav-1.5.0.star
  starling release verify nav-1.5.0.star --root 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
  starling release verify nav-1.5.0.star --json`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := bundle.Open(args[0])
			if err != nil {
				return err
			}
			defer b.Close()
			p := c.StartProgress("verify " + filepath.Base(args[0]))
			err = b.VerifyTelling(cmd.Context(), p.Update)
			p.Done()
			if err != nil {
				return err
			}
			pin, err := c.TrustRoot(root)
			if err != nil {
				return err
			}
			return reportVerified(c, args[0], b, pin, &d)
		},
	}
	cmd.Flags().StringVar(&root, "root", "", "verify against this trust root (64 hexadecimal digits, as printed by starling init)")
	d.Define(cmd)
	return cmd
}

// reportVerified checks the signatures of b, checks that b meets the requirements in d, and
// prints the result. The caller must have verified the content of b.
func reportVerified(c *cli.Env, path string, b *bundle.Bundle, pin *manifest.Digest, d *buildverify.Demand) error {
	rel := b.Release()
	_, key := b.Provenance()
	out := viewBuilt(path, rel, nil)
	out.Schema, out.Builder, out.Thin = "starling.verified/v1", key.String(), b.Thin()
	trusted := "not signed by an owner"
	if len(b.Metadata()) > 0 {
		set, err := verifySignatures(b, pin)
		if err != nil {
			return err
		}
		out.Root, out.Packs = set.Root().String(), signedPacks(b, set.Root(), set.Roles().Plan)
		trusted = "signed by the owner under trust root " + out.Root
		if pin == nil {
			trusted = "signed under trust root " + out.Root + " (check that this is your swarm's trust root)"
		}
	} else if pin != nil {
		return problem.New(api.BadSignature, "starling release sign "+human.ShellQuote(path), "%s is intact, but not signed by an owner", path)
	}
	out.Build = buildverify.InFile(b)
	if err := d.Check(rel.Component, out.Build); err != nil {
		return err
	}
	return c.Result(out, func() {
		c.Print("%s: all checksums match", path)
		warnThin(c, out)
		c.Print("%s %s, counter %d   %s", rel.Component, rel.Version, rel.Counter, rel.Digest())
		c.Print("builder key: %s", key)
		buildverify.Print(c, buildverify.Compare(nil, out.Build), 0, true)
		c.Print("%s", trusted)
		if n := len(b.Packs()); n > 0 {
			c.Print("delta packs: %d (%d signed by the operator; robots use only signed delta packs)", n, out.Packs)
		}
		if out.Root == "" {
			c.Hint("starling release sign %s", human.ShellQuote(path))
		}
	})
}

// verifySignatures checks that the trust metadata in b lists its release, and returns that metadata. If
// pin is nil, the trust root is taken from b itself.
func verifySignatures(b *bundle.Bundle, pin *manifest.Digest) (*trust.Set, error) {
	t, err := trust.DecodeBundle(b.Metadata())
	if err != nil {
		return nil, err
	}
	set, err := trust.Open(*cmp.Or(pin, new(manifest.Sum(t.Roots[0]))), t, nil, time.Time{})
	if err == nil {
		_, err = set.VerifyRelease(b.ReleaseBytes())
	}
	return set, err
}

// signedPacks counts the packs (binary deltas) in b that robots will accept. These are the packs
// that are validly signed by the given keys under the given trust root.
func signedPacks(b *bundle.Bundle, root manifest.Digest, keys envelope.Keys) (n int) {
	for _, p := range b.Packs() {
		x, err := delta.OpenNoticeOf(p.Notice(), root, keys, b.Release())
		if err != nil {
			continue
		}
		if img, err := p.Image(); err == nil && x.Fits(img.Manifest()) == nil {
			n++
		}
	}
	return n
}

// showSettings prints the settings of each variant as a YAML document.
func showSettings(c *cli.Env, release *ReleaseResult, read buildverify.ImageReader) error {
	for i, v := range release.Variants {
		text, err := settingsText(v.Image, read)
		if err != nil {
			return fmt.Errorf("read the settings%s: %w", human.VariantSuffix(v.Name), err)
		}
		release.Variants[i].Settings = string(text)
	}
	return c.Result(release, func() {
		for _, v := range release.Variants {
			c.Print("--- # variant %s", v.Name)
			for line := range strings.Lines(v.Settings) {
				c.Print("%s", strings.TrimSuffix(line, "\n"))
			}
		}
	})
}

func settingsText(image manifest.Digest, read buildverify.ImageReader) ([]byte, error) {
	var s manifest.Settings
	data, err := read(image, manifest.SettingsFile, manifest.MaxSettingsBytes)
	if err == nil && data != nil {
		s, err = manifest.ParseSettings(data)
	}
	if err != nil {
		return nil, err
	}
	if data, err = read(image, manifest.MeasureFile, manifest.MaxSettingsBytes); err == nil && data != nil {
		s.Measure = new(manifest.Measure)
		*s.Measure, err = manifest.ParseMeasure(data)
	}
	if err != nil {
		return nil, err
	}
	return config.PrintRelease(s)
}
