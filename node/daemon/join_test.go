package daemon

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
)

// runReady runs a node until the test ends, and returns it once it is a member.
func runReady(t *testing.T, c *config.Config, opts Options) *node.Node {
	ctx, cancel := context.WithCancel(t.Context())
	opened, stopped := make(chan *node.Node, 1), make(chan struct{})
	opts.Started = func(n *node.Node) { opened <- n }
	var err error
	go func() {
		defer close(stopped)
		err = Run(ctx, c, nil, opts)
	}()
	t.Cleanup(func() {
		cancel()
		<-stopped
		require.NoError(t, err)
	})
	select {
	case n := <-opened:
		select {
		case <-n.Ready():
			return n
		case <-stopped:
		}
	case <-stopped:
	}
	require.FailNow(t, "the node stopped before it was ready")
	return nil
}

// The operator's node keeps a member's warnings until its next poll, minutes later. A warning of the
// short-lived node of "starling join" would therefore be shown for the robot's real node.
func TestANodeThatOnlyJoinsReportsNoWarnings(t *testing.T) {
	c, key := operator(t, t.TempDir())
	laptop := runReady(t, c, Options{OperatorKey: key})
	invite, err := laptop.Invite(t.Context(), node.InviteRequest{Role: "robot", Uses: 2})
	require.NoError(t, err)
	join := func(settings string, only bool) (*node.Node, []string) {
		const loopback = "profile: local\nadvertise: 127.0.0.1\nlisten: {gossip: '127.0.0.1:0', bulk: '127.0.0.1:0', control: '127.0.0.1:0'}\n"
		n := runReady(t, load(t, t.TempDir(), "dir: state\n"+loopback+settings), Options{Invite: invite, JoinOnly: only})
		var warnings []node.Warning
		require.Eventually(t, func() bool {
			warnings, err = laptop.AlertReceipts().Warnings(t.Context(), n.View().ID)
			return err == nil
		}, time.Minute, 10*time.Millisecond)
		return n, lists.Map(warnings, func(w node.Warning) string { return w.Code })
	}

	_, codes := join("name: idle\nbase: true\n", false)
	require.Contains(t, codes, "installs_nothing")

	n, codes := join("name: joining\n", true)
	require.Empty(t, codes)
	require.Empty(t, n.Status().Components)
}
