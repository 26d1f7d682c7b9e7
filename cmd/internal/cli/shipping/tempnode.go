package shipping

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	// turnInterval is how often a job checks whether another job with its credential has ended.
	turnInterval = 5 * time.Second
	// catchUpTimeout is how long a temporary node waits for a quorum and for the voters' metadata.
	catchUpTimeout = 2 * time.Minute
	// reportsTimeout is how much longer it waits for the robots' reports if releases may be obsolete.
	reportsTimeout = 10 * time.Second
	// maxSocketDir leaves room for a socket's name within the 103 bytes that its path may have.
	maxSocketDir = 90
	// pollInterval is the time between two checks of the temporary node.
	pollInterval = 250 * time.Millisecond
)

// A tempNode is an operator's node that runs in this process, in an empty swarm directory.
type tempNode struct {
	c     *cli.Env
	dir   swarmdir.Dir
	cred  *keystore.Credential
	peers []string // tried before the credential's addresses

	socketDir string // holds the API socket if the path of dir is too long for it

	cancel func()        // nil until the node has been started
	done   chan struct{} // closed when the node has ended
	err    error         // the node's result; set before done is closed
}

// connect starts the node, and returns when it has caught up with the voters. The caller must call
// stop, even after an error.
func (t *tempNode) connect(ctx context.Context) (*operator.Operator, error) {
	t.c.Note("Connecting to swarm %s as %s", t.cred.Swarm, t.cred.Name)
	docs, err := t.fetchDocuments(ctx)
	if err != nil {
		return nil, err
	}
	cfg, err := t.restore(docs)
	if err != nil {
		return nil, fmt.Errorf("set up the temporary node: %w", err)
	}
	n, err := t.start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := t.catchUp(ctx, n); err != nil {
		return nil, err
	}
	awaitReports(ctx, n.Releases)
	v, err := t.c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if err := t.checkTrust(v); err != nil {
		return nil, err
	}
	t.c.Note("Connected: %s", v.Status.Quorum.Text)
	return v, nil
}

// fetchDocuments downloads the swarm's metadata. It first waits until no other job uses the
// credential, because two nodes with one key would receive each other's requests.
func (t *tempNode) fetchDocuments(ctx context.Context) ([]byte, error) {
	visitor := node.Visitor{Swarm: t.cred.Swarm, Root: t.cred.Root, Profile: t.cred.Profile, Key: t.cred.MemberKey(), Addresses: slices.Concat(t.peers, t.cred.Addresses)}
	for waiting := false; ; waiting = true {
		docs, err := node.FetchDocuments(ctx, visitor)
		switch {
		case errors.Is(err, node.ErrNobodyThere):
			return nil, problem.New(api.Unreachable, "add --peer HOST with a member that accepts connections from this machine on TCP ports 7947 and 7948",
				"no member of swarm %s is reachable: %v", t.cred.Swarm, err)
		case errors.Is(err, node.ErrRefused):
			return nil, problem.New(api.Refused, t.renewHint(), "the credential of %s was revoked, or the address belongs to another swarm: %v", t.cred.Name, err)
		case !errors.Is(err, node.ErrLocked):
			return docs, err
		case !waiting:
			t.c.Note("Waiting for another job that uses this credential")
		}
		if !async.Sleep(ctx, turnInterval) {
			return nil, problem.Ended(ctx, "another job still uses the credential of %s; nothing was changed", t.cred.Name)
		}
	}
}

func (t *tempNode) renewHint() string {
	return "check with starling operator ls; to create a new credential, run: starling operator credential " + t.cred.Name
}

// restore fills the swarm directory, and returns the node's configuration.
func (t *tempNode) restore(docs []byte) (*config.Config, error) {
	id, err := node.Restore(t.dir.Path("node"), &node.Heir{Swarm: t.cred.Swarm, Root: t.cred.Root, Key: t.cred.MemberKey(), Documents: docs})
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(t.dir.Path("keys"), 0o700); err != nil { // for the signing counters
		return nil, err
	}
	links := setup.Network{Profile: t.cred.Profile}
	if links.Profile != "local" {
		links.Listen = ":0" // another node on this machine may use the default ports
	}
	text, err := links.YAML()
	if err != nil {
		return nil, err
	}
	if len(t.dir.Path("node")) > maxSocketDir {
		if t.socketDir, err = os.MkdirTemp("/tmp", "starling-job-"); err != nil {
			return nil, err
		}
		text += "api: " + filepath.Join(t.socketDir, "api.sock") + "\n"
	}
	if err := t.dir.WriteOperatorConfig(t.cred.Swarm, string(id), text+"network: {outbound_only: true, hidden: true}\n"); err != nil {
		return nil, err
	}
	return config.Load(t.dir.Path(swarmdir.OperatorFile), os.Environ())
}

// start runs the node until stop is called. The node outlives ctx, so that the command can still
// query it after a timeout.
func (t *tempNode) start(ctx context.Context, cfg *config.Config) (n *node.Node, err error) {
	var log *slog.Logger
	if t.c.Verbose {
		if log, err = daemon.Logger(cfg.Log, t.c.Err); err != nil {
			return nil, err
		}
	}
	ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	t.done = make(chan struct{})
	started := make(chan *node.Node, 1)
	go func() {
		defer close(t.done)
		t.err = daemon.Run(ctx, cfg, log, daemon.Options{OperatorKey: t.cred.OperatorKey(), Started: func(n *node.Node) { started <- n }})
	}()
	select {
	case n = <-started:
		return n, nil
	case <-t.done:
		return nil, errNodeEnded
	}
}

// errNodeEnded stands for the error that stop returns.
var errNodeEnded = errors.New("the temporary node has ended")

// catchUp waits until the node sees a quorum, and has the trust metadata that the voters have
// accepted. The member that sent the first documents may have been out of date.
func (t *tempNode) catchUp(ctx context.Context, n *node.Node) error {
	timeout := time.After(catchUpTimeout)
	for {
		s := n.Status()
		why := cmp.Or(s.Quorum.Text, s.Text)
		if s.Order != nil && s.Quorum.OK {
			if n.Releases().Trust.Published {
				return nil
			}
			why = "the voters have not accepted the newest trust metadata"
		}
		select {
		case <-time.After(pollInterval):
		case <-t.done:
			return errNodeEnded
		case <-ctx.Done():
			return problem.Ended(ctx, "nothing was changed: %s", why)
		case <-timeout:
			return problem.New(api.NoQuorum, "check the voters with starling status, and that the member accepts connections on TCP ports 7947 and 7948; to choose voters that are always on, run on an operator's laptop: starling voters set NAME", "nothing was changed: %s", why)
		}
	}
}

// awaitReports waits briefly until the node knows which releases the robots use. A job that signs
// earlier still ships its release, but removes no old ones from the list.
func awaitReports(ctx context.Context, releases func() *node.Releases) {
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	for range async.Every(ctx, pollInterval) {
		if all := releases(); len(all.Releases) <= trust.RecentReleases || all.Signing != nil && all.Signing.Complete {
			return
		}
	}
}

// checkTrust returns an error unless the credential may be used with the swarm's trust metadata.
func (t *tempNode) checkTrust(v *operator.Operator) error {
	switch {
	case !t.cred.Extends(v.Trust):
		return problem.New(api.Refused, "add --peer HOST with another member", "the member's trust metadata is older than the credential, or conflicts with it")
	case !slices.Contains(v.Trust.Operator().Keys, envelope.KeyOf(t.cred.OperatorKey())):
		return problem.New(api.Refused, "if the credential is new, collect the owners' signatures and run: starling key publish keys.draft", "the operator key of %s is not authorized", t.cred.Name)
	}
	return nil
}

// stop announces the node's departure and waits until the node has ended.
func (t *tempNode) stop() (err error) {
	defer func() { err = errors.Join(err, os.RemoveAll(t.socketDir)) }()
	if t.cancel == nil {
		return nil
	}
	t.cancel()
	if <-t.done; t.err != nil {
		return fmt.Errorf("temporary node: %w", t.err)
	}
	return nil
}
