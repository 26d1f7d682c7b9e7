// Package embedded runs a Starling node inside a robot's own program, so that the robot needs no starlingd.
// The program is the component "app", and updates itself: ship it as the file "run" of a release.
//
// The program exits to switch to a new release or to new settings. A service manager must start the
// installed program again after every exit, for example systemd with Restart=always.
package embedded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/robot"
)

// Options configure the node. The first three fields override the configuration file.
type Options struct {
	// Dir is the state directory, such as /var/lib/myrobot. It holds the robot's key, its releases and
	// the socket api.sock.
	Dir string
	// Invite is the path of a file from "starling invite". It is needed only until the robot has joined.
	Invite string
	// Name is the robot's name in the swarm. The default is the host name.
	Name string
	// Config is the path of an optional robot.yaml, for everything else that starlingd can be given.
	Config string
}

// A Node is a node that runs in this process. It has the methods of [robot.Robot].
type Node struct {
	*robot.Robot
	ctx   context.Context
	close func() error
}

// Start starts the node, which joins its swarm in the background and logs to standard error.
//
// Call Start first in main, and only once. It replaces the process with the current release and its
// settings, so the code before it may run several times.
func Start(o Options) (*Node, error) {
	c, err := load(o)
	if err != nil {
		return nil, err
	}
	log, err := daemon.Logger(c.Log, os.Stderr)
	if err != nil {
		return nil, err
	}
	// The program's context ends first, and the node stops in Close. It keeps the update lock meanwhile.
	program, end := context.WithCancelCause(context.Background())
	running, stop := context.WithCancelCause(context.Background())
	self, err := node.Supervise(c.Dir, manifest.DefaultComponent, func() {
		end(daemon.ErrRestart)
		time.AfterFunc(c.Components[manifest.DefaultComponent].Grace, func() {
			if running.Err() == nil {
				log.Error("exiting, because the program has not called Close within its grace period")
				os.Exit(1)
			}
		})
	}, log)
	if err != nil {
		end(err)
		stop(err)
		return nil, err
	}
	program, stopSignals := signal.NotifyContext(program, syscall.SIGTERM, os.Interrupt)
	context.AfterFunc(program, stopSignals) // a second signal ends the process
	started, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- daemon.Run(running, c, log, daemon.Options{Application: self, Env: os.Environ(), Started: func(*node.Node) { close(started) }})
		end(errors.New("the embedded node has stopped"))
	}()
	select {
	case err := <-ended:
		stop(nil)
		return nil, fmt.Errorf("start the embedded node: %w", err)
	case <-started:
	}
	r := robot.Connect(c.API)
	return &Node{r, program, sync.OnceValue(func() error {
		end(daemon.ErrRestart) // unless a signal came first, the program may be failing, and is about to be restarted
		stop(context.Cause(program))
		return errors.Join(<-ended, r.Close())
	})}, nil
}

// load returns the node's configuration.
func load(o Options) (*config.Config, error) {
	var env []string
	for name, value := range map[string]string{"STARLING_DIR": o.Dir, "STARLING_JOIN": o.Invite, "STARLING_NAME": o.Name} {
		if value != "" {
			env = append(env, name+"="+value)
		}
	}
	c, err := config.Load(o.Config, env)
	if err != nil {
		return nil, err
	}
	if _, ok := c.Components[manifest.DefaultComponent]; !ok {
		return nil, fmt.Errorf("%w: %s must list the component %s, which is this program", config.ErrConfig, o.Config, manifest.DefaultComponent)
	}
	return c, nil
}

// Context returns a context that ends when the program must exit: for a new release, new settings or a remote
// restart, after SIGTERM or SIGINT, or because the node has failed.
//
// Finish your work, call Close, and return from main. The process is ended if it has not called Close
// within 10 s, or within "grace" of robot.yaml.
func (n *Node) Context() context.Context { return n.ctx }

// Close stops the node, and returns its error if it has failed. After SIGTERM or SIGINT, the swarm learns
// that the robot is shutting down. An exit before Context has ended counts as a crash.
func (n *Node) Close() error { return n.close() }
