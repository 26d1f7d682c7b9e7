package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/delta"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/agent"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// Installer writes nothing itself: it switches the slots of one component and
// supervises what runs from them. Package install has several.
type Installer = install.Driver

// Prober says whether the payload is well: nil if it is.
type Prober = install.Prober

// A Component is one part of the robot's software, and how it is installed and
// watched here.
type Component struct {
	// Name is what releases call it; empty is manifest.DefaultComponent.
	Name string
	// Installer switches slots and supervises the payload.
	Installer Installer
	// Watches are the probes; without any the payload is well as long as it runs.
	Watches []install.Watch
	// Gate is the interlock with the application; nil is always open.
	Gate *install.Gate
	// Hooks are scripts that are asked or told around a switch.
	Hooks install.Hooks
	// MinHealthy and HealthyDeadline bound a trial that no plan rules: the first
	// install, and catching up. Zero means those of package update.
	MinHealthy, HealthyDeadline time.Duration
	// Update tunes the machine; its zero value is good.
	Update update.Config
}

// openComponents prepares the components of the configuration.
func (n *Node) openComponents() error {
	for _, c := range n.cfg.Components {
		if c.Name == "" {
			c.Name = manifest.DefaultComponent
		}
		if c.Installer == nil || !manifest.ValidName(c.Name) {
			return fmt.Errorf("%w: component %q needs a good name and an Installer", ErrConfig, c.Name)
		}
		if _, self := c.Installer.(*agent.Driver); self {
			c.Watches = append(slices.Clip(c.Watches), n.agentWatch(c.Name))
		}
		r, err := component.New(component.Config(c), component.Env{
			Dir: n.dir.Path("state", c.Name), Cache: n.cache, Releases: n.releases,
			Retry: n.time.retry, Call: n.time.call, ProgressApart: n.time.report / 2, Log: n.log, Measure: n.board.Program,
		}, componentNode{n})
		if err != nil {
			return err
		}
		if agent.IsStarlingd(c.Installer) {
			n.agent = r
		} else {
			n.components = append(n.components, r)
		}
	}
	return nil
}

// component finds one by name; empty is the only one.
func (n *Node) component(name string) (*component.Runner, error) {
	if name == "" && len(n.components) == 1 {
		return n.components[0], nil
	}
	if name == manifest.AgentComponent && n.agent != nil {
		return n.agent, nil
	}
	var names []string
	for _, r := range n.components {
		if r.Name() == name {
			return r, nil
		}
		names = append(names, r.Name())
	}
	if name == "" && len(names) > 0 {
		return nil, fmt.Errorf("%w: say which component: %s", ErrRequest, strings.Join(names, " or "))
	}
	return nil, fmt.Errorf("%w: component %q: this node has %v", ErrRequest, name, names)
}

// componentNode is this node as its components see it.
type componentNode struct{ n *Node }

func (c componentNode) View() *verified.View    { return c.n.seen() }
func (c componentNode) Joined() <-chan struct{} { return c.n.kept }
func (c componentNode) Leaving() bool           { return c.n.leaving.Load() }

func (c componentNode) Wanted(ctx context.Context, v *verified.View, component string, runs manifest.Ref) (update.Event, error) {
	return c.n.wanted(ctx, v, component, runs)
}

func (c componentNode) Moved(component string) {
	for _, r := range c.n.runners() {
		if r.Name() != component {
			r.Rejudge()
		}
	}
}

func (c componentNode) Gather(ctx context.Context, component string, to manifest.Ref) error {
	return c.n.awaitOthers(ctx, component, to)
}

func (c componentNode) Arm(ctx context.Context, name string, to manifest.Ref, empty bool) error {
	err := c.n.arm(ctx, name, to, empty)
	if err == nil {
		return nil
	}
	text := err.Error() // a report has little room
	if i := strings.LastIndex(text, lockedBy); i >= 0 {
		turn, _, _ := strings.Cut(text[i:], "\n")
		return component.Turn(turn)
	}
	return errors.New(strings.TrimPrefix(text, ErrNoAck.Error()+": "))
}

func (c componentNode) Manifest(ctx context.Context, d manifest.Digest) (*manifest.Manifest, error) {
	return c.n.manifest(ctx, d)
}

func (c componentNode) Notice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	return c.n.notice(ctx, from, to)
}

func (c componentNode) NewNotice(ctx context.Context, from, to manifest.Digest) (*delta.Notice, error) {
	return c.n.newNotice(ctx, from, to)
}

func (c componentNode) Want(k join.DocumentKind, d manifest.Digest) bool { return c.n.want(k, d) }
func (c componentNode) Lacks(release manifest.Digest) string             { return c.n.lacksFor(release) }

func (c componentNode) Fetch(ctx context.Context, img *store.Image, progress func(permille int)) error {
	return c.n.exchange.Fetch(ctx, img, progress)
}

func (c componentNode) Nowhere(image manifest.Digest) (missing, pieces int) {
	s, _ := c.n.exchange.Stats(image)
	return s.Nowhere, s.Pieces
}

func (c componentNode) Announce(ctx context.Context, img *store.Image, members int) {
	c.n.exchange.Tell(ctx, img, members)
}

func (c componentNode) Note(component, kind, text string) {
	c.n.note(Event{Kind: kind, Member: string(c.n.id()), Component: component, Text: text})
}

func (c componentNode) NoteExit(component string, x install.Exit)    { c.n.noteExit(component, x) }
func (c componentNode) NoteStatus(component string, s update.Status) { c.n.noteStatus(component, s) }
func (c componentNode) Tell()                                        { c.n.tell() }

func (c componentNode) Trouble() string {
	if why := c.n.unwritten(); why != "" {
		return diskRefuses + why
	}
	return ""
}

func (c componentNode) FailPoint(step string) {
	if c.n.cfg.FailPoint != nil {
		c.n.cfg.FailPoint(step)
	}
}
