package joincmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
)

// joinWait is how long join --service waits for the service to join, unless --timeout is given.
const joinWait = 30 * time.Second

// needsInvite reports whether the service must join with the invite. A member joins again only if
// asNew is set. It returns an error if the robot belongs to another swarm.
func needsInvite(c *cli.Env, cfg *config.Config, i *join.Invite, asNew bool) (bool, error) {
	swarm, err := node.SwarmOf(cfg.Dir)
	switch {
	case err == nil && (!asNew || swarm != i.Swarm):
		c.Note("this robot is already a member of swarm %s, ignoring the invite", swarm)
		return false, checkSameSwarm(swarm, cfg.Dir, i)
	case err != nil && !errors.Is(err, node.ErrNotJoined) && !(asNew && errors.Is(err, node.ErrDamaged)):
		return false, err
	case cfg.Swarm != "" && cfg.Swarm != i.Swarm:
		return false, problem.New(api.Usage, "correct the setting \"swarm\" in "+c.Machine.Path(setup.ConfigFile)+", or use another invite",
			"the invite is for swarm %s, but the configuration names swarm %s", i.Swarm, cfg.Swarm)
	}
	return true, nil
}

// storeInvite saves the invite in the state directory and names it in the service's configuration,
// which it returns. The node joins with the invite when it starts, and then removes it. If asNew is
// set, storeInvite also archives the robot's identity.
func storeInvite(ctx context.Context, c *cli.Env, cfg *config.Config, i *join.Invite, asNew bool) (*config.Config, error) {
	file, path := c.Machine.Path(setup.ConfigFile), filepath.Join(cfg.Dir, join.PendingInviteFile)
	err := c.Machine.WithNodeStopped(ctx, func() error {
		if err := safefile.Write(path, i.Encode(), 0o600); err != nil {
			return fmt.Errorf("store the invite: %w", err)
		}
		old, err := config.ReadFile(file)
		if err != nil {
			return err
		}
		text, err := config.Set(old, config.Word(path), "join")
		if err == nil && !bytes.Equal(text, old) {
			err = setup.RewriteConfig(file, text)
		}
		if err != nil {
			return err
		}
		return enroll.LeaveSwarm(c, cfg.Dir, asNew)
	})
	if err != nil {
		return nil, err
	}
	return config.Load(file, os.Environ())
}

// awaitJoin waits for the service to join, and returns its status. After joinWait it returns the
// status of a node that is still trying. Only --timeout or an interrupt turns that into an error.
func awaitJoin(ctx context.Context, c *cli.Env, cfg *config.Config, i *join.Invite) (*node.Status, error) {
	c.Note("waiting up to %s for the service to join swarm %s; the invite expires on %s", cmp.Or(c.Timeout, joinWait), i.Swarm, i.Expires.Local().Format("2006-01-02 15:04"))
	wait := ctx
	if c.Timeout == 0 {
		var cancel context.CancelFunc
		wait, cancel = context.WithTimeout(ctx, joinWait)
		defer cancel()
	}
	printed := ""
	s, err := c.Machine.AwaitJoined(wait, cfg.API, func(s *node.Status) {
		if why := waitReason(s); s.Self.ID == "" && why != printed && !enroll.NotJoinedFor(s, cause.JoinRequested) {
			c.Note("  %s", why)
			printed = why
		}
	})
	switch {
	case err != nil:
		return nil, err
	case s.Self.ID != "":
		enroll.NoteOtherName(c, cfg, string(s.Self.ID))
	case ctx.Err() != nil:
		code := api.ProblemOf(ctx.Err()).Code
		if code == api.TimedOut && enroll.NotJoinedFor(s, cause.JoinAwaitsQuorum) {
			code = api.NoQuorum
		}
		return nil, problem.New(code, setup.NodeUnit+" is installed and keeps trying, also after a reboot; check it with: sudo starling status", "this robot %s", waitReason(s))
	}
	return s, nil
}

// waitReason returns why the node with status s has not joined yet.
func waitReason(s *node.Status) string {
	for _, w := range s.Warnings {
		if w.Code == "not_joined" {
			return w.Text
		}
	}
	return s.Text
}
