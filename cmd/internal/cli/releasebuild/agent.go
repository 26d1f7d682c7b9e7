package releasebuild

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// Stage converts compose files and Starling packages into temporary directories from which a
// release can be built. The returned function removes those directories.
func Stage(ctx context.Context, c *cli.Env, args []string, o *Flags) (done func(), err error) {
	if i := slices.IndexFunc(args, looksLikeVersion); i >= 0 && len(args) > 1 {
		return func() {}, problem.New(api.Usage, "if it is the version, write --version "+args[i]+" (-v means --verbose)", "unexpected argument %s: no such file or directory", args[i])
	}
	warnPackageMismatch(c, args, o)
	if o.Component != manifest.AgentComponent || len(args) == 0 {
		if len(args) > 1 {
			return func() {}, problem.New(api.Usage, "use one --variant NAME=PATH,LABEL=VALUE for each kind of robot, or --component agent for Starling packages", "too many arguments: expected one PATH")
		}
		return o.stageComposed(ctx, args)
	}
	dir, err := safefile.TempDir("starling-agent-")
	if err != nil {
		return func() {}, err
	}
	done = func() { _ = os.RemoveAll(dir) } // any leftovers are in the system's temporary directory
	err = o.stageAgents(args, dir)
	if errors.Is(err, errNoAgent) && len(args) == 1 { // a robot's own component may be named "agent"
		done()
		c.Note("%s is not a Starling package or a starlingd binary, so this release is for robots that define their own component \"agent\" in robot.yaml", args[0])
		return o.stageComposed(ctx, args)
	}
	return done, err
}

var errNoAgent = errors.New("not a Starling package or a starlingd binary")

// stageAgents adds one variant for each Starling package or starlingd executable in paths. Each
// variant matches the platform that its file was built for.
func (o *Flags) stageAgents(paths []string, dir string) error {
	seen := map[string]string{}
	for i, path := range paths {
		image := filepath.Join(dir, strconv.Itoa(i))
		platform, err := stageAgent(path, image)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if seen[platform] != "" {
			return problem.New(api.Usage, "specify one file per CPU architecture", "%s and %s are both for %s", seen[platform], path, platform)
		}
		seen[platform] = path
		v := bundle.VariantSpec{Name: strings.ReplaceAll(platform, "/", "-"), Path: image, Driver: manifest.AgentDriver, Match: map[string]string{member.PlatformLabel: platform}}
		v.Requires = append(o.requires.all(), manifest.AgentDriver)
		o.agents = append(o.agents, v)
	}
	if len(o.variants) > 0 || o.run != "" || o.settings != "" || o.driver != bundle.DefaultDriver {
		return problem.Usage("--variant, --run, --settings and --driver cannot be used for a release of Starling itself")
	}
	return nil
}

// stageAgent copies starlingd into the new directory dir. path is a Debian package or starlingd
// itself.
func stageAgent(path, dir string) (platform string, err error) {
	packed := isDeb(path)
	if safefile.Missing(path) && !bundle.IsArchive(path) {
		return "", problem.New(api.Usage, "check the path", "%s does not exist", path)
	}
	if !packed && agentPlatform(path) == "" {
		return "", errNoAgent
	}
	in, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer in.Close()
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	program := filepath.Join(dir, manifest.AgentProgram)
	err = durable.Replace(program, 0o755, func(out *os.File) error {
		if !packed {
			_, err := io.Copy(out, in)
			return err
		}
		err := extractFromDeb(out, in, setup.PackagedDaemon)
		if err != nil && !errors.Is(err, errNotInDeb) && !errors.As(err, new(*fs.PathError)) {
			return problem.New(api.Usage, "copy or build the package again", "%s is truncated or corrupt: %v", path, err)
		}
		return err
	})
	if platform = agentPlatform(program); errors.Is(err, errNotInDeb) || err == nil && platform == "" {
		err = errNoAgent
	}
	return platform, err
}

// agentPlatform returns the platform that a starlingd was built for, or "" if path is not a
// starlingd.
func agentPlatform(path string) string {
	info, err := buildinfo.ReadFile(path)
	if err != nil || !strings.HasSuffix(info.Path, "/cmd/"+manifest.AgentProgram) {
		return ""
	}
	built := map[string]string{}
	for _, s := range info.Settings {
		built[s.Key] = s.Value
	}
	return built["GOOS"] + "/" + built["GOARCH"]
}

// packageName matches the file name of a Starling package and captures its version.
var packageName = regexp.MustCompile(`^starling_([^_]+)_[a-z0-9]+\.deb$`)

// warnPackageMismatch warns if the file name of a Starling package contradicts --component or
// --version.
func warnPackageMismatch(c *cli.Env, paths []string, o *Flags) {
	for _, path := range paths {
		switch m := packageName.FindStringSubmatch(filepath.Base(path)); {
		case m == nil:
		case o.Component != manifest.AgentComponent:
			c.Warn("%s will be installed as component %s; to update Starling itself, add --component agent", path, o.Component)
		case o.Version != "" && m[1] != o.Version:
			c.Warn("%s contains version %s, but the release will have version %s", path, m[1], o.Version)
		}
	}
}
