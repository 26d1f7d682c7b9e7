package releasecmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// diffFiles bounds the files that are listed for one variant.
const diffFiles = 10

func releaseDiff(c *cli.Env) *cobra.Command {
	var component string
	cmd := &cobra.Command{
		Use:   "diff OLD NEW",
		Short: "Compare two releases and show the download size of the update",
		Long: `Show how much a robot that runs OLD must download to update to NEW. For each
variant, the output has the size that the robot already has, the download size
with and without a delta pack, and the files that changed most.

The output also compares the source revision, the builder, the dependencies
that the lockfiles pin, and the system packages. Nothing is modified.

OLD and NEW are .star files or signed releases. The size of a new delta pack can
be computed only if both are .star files.`,
		Example: `  starling release diff nav-1.4.2.star nav-1.5.0.star
  starling release diff 1.4.2 1.5.0
  starling release diff nav-1.4.2.star nav-1.5.0.star --json`,
		Args:        cobra.ExactArgs(2),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			old, err := openCompared(cmd.Context(), c, args[0], component)
			if err != nil {
				return err
			}
			defer old.close()
			fresh, err := openCompared(cmd.Context(), c, args[1], component)
			if err != nil {
				return err
			}
			defer fresh.close()
			p := c.StartProgress("compare " + old.rel.Version + " with " + fresh.rel.Version)
			out, err := diff(cmd.Context(), old, fresh, p.Update)
			p.Done()
			if err != nil {
				return err
			}
			out.Build = buildverify.Compare(old.build(cmd.Context()), fresh.build(cmd.Context()))
			return c.Result(out, func() { printDiff(c, out); buildverify.Print(c, out.Build, math.MaxInt, true) })
		},
	}
	cmd.Flags().StringVar(&component, "component", manifest.DefaultComponent, "component that the release belongs to")
	return cmd
}

// A comparedRelease is one of two releases that are compared.
type comparedRelease struct {
	rel   *manifest.Release
	file  *bundle.Bundle     // nil if the release comes from the agent
	agent *operator.Operator // nil if the release comes from a file
}

func (s *comparedRelease) close() {
	if s.file != nil {
		s.file.Close() // open for reading only
	}
}

// openCompared opens a .star file, or fetches a release from the agent.
func openCompared(ctx context.Context, c *cli.Env, name, component string) (*comparedRelease, error) {
	if strings.HasSuffix(name, ".star") {
		b, err := bundle.Open(name)
		if err != nil {
			return nil, err
		}
		return &comparedRelease{rel: b.Release(), file: b}, nil
	}
	v, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	s := &comparedRelease{agent: v}
	l, err := v.FindRelease(cli.SplitRelease(name, component))
	if err == nil {
		s.rel, _, err = v.FetchRelease(ctx, l.Ref)
	}
	return s, err
}

// manifest returns the manifest of a variant's image.
func (s *comparedRelease) manifest(ctx context.Context, d manifest.Digest) (*manifest.Manifest, error) {
	if s.file != nil {
		return s.file.Manifest(d)
	}
	return s.agent.Manifest(ctx, d)
}

// DiffResult is the output of "starling release diff".
type DiffResult struct {
	Schema   string              `json:"schema"`
	From     string              `json:"from"`
	To       string              `json:"to"`
	Variants []diffVariant       `json:"variants"`
	Build    *buildverify.Change `json:"build,omitempty"`
}

type diffVariant struct {
	Variant string     `json:"variant"`
	Bytes   int64      `json:"bytes"`         // size of the image
	Copied  int64      `json:"copied_bytes"`  // bytes that the old image already has
	Missing int64      `json:"missing_bytes"` // the remaining bytes, counting each distinct chunk once
	Wire    int64      `json:"wire_bytes"`    // transfer size of the missing chunks; -1 if unknown
	Pack    int64      `json:"pack_bytes"`    // size of the pack; -1 if there is none or it is unknown
	Made    int64      `json:"made_bytes"`    // missing bytes that the pack reconstructs
	Fetch   int64      `json:"fetch_bytes"`   // total download: the pack and the chunks it does not cover; -1 if unknown
	Files   []diffFile `json:"files"`         // the files with the most missing bytes
	More    int        `json:"more_files"`    // the number of changed files that Files omits
}

type diffFile struct {
	Path    string `json:"path"`
	Bytes   int64  `json:"bytes"`
	Missing int64  `json:"missing_bytes"`
	Why     string `json:"why"`
}

// diff compares each variant of the new release (fresh) with the corresponding variant of the old
// release. If the function progress is not nil, it receives the progress of each pack that is
// built.
func diff(ctx context.Context, old, fresh *comparedRelease, progress func(done, total int64)) (*DiffResult, error) {
	out := &DiffResult{Schema: "starling.diff/v1", From: old.rel.Version, To: fresh.rel.Version, Variants: []diffVariant{}}
	for _, v := range fresh.rel.Variants {
		i := slices.IndexFunc(old.rel.Variants, func(w manifest.Variant) bool { return w.Name == v.Name || len(old.rel.Variants) == 1 })
		from := &manifest.Manifest{} // empty if old has no such variant
		if i >= 0 {
			var err error
			if from, err = old.manifest(ctx, old.rel.Variants[i].Manifest); err != nil {
				return nil, err
			}
		}
		to, err := fresh.manifest(ctx, v.Manifest)
		if err != nil {
			return nil, err
		}
		d, err := compare(ctx, v.Name, from, to, old, fresh)
		if err != nil {
			return nil, err
		}
		if old.file != nil && fresh.file != nil && i >= 0 && d.Missing > 0 {
			if err := d.pack(ctx, old.file, fresh.file, old.rel.Variants[i].Manifest, v.Manifest, progress); err != nil {
				return nil, err
			}
		} else if x := fresh.notice(ctx, from, to); i >= 0 && x != nil {
			d.Pack, d.Made = int64(x.Bytes), int64(x.Covers)
		}
		out.Variants = append(out.Variants, d)
	}
	return out, nil
}

// compare returns the differences between two images that can be determined without a delta pack.
func compare(ctx context.Context, name string, from, to *manifest.Manifest, old, fresh *comparedRelease) (diffVariant, error) {
	cmp := delta.Compare(from, to)
	changed, unknown, err := changedFiles(ctx, cmp.Files, from, to, old, fresh)
	d := diffVariant{Variant: name, Bytes: cmp.Bytes, Missing: cmp.Missing, Copied: cmp.Bytes - cmp.Missing, Wire: -1, Pack: -1, Fetch: -1, Files: []diffFile{}}
	if cmp.Missing == 0 {
		d.Wire, d.Fetch = 0, 0
	}
	layout := manifest.NewLayout(to)
	for i, f := range slices.Concat(changed, unknown) {
		if i == diffFiles {
			d.More = len(changed) + len(unknown) - diffFiles
			break
		}
		why := "changed"
		if f.New {
			why = "new"
		} else if i >= len(changed) {
			why = "possibly changed; this machine lacks an image to compare"
		}
		if kind := fresh.packedAs(to, layout, f.Entry); kind != "" {
			why += fmt.Sprintf("; compressed (%s), so any change downloads the whole file: ship it uncompressed", kind)
		}
		d.Files = append(d.Files, diffFile{Path: f.Path, Bytes: f.Bytes, Missing: f.Missing, Why: why})
	}
	return d, err
}

// packedAs returns the compression format of a file in the image. It returns "" if the file is
// small or uncompressed, or if its content is unavailable.
func (s *comparedRelease) packedAs(m *manifest.Manifest, layout *manifest.Layout, entry int) string {
	if s.file == nil || m.Entries[entry].Bytes < manifest.AverageChunkBytes {
		return ""
	}
	for n := range m.Chunks {
		at := 0
		for _, x := range layout.Extents(n) {
			if x.Entry == entry && x.Offset == 0 {
				data, err := s.file.ReadChunk(m.Chunks[n])
				if err != nil {
					return "" // building the pack reports the error
				}
				return bundle.PackedAs(data[at:])
			}
			at += int(x.Bytes)
		}
	}
	return ""
}

// pack measures the size of the pack (the binary delta) between two images. It builds the pack,
// discards it, and stores the sizes in d.
func (d *diffVariant) pack(ctx context.Context, old, fresh *bundle.Bundle, from, to manifest.Digest, progress func(done, total int64)) error {
	a, err := old.Image(from)
	if err != nil {
		return err
	}
	b, err := fresh.Image(to)
	if err != nil {
		return err
	}
	s, err := delta.Build(ctx, a, b, io.Discard, progress)
	if err != nil {
		return err
	}
	d.Wire, d.Fetch = s.Wire, s.Wire
	if with := s.Wire - s.Saved + s.Pack; s.Covered > 0 && with < s.Wire {
		d.Pack, d.Made, d.Fetch = s.Pack, s.Covered, with
	}
	return nil
}

// notice fetches from the agent the signed announcement of a pack (a binary delta) between two
// images. It returns nil if there is no valid announcement.
func (s *comparedRelease) notice(ctx context.Context, from, to *manifest.Manifest) *delta.Notice {
	if s.agent == nil {
		return nil
	}
	f, t := from.Digest(), to.Digest()
	data, err := s.agent.Client.Document(ctx, join.DeltaDocument, delta.Name(f, t).String())
	if err != nil {
		return nil
	}
	x, err := delta.OpenNotice(data, s.agent.Trust.Root(), s.agent.Trust.Roles().Plan, f, t)
	if err != nil {
		return nil
	}
	return x
}

func printDiff(c *cli.Env, d *DiffResult) {
	for _, v := range d.Variants {
		c.Print("%s → %s%s: image size %s, of which %s is already on the robot", d.From, d.To, human.VariantSuffix(v.Variant), human.FormatBytes(v.Bytes), human.FormatBytes(v.Copied))
		switch {
		case v.Missing == 0:
			c.Print("  nothing to download")
			continue
		case v.Wire < 0:
			c.Print("  new data: %s before compression (compare two .star files to get the download size)", human.FormatBytes(v.Missing))
		default:
			c.Print("  new data: %s; download without a delta pack: %s", human.FormatBytes(v.Missing), human.FormatBytes(v.Wire))
		}
		switch {
		case v.Pack >= 0 && v.Fetch >= 0:
			c.Print("  download with a delta pack: %s (%s of the image)%s", human.FormatBytes(v.Fetch), percentOf(v.Fetch, v.Bytes), v.rest())
		case v.Pack >= 0:
			c.Print("  a delta pack of %s is available%s", human.FormatBytes(v.Pack), v.rest())
		case v.Wire >= 0:
			c.Print("  a delta pack would not reduce the download much")
		}
		rows := [][]string{{"  FILE", "SIZE", "NEW DATA", "CHANGE"}}
		for _, f := range v.Files {
			rows = append(rows, []string{"  " + f.Path, human.FormatBytes(f.Bytes), human.FormatBytes(f.Missing), f.Why})
		}
		c.Table(rows)
		if v.More > 0 {
			c.Print("  and %s", human.Count(v.More, "more file"))
		}
	}
}

// rest returns a remark for the output if the pack (the binary delta) supplies only some of the
// bytes that robots lack. The remark states that the other bytes are downloaded as chunks. If the
// pack supplies all bytes, rest returns "".
func (v *diffVariant) rest() string {
	if v.Made >= v.Missing {
		return ""
	}
	return fmt.Sprintf("; the delta pack covers %s of the new data, and the rest is downloaded as chunks", human.FormatBytes(v.Made))
}

// percentOf formats n as a percentage, with more decimals for very small values.
func percentOf(n, of int64) string {
	p := float64(n) * 100 / float64(of)
	if p < 0.1 {
		return fmt.Sprintf("%.3f%%", p)
	}
	return fmt.Sprintf("%.1f%%", p)
}

// build returns the build information of the release.
func (s *comparedRelease) build(ctx context.Context) *buildverify.Build {
	if s.file != nil {
		return buildverify.InFile(s.file)
	}
	return buildverify.Fetch(ctx, s.agent, s.rel)
}
