package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

// A composeTool is a program that runs compose files on an engine.
type composeTool struct {
	composefile.Tool
	engine *Engine
	argv   []string
	env    []string // what it needs to find the engine
}

// composeTools yields the compose tools that work with e, starting with Docker Compose. It finds
// them lazily, because detecting a tool requires running it.
func composeTools(ctx context.Context, e *Engine) iter.Seq[*composeTool] {
	return func(yield func(*composeTool) bool) {
		version, _ := e.query(ctx, "--version") // a broken engine is reported when it is used
		// "docker" may be podman's wrapper script.
		if !strings.Contains(filepath.Base(e.path)+version, "podman") {
			if t := dockerCompose(ctx, e, e.path); t != nil {
				yield(t)
			}
			return
		}
		for _, find := range []func(context.Context, *Engine) *composeTool{dockerComposeOnPodman, podmanCompose} {
			if t := find(ctx, e); t != nil {
				if t.Podman, t.EngineVersion = true, composefile.ParseVersion(version); !yield(t) {
					return
				}
			}
		}
	}
}

func hasComposeTool(ctx context.Context, e *Engine) bool {
	for range composeTools(ctx, e) {
		return true
	}
	return false
}

// probeTool returns a tool and the output of its version command, or nil if it does not run.
func probeTool(ctx context.Context, e *Engine, name string, args ...string) (*composeTool, string) {
	for _, program := range findEngines([]string{name}, e.launcher) {
		if out, err := program.query(ctx, append(args, "version")...); err == nil {
			return &composeTool{engine: e, argv: append([]string{program.path}, args...)}, out
		}
	}
	return nil, ""
}

// dockerCompose finds the compose plugin of a docker command, or else docker-compose.
func dockerCompose(ctx context.Context, e *Engine, docker string) *composeTool {
	for _, argv := range [][]string{{docker, "compose"}, {"docker-compose"}} {
		if t, version := probeTool(ctx, e, argv[0], argv[1:]...); t != nil && !strings.Contains(version, "podman") {
			t.Version = composefile.ParseVersion(version)
			return t
		}
	}
	return nil
}

// dockerComposeOnPodman finds Docker Compose for use with podman. It returns nil unless podman's
// API socket is listening.
func dockerComposeOnPodman(ctx context.Context, e *Engine) *composeTool {
	socket := "/run/podman/podman.sock"
	if path, ok := strings.CutPrefix(os.Getenv("CONTAINER_HOST"), "unix://"); ok {
		socket = path
	} else if os.Getuid() != 0 {
		socket = filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "/podman/podman.sock")
	}
	if conn, err := new(net.Dialer).DialContext(ctx, "unix", socket); err != nil || conn.Close() != nil {
		return nil
	}
	t := dockerCompose(ctx, e, "docker")
	if t != nil {
		t.env = []string{"DOCKER_HOST=unix://" + socket}
	}
	return t
}

var podmanComposeVersion = regexp.MustCompile(`podman-composer? version.*`)

func podmanCompose(ctx context.Context, e *Engine) *composeTool {
	t, out := probeTool(ctx, e, "podman-compose", "--podman-path", e.path)
	if t != nil {
		t.PodmanCompose, t.Version = true, composefile.ParseVersion(podmanComposeVersion.FindString(out))
	}
	return t
}

// selectTool returns the first compose tool that supports all keys of p. If p is nil or no tool
// supports all its keys, selectTool returns the first tool that it finds.
func selectTool(ctx context.Context, e *Engine, p *composefile.Project) (first *composeTool, err error) {
	for t := range composeTools(ctx, e) {
		if p == nil || p.Unsupported(t.Tool) == nil {
			return t, nil
		}
		if first == nil {
			first = t
		}
	}
	if first == nil {
		return nil, outcome.Refuse("no compose tool for "+filepath.Base(e.path)+": install docker compose or podman-compose", outcome.ErrUnable, outcome.ErrLater)
	}
	return first, nil
}

// checkKeys returns an error if the tool or its engine would ignore a key of p.
func (t *composeTool) checkKeys(ctx context.Context, p *composefile.Project) error {
	if t.Podman {
		return p.Unsupported(t.Tool)
	}
	out, err := t.engine.query(ctx, "info", "--format", "{{json .}}")
	if err != nil {
		return err
	}
	var info composefile.DockerInfo
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&info); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read the output of docker info: %w", err)
	}
	t.EngineVersion = composefile.ParseVersion(info.ServerVersion)
	if err := p.Unsupported(t.Tool); err != nil {
		return err
	}
	return p.UnsupportedBy(info)
}

// rejectedKey matches the error messages with which Docker's compose tools reject an unknown key,
// and captures the key.
var rejectedKey = regexp.MustCompile(`(?i)(?:unsupported (?:config )?option[^']*'|additional propert\w+ '?)(\w+)(?:'| is)|'(\w+)' (?:was unexpected|does not match any)`)

// checkSyntax runs Docker Compose to validate the compose file. It does nothing if t is
// podman-compose, or if t's version is certain to support all keys of p.
func (t *composeTool) checkSyntax(ctx context.Context, p *composefile.Project, argv, env []string) error {
	if t.PodmanCompose || len(p.RecentKeys()) == 0 && !t.Version.Before(composefile.Version{2}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	out := &command.Tail{Max: command.MaxStderr}
	err := command.Run(ctx, t.engine.launcher, command.Job{Argv: slices.Concat(argv, []string{"config", "-q"}), Env: env, Quiet: true, Stdout: out, Stderr: out})
	if err == nil {
		return nil
	}
	if m := rejectedKey.FindSubmatch(out.Data); m != nil {
		return fmt.Errorf("docker-compose %s does not support %s%s: upgrade it", t.Version, m[1], m[2])
	}
	return fmt.Errorf("%s (docker-compose config: %w)", errorReason(string(out.Data)), err)
}
