package main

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
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/deb"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/api"
)

// stage has what is not shipped as it lies stand for directories, until done is called.
func (c *cli) stage(ctx context.Context, args []string, o *buildOptions) (done func(), err error) {
	c.noteSlips(args, o)
	if o.component != manifest.AgentComponent || len(args) == 0 {
		if len(args) > 1 {
			return func() {}, problem(api.Usage, "one for each kind of robot: --variant NAME=PATH,LABEL=VALUE; for packages of Starling: --component agent", "want one PATH")
		}
		return o.stageComposed(ctx, args)
	}
	dir, err := scratch("starling-agent-")
	if err != nil {
		return func() {}, err
	}
	done = func() { _ = os.RemoveAll(dir) } // what is left lies where the system clears up
	err = o.stageAgents(args, dir)
	if errors.Is(err, errNoAgent) && len(args) == 1 { // a robot's own software may be called so
		done()
		c.note("%s is neither a package of Starling nor a starlingd: it is for robots whose robot.yaml has a component agent", args[0])
		return o.stageComposed(ctx, args)
	}
	return done, err
}

var errNoAgent = errors.New("neither a package of Starling nor a starlingd")

// stageAgents makes one variant of each package or program, for its platform.
func (o *buildOptions) stageAgents(paths []string, dir string) error {
	seen := map[string]string{}
	for i, path := range paths {
		image := filepath.Join(dir, strconv.Itoa(i))
		platform, err := stageAgent(path, image)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if seen[platform] != "" {
			return problem(api.Usage, "name one for each kind of processor", "%s and %s are both for %s", seen[platform], path, platform)
		}
		seen[platform] = path
		v := o.variant(strings.ReplaceAll(platform, "/", "-"), image, manifest.AgentDriver, map[string]string{member.PlatformLabel: platform})
		v.Requires = append(o.requires.all(), manifest.AgentDriver)
		o.agents = append(o.agents, v)
	}
	if len(o.variants) > 0 || o.run != "" || o.settings != "" || o.driver != bundle.DefaultDriver {
		return usageError("a release of Starling itself has no --variant, --run, --settings or --driver")
	}
	return nil
}

// stageAgent puts the starlingd of a package, or that program itself, into a new directory.
func stageAgent(path, dir string) (platform string, err error) {
	packed := deb.Is(path)
	if missing(path) && !bundle.IsArchive(path) {
		return "", problem(api.Usage, "check the path", "there is no %s", path)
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
		err := deb.Extract(out, in, packagedDaemon)
		if err != nil && !errors.Is(err, deb.ErrNoFile) && !errors.As(err, new(*fs.PathError)) {
			return problem(api.Usage, "copy or build it again", "%s is cut off or damaged: %v", path, err)
		}
		return err
	})
	if platform = agentPlatform(program); errors.Is(err, deb.ErrNoFile) || err == nil && platform == "" {
		err = errNoAgent
	}
	return platform, err
}

// agentPlatform is what a starlingd was built for; empty if the file is none.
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

// packageName is how a package of Starling is called.
var packageName = regexp.MustCompile(`^starling_([^_]+)_[a-z0-9]+\.deb$`)

// noteSlips says what a package's name and the flags disagree on.
func (c *cli) noteSlips(paths []string, o *buildOptions) {
	for _, path := range paths {
		switch m := packageName.FindStringSubmatch(filepath.Base(path)); {
		case m == nil:
		case o.component != manifest.AgentComponent:
			c.note("warning: %s becomes the robots' %s; to update Starling itself add --component agent", path, o.component)
		case o.version != "" && m[1] != o.version:
			c.note("warning: %s is version %s, and the swarm will call it %s", path, m[1], o.version)
		}
	}
}
