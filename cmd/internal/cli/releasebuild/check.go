package releasebuild

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// CheckDirectories returns an error if robots could not start a release built from the directories
// in s. To stay fast, it skips archives.
func CheckDirectories(ctx context.Context, s *bundle.Spec) error {
	dirs := *s
	dirs.Variants = nil
	for _, v := range s.Variants {
		if err := checkExecutable(v); err != nil {
			return err
		}
		if !bundle.IsArchive(v.Path) {
			dirs.Variants = append(dirs.Variants, v)
		}
	}
	found, err := operator.Inspect(ctx, &dirs, false)
	if err == nil && len(found.Faults) > 0 {
		err = &bundle.FaultsError{Faults: found.Faults}
	}
	return err
}

// checkExecutable rejects a directory whose program exists but is not executable.
func checkExecutable(v bundle.VariantSpec) error {
	run := "run"
	if len(v.Run) > 0 {
		run = v.Run[0]
	}
	if v.Driver != bundle.DefaultDriver || filepath.IsAbs(run) {
		return nil
	}
	path := filepath.Join(v.Path, run)
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0 {
		return problem.New(api.Usage, "chmod +x "+human.ShellQuote(path), "the program %s is not executable", path)
	}
	return nil
}

// refuseRelease returns an error if the program of v is itself a .star release file. It checks only
// variants with the default driver, because other drivers may ship such a file as data.
func refuseRelease(v bundle.VariantSpec) error {
	info, err := os.Stat(v.Path)
	if err != nil || !info.Mode().IsRegular() || v.Driver != bundle.DefaultDriver {
		return nil
	}
	if _, err := releaseIn(v.Path); err != nil {
		return nil // an ordinary file
	}
	path := human.ShellQuote(v.Path)
	return problem.New(api.Usage, "to roll out the release, run: starling ship "+path+"; to verify it, run: starling release verify "+path,
		"%s is already a built release", v.Path)
}

// CheckResult is the output of "starling release check".
type CheckResult struct {
	Schema string `json:"schema"`
	// Good reports that a build would succeed, and that robots would get everything needed to run
	// it.
	Good     bool      `json:"good"`
	Findings []Finding `json:"findings"`
	// Paths and Bytes measure the input.
	Paths int   `json:"-"`
	Bytes int64 `json:"-"`
}

func (v *CheckResult) add(f Finding) {
	v.Findings = append(v.Findings, f)
	v.Good = v.Good && f.Weight == "note"
}

// A Finding is one problem or note that the check has found.
type Finding struct {
	// Weight is the severity: "refused" if a build would fail, "fails" if the program works here
	// but not on robots, and "note" otherwise.
	Weight string   `json:"weight"`
	Image  string   `json:"image"`
	What   string   `json:"what"`
	Names  []string `json:"names"` // the affected paths in the image
	More   int      `json:"more"`  // the number of affected paths that Names omits
	Advice string   `json:"advice"`
	// Need marks a note about something that each robot must provide.
	Need bool `json:"need,omitempty"`
}

// refusal converts an error about a whole image into a finding.
func refusal(path string, err error) Finding {
	p := problem.Of(err)
	return Finding{Weight: "refused", Image: path, What: p.Reason, Names: []string{}, Advice: p.Next}
}

// Check examines the paths in args and the --variant flags, without writing anything.
func Check(ctx context.Context, args []string, o *Flags) (*CheckResult, error) {
	if len(args)+len(o.variants) == 0 {
		return nil, problem.New(api.Usage, "starling release check ./build", "nothing to check: specify a directory or archive")
	}
	done, err := o.stageComposed(ctx, args)
	defer done()
	if err != nil {
		return nil, err
	}
	variants, err := o.variantSpecs(args)
	if err != nil {
		return nil, err
	}
	out := &CheckResult{Schema: "starling.checked/v1", Good: true, Findings: []Finding{}}
	trees := &bundle.Examined{}
	defer trees.Close() //nolint:errcheck // open for reading only
	for i, v := range variants {
		e, err := operator.Inspect(ctx, &bundle.Spec{Variants: variants[i : i+1], FollowLinks: o.follow, Examined: trees}, true)
		if err != nil {
			out.add(refusal(v.Path, err))
			continue
		}
		for _, f := range e.Faults {
			out.add(Finding{Weight: "refused", Image: v.Path, What: f.What, Names: f.Names, More: f.More, Advice: f.Advice})
		}
		project := o.staged.in(v.Path)
		for _, w := range slices.Concat(project.Warnings, e.Warnings, project.Notes, e.SystemNeeds) {
			f := Finding{Weight: "note", Image: cmp.Or(project.source, v.Path), What: w.What, Names: []string{w.Name}, Advice: w.Advice}
			if w.Fails {
				f.Weight = "fails"
			}
			out.add(f)
		}
		for _, w := range project.Needs {
			out.add(Finding{Weight: "note", Image: project.source, What: w.What, Names: []string{w.Name}, Advice: w.Advice, Need: true})
		}
		for _, image := range e.NewFormat {
			out.add(Finding{Weight: "note", Image: v.Path, What: "has file names with a backslash, so robots with an older Starling version defer the release", Names: []string{image}, Advice: "update Starling on the robots first"})
		}
		out.Paths, out.Bytes = out.Paths+e.Files, out.Bytes+e.Bytes
	}
	if !slices.ContainsFunc(out.Findings, func(f Finding) bool { return f.Weight == "refused" }) {
		// Each PATH is a release of its own. All --variant flags form one release.
		for _, release := range append(slices.Collect(slices.Chunk(variants[:len(args)], 1)), variants[len(args):]) {
			if err := o.dryRun(ctx, release, trees); err != nil {
				out.add(refusal(release[0].Path, err))
			}
		}
	}
	return out, context.Cause(ctx)
}

// ImageArguments returns the flags that determine the content of an image, for a hint.
func (o *Flags) ImageArguments() string {
	more := map[bool]string{true: " --follow-links"}[o.follow]
	if o.run != "" {
		more += " --run " + human.ShellQuote(o.run)
	}
	if o.settings != "" {
		more += " --settings " + human.ShellQuote(o.settings)
	}
	if o.driver != bundle.DefaultDriver {
		more += " --driver " + o.driver
	}
	return more
}
