package releasebuild

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Flags are the flags of "starling release build", which "starling ship" has too.
type Flags struct {
	Component, Version string
	Counter            uint64   // 0 is one more than the newest release
	Needs              []string // dependencies, as COMPONENT/VERSION or .star files
	Out                string   // the .star file to write
	Add                bool     // the release adds its component to robots that lack it

	// Only "starling ship" sets these.
	Built   *manifest.Release                           // the release in Out, if a .star file is shipped
	Robots  []member.Member                             // the robots that the images must run on
	Carry   func(*bundle.Spec) (done func(), err error) // adds variants; see CarryOver
	Cache   *bundle.Cache                               // makes the file thin
	Builder ed25519.PrivateKey                          // replaces the default builder key

	// Existing replaces the paths: it adds images that were built earlier, and their provenance.
	// Only "starling promote" sets it.
	Existing func(*bundle.Spec)

	run, notes, source, key, driver, settings string
	variants, from, fallbacks, locks          []string
	packagesFrom                              []string
	floor                                     uint64
	plain, follow                             bool
	addData                                   bool // Add applies if the release has no program
	wasData                                   bool // the previous release of the added component had no program
	requires                                  *Requirements

	previousSource *string              // the revision of the release that is being rebuilt, or nil
	staged         stagedProjects       // see stageComposed
	agents         []bundle.VariantSpec // the variants of a release of Starling itself; see stageAgents
}

// DefineImageFlags defines the flags that determine the content of the images.
func (o *Flags) DefineImageFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&o.variants, "variant", nil, "add a variant for robots with matching labels, as `NAME=PATH[,LABEL=VALUE…][,driver=D]`, such as mk1=./arm,model=mk1,platform=linux/arm64 (can be repeated)")
	f.StringVar(&o.run, "run", "", "shell `command` that starts the program in the release's directory; a colcon or catkin workspace is set up automatically (default ./run, if it exists)")
	f.StringVar(&o.driver, "driver", bundle.DefaultDriver, "driver that installs the release, such as container (run by podman or docker), compose, or data (files without a program)")
	f.StringVar(&o.settings, "settings", "", "read the probes, limits and environment that are built into the release from `FILE.yaml`, which is not the fleet configuration (default "+operator.SettingsFiles[0]+" in PATH, or next to the compose file)")
	f.StringArrayVar(&o.packagesFrom, "packages-from", nil, "record the versions of system packages from `[VARIANT=]SOURCE`: a robot, a file with the output of \"dpkg -l\", or \"none\" (can be repeated; default this machine)")
	f.BoolVar(&o.follow, "follow-links", false, "copy the targets of symlinks that point outside PATH into the release, as needed for a Python venv or colcon build --symlink-install")
}

// Define defines the flags on cmd.
func (o *Flags) Define(cmd *cobra.Command) {
	o.DefineImageFlags(cmd)
	o.requires = RequiresFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&o.Version, "version", "", "version of the release, such as 1.5.0")
	f.StringVar(&o.Component, "component", manifest.DefaultComponent, "component that the release belongs to")
	f.BoolVar(&o.Add, "add", false, "add the component to robots that lack it (the default if an earlier release has added it, and for data that ship sends to a new component)")
	f.StringArrayVar(&o.from, "from", nil, "allow a direct update only from this `version` (can be repeated; default any version)")
	f.StringArrayVar(&o.fallbacks, "fallback", nil, "fallback `release` that robots may roll back to: a signed version or a .star file (can be repeated)")
	f.StringArrayVar(&o.Needs, "needs", nil, "require robots to run at least this release of another component first: `COMPONENT/VERSION` or a .star file (can be repeated)")
	f.Uint64Var(&o.Counter, "counter", 0, "release counter, which must increase with each release (default the highest signed release counter plus one)")
	f.Uint64Var(&o.floor, "security-floor", 0, "lowest release counter that may still run after this release is fully rolled out")
	f.StringVar(&o.notes, "notes", "", "release notes (one line)")
	f.StringVar(&o.source, "source", "", "source `revision` to record in the provenance (default the current commit of the git repository that contains PATH)")
	f.StringArrayVar(&o.locks, "lockfile", nil, "record the dependencies in this Go, Cargo, pip or npm lockfile `FILE`, or \"none\" (can be repeated; default all lockfiles from PATH up to the repository root)")
	f.BoolVar(&o.plain, "no-compress", false, "do not compress the .star file: builds slightly faster, and does not change the release")
	f.StringVar(&o.key, "builder-key", "", "sign the provenance with this key `file` (default builder.key in the user's configuration directory, generated on first use)")
	cli.AliasFlags(cmd, map[string]string{"lock": "lockfile", "plain": "no-compress"})
}

// Build writes the .star file o.Out, and returns the release and any warnings.
func Build(ctx context.Context, c *cli.Env, args []string, o *Flags) (*manifest.Release, []string, error) {
	spec, err := o.Spec(args)
	if err == nil {
		err = CheckComponentName(ctx, c, o.Component)
	}
	if err == nil {
		err = lookUpHistory(ctx, c, o, spec)
	}
	if err == nil {
		err = o.markAdded(spec.Variants)
	}
	if err != nil {
		return nil, nil, err
	}
	o.Out = cmp.Or(o.Out, o.Component+"-"+o.Version+".star")
	key := o.Builder
	if key == nil || o.key != "" {
		if key, err = keystore.BuilderKey(o.key); err != nil {
			return nil, nil, err
		}
	}
	references, err := o.references(ctx, c, spec.Variants)
	if err != nil {
		return nil, nil, err
	}
	var rel *manifest.Release
	var warnings []string
	var openFiles []bundle.Warning
	var bar *cli.Progress
	release := func() {} // closes the images that o.Carry has opened
	prepare := func(found *operator.Inspection) error {
		for _, v := range spec.Variants {
			project := o.staged.in(v.Path)
			if err := checkProcessor(&v, cmp.Or(project.source, v.Path), cmp.Or(project.Platform, found.Platforms[v.Name]), o.Robots); err != nil {
				return err
			}
		}
		var gathered []string
		if o.Existing != nil {
			o.Existing(spec)
			if err = o.markAdded(spec.Variants); err == nil {
				gathered, err = imageWarnings(ctx, spec.Variants)
			}
		} else {
			gathered, err = o.addBuildInfo(ctx, spec)
		}
		if err != nil {
			return err
		}
		for _, image := range found.Images {
			openFiles = append(openFiles, image.Found.OpenFiles...)
		}
		warnings = slices.Concat(o.staged.warnings(spec.Variants), lists.Map(found.Warnings, func(w bundle.Warning) string { return w.String() }), gathered)
		warnings = append(warnings, processorWarnings(spec.Variants, found.ProgramPlatforms, o.Robots)...)
		if slices.ContainsFunc(spec.Variants, hasEmptySettings) {
			warnings = append(warnings, "the release's settings file sets no keys, so the release has no probes or limits of its own")
		}
		if o.Carry != nil {
			if release, err = o.Carry(spec); err != nil {
				return err
			}
		}
		for _, w := range warnings {
			if c.Verbose || !strings.HasPrefix(w, noRevision) {
				c.Warn("%s", w)
			}
		}
		bar = c.StartProgress("build " + o.Component + " " + o.Version)
		return nil
	}
	err = safefile.Replacing(safefile.Resolve(o.Out), safefile.HiddenPrefix, func() (err error) {
		rel, err = operator.Build(ctx, spec, operator.BuildOptions{File: o.Out, Key: key, References: references, Prepare: prepare, Progress: func(done, total int64) { bar.Update(done, total) }})
		return err
	})
	if release(); bar != nil {
		bar.Done()
	}
	for _, w := range openFiles { // not earlier, because the command's own output may go to such a file
		warnings = append(warnings, w.String())
		c.Warn("%s", w.String())
	}
	return rel, warnings, err
}

// hasEmptySettings reports whether v has a settings file that sets nothing.
func hasEmptySettings(v bundle.VariantSpec) bool {
	return strings.TrimSpace(string(v.Settings)) == "{}" && v.Measure == nil && v.Packages == nil
}

// Spec returns the build that the flags request, without looking anything up in the swarm.
func (o *Flags) Spec(args []string) (*bundle.Spec, error) {
	if o.Version == "" {
		return nil, problem.New(api.Usage, "add a version, such as --version 1.0; to list the versions in use, run: starling release ls", "--version is required")
	}
	if !manifest.ValidVersion(o.Version) {
		return nil, invalidVersion(o.Version)
	}
	if !manifest.ValidName(o.Component) {
		return nil, problem.Usage(fmt.Sprintf("invalid --component %q: expected 1 to 32 characters (a-z 0-9 . - _)", o.Component))
	}
	if err := o.checkNeedsSyntax(); err != nil {
		return nil, err
	}
	spec := &bundle.Spec{
		Component: o.Component, Version: o.Version, Counter: o.Counter, From: o.from, SecurityFloor: o.floor, Notes: o.notes, Source: o.source,
		Plain: o.plain, Cache: o.Cache, FollowLinks: o.follow,
	}
	if spec.Variants = slices.Clone(o.agents); len(o.agents) > 0 || o.Existing != nil {
		return spec, nil
	}
	if len(args) == 1 && len(o.variants) > 0 || len(args)+len(o.variants) == 0 {
		return nil, problem.New(api.Usage, "specify the directory to ship: starling ship ./build --version "+human.ShellQuote(o.Version), "expected either one PATH for all robots, or one --variant per kind of robot")
	}
	var err error
	spec.Variants, err = o.variantSpecs(args)
	return spec, err
}

// variantSpecs returns one variant for each path in args and each --variant flag. It checks that
// their paths exist.
func (o *Flags) variantSpecs(args []string) (out []bundle.VariantSpec, err error) {
	run, err := SplitCommand(o.run)
	if err != nil {
		return nil, err
	}
	for _, path := range args {
		out = append(out, bundle.VariantSpec{Name: "all", Path: path, Driver: o.driver})
	}
	for _, text := range o.variants {
		v, err := o.parseVariant(text)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	for i := range out {
		out[i].Run, out[i].Requires = run, o.requires.all()
		detectCompose(&out[i])
		home := out[i].Path
		if out[i].Driver == manifest.ComposeDriver {
			home, out[i].Path = filepath.Dir(home), cmp.Or(o.staged[composeSourceOf(&out[i])].dir, home)
		}
		if err := loadSettings(&out[i], cmp.Or(o.settings, settingsIn(home))); err != nil {
			return nil, err
		}
	}
	for _, v := range out {
		if bundle.IsArchive(v.Path) { // the path may end in an image tag
			continue
		}
		if err := refuseRelease(v); err != nil {
			return nil, err
		}
		if _, err := os.Stat(v.Path); errors.Is(err, fs.ErrNotExist) {
			return nil, problem.New(api.Usage, "check the path", "%s does not exist", v.Path)
		} else if err != nil {
			return nil, fmt.Errorf("build the release%s: %w", human.VariantSuffix(v.Name), err)
		}
	}
	return out, nil
}

// parseVariant parses NAME=PATH[,LABEL=VALUE…].
func (o *Flags) parseVariant(text string) (bundle.VariantSpec, error) {
	bad := problem.Usage(fmt.Sprintf("invalid --variant %q: expected NAME=PATH[,LABEL=VALUE…], such as mk1=./arm,model=mk1", text))
	parts := strings.SplitN(text, ",", 2)
	name, path, ok := strings.Cut(parts[0], "=")
	if !ok || name == "" || path == "" {
		return bundle.VariantSpec{}, bad
	}
	match, err := human.Labels(parts[1:]...)
	if err != nil {
		return bundle.VariantSpec{}, problem.Usage(fmt.Sprintf("%v; %v", bad, err))
	}
	if slices.Contains(slices.Collect(maps.Values(match)), "") {
		return bundle.VariantSpec{}, bad
	}
	driver := cmp.Or(match["driver"], o.driver)
	delete(match, "driver")
	return bundle.VariantSpec{Name: name, Match: match, Path: path, Driver: driver}, nil
}

// lookUpHistory fills in the fields of spec that depend on earlier releases: the release counter,
// the fallback releases and the dependencies on other components. It connects to the agent only if
// a value must be looked up there.
func lookUpHistory(ctx context.Context, c *cli.Env, o *Flags, spec *bundle.Spec) error {
	connect := sync.OnceValues(func() (*operator.Operator, error) { return cli.CatchUp(ctx, c) })
	find := func(component, version string) (trust.Listed, error) {
		v, err := connect()
		if err != nil {
			return trust.Listed{}, err
		}
		return v.FindRelease(component, version)
	}
	for _, f := range o.fallbacks {
		l, err := lookUp(f, func() (trust.Listed, error) { return find(o.Component, f) })
		if err != nil {
			return fmt.Errorf("--fallback %s: %w", f, err)
		}
		spec.Fallbacks = append(spec.Fallbacks, l.Ref)
	}
	needs, err := o.lookUpNeeds(find)
	if err != nil {
		return err
	}
	spec.Needs = needs
	if spec.Counter > 0 {
		return nil
	}
	v, err := connect()
	if err != nil {
		return problem.New(api.Usage, "add --counter N (1 for the first release, then one higher for each release)", "cannot get the next release counter from the local node: %s", problem.Of(err).Reason)
	}
	if l, ok := v.Trust.Release(o.Component, o.Version); ok {
		return problem.New(api.Refused, "build with a new --version", "%s %s is already signed (release counter %d)", o.Component, o.Version, l.Ref.Counter)
	}
	if v.Trust.Removed(o.Component, o.Version) {
		return problem.New(api.Refused, "build with a new --version", "%s %s was signed before, and has been removed from the list of releases", o.Component, o.Version)
	}
	spec.Counter = v.NextCounter(o.Component)
	if o.Carry == nil && !isBuiltIn(o.Component) { // ship has called InheritAdd
		if err := o.followEarlier(ctx, v); err != nil {
			c.Warn("cannot read the active release; if it was built with --add, specify that flag again: %s", problem.Of(err).Reason)
		}
	}
	return nil
}

// BuildOrResume builds the release. The parameter before is zero, or identifies a release that an
// earlier attempt has already signed. The build must then reproduce that release exactly. If the
// build differs, BuildOrResume returns an error and keeps the signed file.
func BuildOrResume(ctx context.Context, c *cli.Env, args []string, o *Flags, before manifest.Ref) (*manifest.Release, error) {
	if before == (manifest.Ref{}) {
		rel, _, err := Build(ctx, c, args, o)
		return rel, err
	}
	rel, err := Rebuild(ctx, c, args, o, before)
	if err == nil {
		c.Note("%s %s is already signed but was not rolled out; continuing with that release", o.Component, o.Version)
	}
	return rel, err
}

// Rebuild builds the signed release before again. It writes o.Out only if the result is that release.
func Rebuild(ctx context.Context, c *cli.Env, args []string, o *Flags, before manifest.Ref) (*manifest.Release, error) {
	again := *o
	again.Counter, again.Out = before.Counter, o.Out+".again"
	if o.source == "" { // the repository may have new commits although the content is unchanged
		again.previousSource = sourceIn(o.Out, before)
	}
	defer os.Remove(again.Out)
	rel, _, err := Build(ctx, c, args, &again)
	if err != nil {
		return nil, err
	}
	if rel.Ref() != before {
		return nil, AlreadySigned(o, before)
	}
	return rel, os.Rename(again.Out, o.Out)
}

// AlreadySigned returns the error for a version that has been signed with other content.
func AlreadySigned(o *Flags, r manifest.Ref) error {
	return problem.New(api.Refused, "use a new --version, or roll out the signed release: starling rollout start "+o.Version,
		"%s %s is already signed (release counter %d)", o.Component, o.Version, r.Counter)
}

// dryRun checks whether a build would accept these variants. It returns the error that the build
// would return, or nil.
func (o *Flags) dryRun(ctx context.Context, variants []bundle.VariantSpec, trees *bundle.Examined) error {
	if len(variants) == 0 {
		return nil
	}
	spec := bundle.Spec{
		Component: manifest.DefaultComponent, Version: "1", Counter: 1,
		Variants: variants, FollowLinks: o.follow, Examined: trees,
	}
	if _, err := o.addBuildInfo(ctx, &spec); err != nil { // its warnings concern flags of the build
		return err
	}
	return bundle.Check(ctx, spec)
}

// SplitCommand splits a command into words as a shell would. A command with variables, pipes or
// several statements is wrapped in a shell.
func SplitCommand(text string) ([]string, error) {
	file, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(text), "")
	if err != nil {
		return nil, problem.Usage("invalid --run " + human.ShellQuote(text) + ": " + err.Error())
	}
	if len(file.Stmts) == 0 {
		return nil, nil
	}
	call, simple := file.Stmts[0].Cmd.(*syntax.CallExpr)
	simple = simple && len(file.Stmts) == 1 && len(call.Assigns) == 0 && len(file.Stmts[0].Redirs) == 0 && !file.Stmts[0].Background && !file.Stmts[0].Negated
	bash := strings.HasPrefix(strings.TrimSpace(text), "source ") // "source" exists only in bash
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.ParamExp, *syntax.CmdSubst, *syntax.ArithmExp, *syntax.ProcSubst:
			simple = false
		}
		return true
	})
	if simple && !bash {
		return expand.Fields(&expand.Config{}, call.Args...)
	}
	if _, err := syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(text), ""); bash || err != nil {
		return []string{"bash", "-c", text}, nil
	}
	return []string{"sh", "-c", text}, nil
}
