package enrol

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/admin"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// overruledFile holds the name that this node wished for when it joined, if it got quite another.
	overruledFile = "overruled"
)

// KeepName has the roster call this node by the name that its configuration gives, also
// when that has changed since it joined. One that has replaced another keeps that one's name,
// until its configuration gives another than it did then.
func (jn *Joiner) KeepName(ctx context.Context) error {
	switch wish, ok, err := statedir.Load[string](jn.Cluster.Dir.Path(overruledFile)); {
	case err != nil:
		jn.Log.Warn("keeps its name: which one it wished for when it joined is not known", "err", err)
		return nil
	case ok && (wish == jn.Name || wish == jn.FormerName):
		return nil
	}
	told := false
	for jn.Named {
		v := jn.Cluster.View()
		if admin.HasName(v.ID, jn.Name) || jn.FormerName != "" && admin.HasName(v.ID, jn.FormerName) {
			return nil
		}
		id, err := jn.askName(ctx, v)
		switch {
		case err == nil:
			jn.Log.Info("has another name now", "member", id, "before", v.ID)
			return nil
		case ctx.Err() != nil:
			return nil
		case !told:
			jn.Log.Warn("is still called by its old name; an operator's node must be on to change that", "member", v.ID, "name", jn.Name, "err", err)
			told = true
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(async.Jitter(jn.Cluster.Timing.Pull)):
		}
	}
	return nil
}

// keepWish writes down for keepName that a node which wished for one name has got that of a member it replaces.
func keepWish(d statedir.Dir, wish string, got member.ID) error {
	if !manifest.ValidName(wish) || admin.HasName(got, wish) {
		return statedir.Remove(d.Path(overruledFile))
	}
	return statedir.Save(d.Path(overruledFile), wish)
}

// askName asks the operators' nodes for the configured name, until one gives it.
func (jn *Joiner) askName(ctx context.Context, v *verified.View) (member.ID, error) {
	if jn.Cluster.OperatorNode {
		id, err := jn.RPC.Dispatch(ctx, jn.Cluster.Key(), admin.RenameProtocol, []byte(jn.Name))
		return member.ID(id), err
	}
	err := errors.New("node: the swarm has no operator's node")
	for _, m := range v.Roster.Members {
		if m.Role != member.Operator || m.Revoked {
			continue
		}
		var answer []byte
		if answer, err = jn.RPC.Call(ctx, m.Key, admin.RenameProtocol, []byte(jn.Name), admin.MaxNameBytes); err == nil {
			return member.ID(answer), nil
		}
		if errors.Is(err, p2p.ErrRefused) {
			err = fmt.Errorf("%s renames nobody: update starling there: %w", m.ID, err)
		}
	}
	return "", err
}
