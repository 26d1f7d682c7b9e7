package enrol

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	// overruledFile holds the name that this node requested when it joined, if it was assigned an
	// unrelated name.
	overruledFile = "overruled"
)

// KeepName renames this node in the roster if the configured name has changed since the node
// joined. A node that has replaced another member keeps that member's name until the configured
// name is changed.
func (jn *Joiner) KeepName(ctx context.Context) error {
	switch requested, ok, err := statedir.Load[string](jn.Cluster.Dir.Path(overruledFile)); {
	case err != nil:
		jn.Log.Warn("cannot read the name requested when joining; keeping the current name", "err", err)
		return nil
	case ok && (requested == jn.Name || requested == jn.FormerName):
		return nil
	}
	warned := false
	for jn.Named {
		v := jn.Cluster.View()
		if admin.HasName(v.ID, jn.Name) || jn.FormerName != "" && admin.HasName(v.ID, jn.FormerName) {
			return nil
		}
		id, err := jn.requestRename(ctx, v)
		switch {
		case err == nil:
			jn.Log.Info("this member was renamed", "member", id, "before", v.ID)
			return nil
		case ctx.Err() != nil:
			return nil
		case !warned:
			jn.Log.Warn("cannot rename this member yet; an operator's node must be online", "member", v.ID, "name", jn.Name, "err", err)
			warned = true
		}
		if !async.Sleep(ctx, async.Jitter(jn.Cluster.Timing.Pull)) {
			return nil
		}
	}
	return nil
}

// saveRequestedName stores or removes the name that this node requested when it joined. If the node
// was instead assigned the name of a member that it replaces, the requested name is stored for
// KeepName to read. Otherwise any stored name is removed.
func saveRequestedName(d statedir.Dir, requested string, got member.ID) error {
	if !manifest.ValidName(requested) || admin.HasName(got, requested) {
		return statedir.Remove(d.Path(overruledFile))
	}
	return statedir.Save(d.Path(overruledFile), requested)
}

// requestRename requests the configured name from each operator's node in turn, until one responds
// with a name.
func (jn *Joiner) requestRename(ctx context.Context, v *verified.View) (member.ID, error) {
	if jn.Cluster.OperatorNode {
		id, err := jn.RPC.Dispatch(ctx, jn.Cluster.Key(), admin.RenameProtocol, []byte(jn.Name))
		return member.ID(id), err
	}
	err := errors.New("node: the swarm has no operator's node")
	for _, m := range v.Roster.Members {
		if m.Role != member.Operator || m.Revoked {
			continue
		}
		var response []byte
		if response, err = jn.RPC.Call(ctx, m.Key, admin.RenameProtocol, []byte(jn.Name), admin.MaxNameBytes); err == nil {
			return member.ID(response), nil
		}
		if errors.Is(err, p2p.ErrRefused) {
			err = fmt.Errorf("%s does not support renaming; update starling on that node: %w", m.ID, err)
		}
	}
	return "", err
}
