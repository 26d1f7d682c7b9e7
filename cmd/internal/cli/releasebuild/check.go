package releasebuild

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/compose"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
	"github.com/starling-swarm/starling/node/update"
)

// CheckDirectories returns an error if robots could not start a release built from the directories
// in s. To stay fast, it skips archives.
func CheckDirectories(ctx context.Context, s *bundle.Spec) error {
	_, err := inspectDirectories(ctx, s)
	return err
}

// PrepareDirectories is like CheckDirectories, but first offers to exclude the files that robots should
// not receive. Those may be the cause of a fault.
func (o *Flags) PrepareDirectories(ctx context.Context, c *cli.Env, s *bundle.Spec) error {
	images, fault := inspectDirectories(ctx, s)
	switch written, err := o.offerIgnoreFiles(c, images); {
	case err != nil:
		return err
	case written:
		return CheckDirectories(ctx, s)
	}
	return fault
}

// inspectDirectories returns the result of CheckDirectories, and the images if they could be listed.
func inspectDirectories(ctx context.Context, s *bundle.Spec) ([]operator.InspectedImage, error) {
	dirs := *s
	dirs.Variants = nil
	for _, v := range s.Variants {
		if err := checkExecutable(v); err != nil {
			return nil, err
		}
		if !bundle.IsArchive(v.Path) {
			dirs.Variants = append(dirs.Variants, v)
		}
	}
	found, err := operator.Inspect(ctx, &dirs, false)
	if err != nil {
		return nil, err
	}
	if len(found.Faults) > 0 {
		err = &bundle.FaultsError{Faults: found.Faults}
	}
	return found.Images, err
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
	Good     bool       `json:"good"`
	Findings []Finding  `json:"findings"`
	Omitted  []Omission `json:"omitted,omitempty"`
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
func Check(ctx context.Context, c *cli.Env, args []string, o *Flags) (*CheckResult, error) {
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
	references, err := o.references(ctx, c, variants)
	if err != nil {
		return nil, err
	}
	out := &CheckResult{Schema: "starling.checked/v1", Good: true, Findings: []Finding{}}
	trees := &bundle.Examined{}
	defer trees.Close() //nolint:errcheck // open for reading only
	for i, v := range variants {
		spec := &bundle.Spec{Variants: variants[i : i+1], FollowLinks: o.follow, Examined: trees}
		e, err := operator.Inspect(ctx, spec, true)
		if err == nil {
			err = e.RecordPackages(ctx, spec, references)
		}
		if err != nil {
			out.add(refusal(v.Path, err))
			continue
		}
		for _, f := range e.Faults {
			out.add(Finding{Weight: "refused", Image: v.Path, What: f.What, Names: f.Names, More: f.More, Advice: f.Advice})
		}
		project := o.staged.in(v.Path)
		found := e.Images[0].Found
		out.omit(cmp.Or(project.source, v.Path), Ignored, slices.Concat(project.Ignored, found.Omitted.Ignored))
		out.omit(cmp.Or(project.source, v.Path), StaleBytecode, found.Omitted.Bytecode)
		for _, w := range slices.Concat(project.Warnings, e.Warnings, found.OpenFiles, project.Notes, e.SystemNeeds) {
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
	for _, source := range o.packagesFrom {
		more += " --packages-from " + human.ShellQuote(source)
	}
	if o.driver != bundle.DefaultDriver {
		more += " --driver " + o.driver
	}
	return more
}

// checkProcessor returns an error if a variant matches a robot that cannot run the variant's
// container images. The parameter source names the images in the error. platform is the images'
// platform, and may be empty.
func checkProcessor(v *bundle.VariantSpec, source, platform string, robots []member.Member) error {
	parts := strings.Split(platform, "/")
	if len(parts) < 2 || parts[1] == "" {
		return nil
	}
	platform = parts[0] + "/" + parts[1] // robots do not report a variant such as v7
	robot := robotOfOtherPlatform(v, platform, robots)
	if robot == nil {
		return nil
	}
	has := robot.Labels[member.PlatformLabel]
	return problem.New(api.Failed, "pull or build the images with --platform "+has+
		"; for a mixed fleet, use one --variant NAME=PATH,platform=OS/ARCH for each platform",
		"the images of %s are for %s, but %s is %s", source, platform, robot.ID, has)
}

// processorWarnings warns if a variant matches a robot that cannot run the variant's program. That is no
// error, because the robot may have an emulator, or its configuration may name another command.
func processorWarnings(variants []bundle.VariantSpec, platforms map[string]string, robots []member.Member) (warnings []string) {
	for _, v := range variants {
		platform := platforms[v.Name]
		if platform == "" {
			continue
		}
		if robot := robotOfOtherPlatform(&v, platform, robots); robot != nil {
			has := robot.Labels[member.PlatformLabel]
			warnings = append(warnings, fmt.Sprintf("the program in %s is built for %s, but %s is %s; build it for %[4]s, "+
				"or use one --variant NAME=PATH,platform=OS/ARCH for each platform", v.Path, platform, robot.ID, has))
		}
	}
	return warnings
}

// robotOfOtherPlatform returns a robot that the variant matches and that cannot run code for the platform, or nil.
func robotOfOtherPlatform(v *bundle.VariantSpec, platform string, robots []member.Member) *member.Member {
	for _, robot := range robots {
		has := robot.Labels[member.PlatformLabel]
		// The label describes the node's build, which may be 32-bit on a 64-bit system.
		if has == "" || !lists.HasAll(robot.Labels, v.Robots()) || compose.CanRun(has, platform) || compose.CanRun(platform, has) {
			continue
		}
		return &robot
	}
	return nil
}

// RobotsHaveConfigName reports whether the robots run software of their own under the name of the
// built-in component for the fleet configuration. Such a component may be older than the built-in one.
func RobotsHaveConfigName(ctx context.Context, v *operator.Operator) (bool, error) {
	if active := v.Swarm().Active(fleetconfig.Component); !active.IsZero() {
		rel, _, err := v.FetchRelease(ctx, active)
		return err == nil && !fleetconfig.IsRelease(rel), err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return false, err
	}
	for _, n := range all.Nodes {
		for _, r := range n.Reports {
			if running := r.Running.Ref(); r.Component == fleetconfig.Component && running.Digest != update.Packaged.Digest {
				return isOwnSoftware(ctx, v, running)
			}
		}
	}
	return false, nil
}

// isOwnSoftware reports whether a robot that runs this release, which may be zero, has its own component.
func isOwnSoftware(ctx context.Context, v *operator.Operator, running manifest.Ref) (bool, error) {
	signed := slices.DeleteFunc(v.Trust.Releases(), func(l trust.Listed) bool { return l.Component != fleetconfig.Component })
	if len(signed) == 0 {
		return true, nil // robots create the built-in component only for a signed release
	}
	if _, ok := v.Trust.ReleaseByDigest(running.Digest); !ok {
		running = signed[len(signed)-1].Ref
	}
	rel, _, err := v.FetchRelease(ctx, running)
	return err == nil && !fleetconfig.IsRelease(rel), err
}

// CheckComponentName rejects the name of the fleet configuration for a release with other content.
func CheckComponentName(ctx context.Context, c *cli.Env, component string) error {
	if component != fleetconfig.Component {
		return nil
	}
	v, err := c.Connect(ctx)
	if err != nil { // a build machine has no agent
		c.Warn("the component name %s is reserved for starling config apply, unless robot.yaml defines such a component", component)
		return nil
	}
	if own, err := RobotsHaveConfigName(ctx, v); own || err != nil {
		return err
	}
	return problem.New(api.Refused, "to change settings, use starling config set and starling config apply; for your own files, use another --component",
		"the component %s is reserved for the fleet's settings and secrets", component)
}
