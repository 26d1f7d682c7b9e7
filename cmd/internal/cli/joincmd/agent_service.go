package joincmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/doctor"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

const (
	// agentStartTimeout is how long the service may take to respond.
	agentStartTimeout = time.Minute
	agentPollInterval = 100 * time.Millisecond
)

// AgentServiceResult is the output of "starling agent" with --service or --detach, and of its subcommands.
type AgentServiceResult struct {
	Schema    string `json:"schema"`
	Service   string `json:"service"` // the systemd unit or launchd job
	File      string `json:"file"`
	Installed bool   `json:"installed"`
	Running   bool   `json:"running"`
	Detached  bool   `json:"detached,omitempty"` // the result is about a detached process, not a service
}

// An agentService is the background service of the command's swarm directory.
type agentService struct {
	*setup.AgentService
	c    *cli.Env
	home swarmdir.Dir // absolute
	// detached is set if a detached process runs the node. AgentService may then be nil.
	detached bool
}

// operatorHome returns the absolute path of the swarm directory, which must not be a robot's.
func operatorHome(c *cli.Env) (swarmdir.Dir, error) {
	h, err := c.Home()
	if err != nil {
		return "", err
	}
	dir, err := filepath.Abs(h.Path())
	if err != nil {
		return "", err
	}
	if h = swarmdir.Dir(dir); safefile.Missing(h.Path(swarmdir.OperatorFile)) && !safefile.Missing(h.Path(swarmdir.RobotFile)) {
		return "", problem.New(api.Usage, "to install the service, run: sudo starling join INVITE --service; to control it, use systemctl with "+setup.NodeUnit,
			"%s belongs to a robot or a base station, but this command is for an operator's node", h)
	}
	return h, h.CheckOwner()
}

// result prints the state of the service.
func (s *agentService) result(ctx context.Context, text func(*AgentServiceResult)) error {
	running, err := s.Running(ctx)
	if err != nil {
		return err
	}
	out := &AgentServiceResult{"starling.agent-service/v1", s.Name, s.File, s.Installed(), running, false}
	return s.c.Result(out, func() { text(out) })
}

// startAgentService implements "starling agent --service".
func startAgentService(ctx context.Context, c *cli.Env) error {
	h, err := operatorHome(c)
	if err != nil {
		return err
	}
	s := &agentService{c: c, home: h}
	if s.AgentService, err = c.Machine.AgentService(ctx, runtime.GOOS, h); err != nil {
		return err
	}
	cl, err := s.checkCanStart(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the starling executable: %w", err)
	}
	argv, unattended := []string{self, "agent", "--dir", s.home.Path()}, c.PassphraseFile != ""
	if unattended {
		file, err := s.checkPassphraseFile()
		if err != nil {
			return err
		}
		argv = append(argv, "--passphrase-file", file)
	} else {
		forget, err := s.lendKey(ctx)
		if err != nil {
			return err
		}
		defer forget()
	}
	previous, err := s.BackUp(ctx)
	if err != nil {
		return err
	}
	if err = s.Start(ctx, argv, unattended); err == nil {
		err = s.awaitNode(ctx, cl)
	}
	if err != nil {
		if left := s.restore(context.WithoutCancel(ctx), previous, cl); left != nil {
			c.Warn("cannot restore the previous state of %s: %s", s.Name, problem.Of(left).Reason)
		}
		return err
	}
	return s.result(ctx, func(*AgentServiceResult) {
		c.Print("The operator's node is running in the background (%s).", s.Name)
		if unattended {
			c.Print("It starts automatically, with the passphrase in %s.", argv[len(argv)-1])
		} else {
			c.Print("The passphrase is not stored. After a reboot, run this command again.")
		}
		if runtime.GOOS == "darwin" && c.Machine.UID != 0 { // system services need no permission
			c.Hint("%s; otherwise the service reaches no robot on the local network", doctor.LocalNetworkHint)
		}
		if s.Linger != "" {
			c.Hint("the node stops when you log out; to keep it running, run: %s", s.Linger)
		}
		c.Hint("to stop the node, run: starling agent stop%s", c.DirFlag(s.home))
	})
}

// restore undoes a failed start. If the previous service was running, it runs again afterwards.
func (s *agentService) restore(ctx context.Context, previous *setup.AgentBackup, cl *api.Client) error {
	if err := previous.Restore(ctx); err != nil || !previous.Running {
		return err
	}
	if !previous.Unattended {
		forget, err := s.lendKey(ctx)
		if err != nil {
			return err
		}
		defer forget()
	}
	if err := previous.Start(ctx); err != nil {
		return err
	}
	if err := s.awaitNode(ctx, cl); err != nil {
		return err
	}
	s.c.Note("The previous service is running again.")
	return nil
}

// checkCanStart returns an error if the node's files are unusable, or if it runs outside the service.
// Otherwise it returns a client for the node.
func (s *agentService) checkCanStart(ctx context.Context) (*api.Client, error) {
	file, err := s.home.ConfigFile()
	if err != nil {
		return nil, err
	}
	cfg, err := config.Load(file, nil) // the service does not inherit this environment
	if err != nil {
		return nil, err
	}
	if err := refuseLostState(s.home); err != nil {
		return nil, err
	}
	running, err := s.Running(ctx)
	if err != nil {
		return nil, err
	}
	cl := api.Dial(cfg.API)
	if _, err := cl.Status(ctx); err == nil && !running {
		cl.Close()
		return nil, problem.New(api.Refused, "stop that node with Ctrl-C in its terminal, or if it is detached with starling agent stop"+s.c.DirFlag(s.home)+", then run the command again", "the node of %s is already running, but not as a service", s.home)
	}
	return cl, nil
}

// checkPassphraseFile returns the absolute path of the passphrase file, if the service can use it.
func (s *agentService) checkPassphraseFile() (string, error) {
	file, err := filepath.Abs(s.c.PassphraseFile)
	if err != nil {
		return "", err
	}
	switch info, err := os.Stat(file); {
	case err != nil:
		return "", fmt.Errorf("read the passphrase: %w", err)
	case !info.Mode().IsRegular() || strings.HasPrefix(file, "/dev/") && !strings.HasPrefix(file, "/dev/shm/"):
		return "", problem.New(api.Usage, "use a regular file, or omit --passphrase-file", "the service cannot read the passphrase from %s", file)
	case info.Mode().Perm()&0o077 != 0:
		s.c.Warn("other users can read the passphrase; run: chmod 600 %s", human.ShellQuote(file))
	}
	_, err = s.c.Keys().Unseal(s.home, trust.RoleOperator)
	return file, err
}

// lendKey puts the operator's key into the key cache, from which the service reads it. The key is thus
// never written to a disk. The returned function removes it again, unless it was cached before.
func (s *agentService) lendKey(ctx context.Context) (forget func(), err error) {
	key, err := s.c.Keys().Open(s.home, trust.RoleOperator)
	if err != nil {
		return nil, err
	}
	keys := s.home.Path("keys")
	if until, cached := keyagent.Expiry(keys, envelope.KeyOf(key)); cached && time.Until(until) > agentStartTimeout {
		return func() {}, nil
	}
	if err := keystore.Cache(ctx, s.home, time.Now().Add(2*agentStartTimeout), "", key); err != nil {
		return nil, fmt.Errorf("cannot pass the key to the service: %w", err)
	}
	return func() {
		if _, err := keyagent.Lock(keys); err != nil {
			s.c.Warn("the key stays cached for two minutes: %v", err)
		}
	}, nil
}

// awaitNode returns when the service's node takes part in the swarm, or has at least opened its API
// within agentStartTimeout.
func (s *agentService) awaitNode(ctx context.Context, cl *api.Client) error {
	tick := time.NewTicker(agentPollInterval)
	defer tick.Stop()
	for deadline := time.Now().Add(agentStartTimeout); ; <-tick.C {
		status, unreachable := cl.Status(ctx)
		late := time.Now().After(deadline)
		if unreachable == nil && (status.Joined || len(status.Warnings) > 0 || late) {
			return nil
		}
		running, err := s.Running(ctx)
		if err := errors.Join(ctx.Err(), err); err != nil {
			return err
		}
		if running && !late {
			continue
		}
		next := "to see the cause, run the node in the foreground: starling agent" + s.c.DirFlag(s.home)
		if tail := s.LogTail(ctx); tail != "" {
			return problem.New(api.Failed, next, "the service did not start; its log ends with:\n  %s", strings.ReplaceAll(tail, "\n", "\n  "))
		}
		return problem.New(api.Failed, next, "the service did not start")
	}
}

func agentStatus(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show whether the operator's node runs in the background",
		Long: `Show the state of the detached node, or of the service that "starling agent
--service" has installed. For the state of the swarm, use "starling status".`,
		Example: `  starling agent status
  starling agent status --json
  starling agent status --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := findBackgroundNode(cmd.Context(), c, background.Running)
			if err != nil {
				return err
			}
			if s.detached {
				return s.detachedResult(true, "The node is running as a detached process. Its log is "+s.home.Path(background.LogFile)+".")
			}
			return s.result(cmd.Context(), func(r *AgentServiceResult) {
				if state := map[bool]string{true: "running", false: "stopped"}[r.Running]; r.Installed {
					c.Table([][]string{{"Service", s.Name + " is " + state}, {"File", s.File}, {"Log", s.Logs}})
				} else {
					c.Print("No service is installed for %s.", s.home)
				}
				if !r.Running {
					c.Hint("to start it, run: starling agent --service%s", c.DirFlag(s.home))
				}
			})
		},
	}
}

func agentStop(c *cli.Env) *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop the operator's node that runs in the background",
		Long: `Stop the detached node, or the service that "starling agent --service" has
installed. The node notifies the other members, as it does after Ctrl-C.

A service with a passphrase file starts again at the next login or boot, unless
you add --remove. The swarm directory and its keys are not changed.`,
		Example: `  starling agent stop
  starling agent stop --remove
  starling agent stop --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := findBackgroundNode(cmd.Context(), c, background.Stop)
			if err != nil {
				return err
			}
			if s.detached && !(remove && s.AgentService != nil && s.Installed()) {
				return s.detachedResult(false, "Stopped the node.")
			}
			stop, done := s.Stop, "Stopped "+s.Name+"."
			if remove {
				stop, done = s.Remove, "Removed "+s.Name+"."
			}
			if !s.Installed() {
				done = "No service is installed for " + s.home.Path() + "."
			}
			if err := stop(cmd.Context()); err != nil {
				return err
			}
			return s.result(cmd.Context(), func(*AgentServiceResult) { c.Print("%s", done) })
		},
	}
	cmd.Flags().BoolVar(&remove, "remove", false, "also uninstall the service")
	return cmd
}
