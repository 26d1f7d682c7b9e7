package node

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// renameProtocol asks an operator's node to call the asker otherwise. The request is
	// the name, the answer the name that it got.
	renameProtocol = "/starling/rename/1"
	// maxNameBytes bounds both.
	maxNameBytes = 32
	// overruledFile holds the name that this node wished for when it joined, if it got quite another.
	overruledFile = "overruled"
)

// id is this node's name in the roster.
func (n *Node) id() member.ID {
	if v := n.view(); v != nil {
		return v.ID
	}
	if id := n.called.Load(); id != nil {
		return *id
	}
	return ""
}

// goesBy reports whether id is a name, or what a member gets when that is taken.
func goesBy(id member.ID, name string) bool {
	return string(id) == name || regexp.MustCompile(`^`+regexp.QuoteMeta(text.Clip(name, 27))+`-\d+$`).MatchString(string(id))
}

// keepName has the roster call this node by the name that its configuration gives, also
// when that has changed since it joined. One that has replaced another keeps that one's name,
// until its configuration gives another than it did then.
func (n *Node) keepName(ctx context.Context) error {
	switch wish, ok, err := statedir.Load[string](n.dir.Path(overruledFile)); {
	case err != nil:
		n.log.Warn("keeps its name: which one it wished for when it joined is not known", "err", err)
		return nil
	case ok && (wish == n.cfg.Name || wish == n.cfg.FormerName):
		return nil
	}
	told := false
	for n.cfg.Named {
		v := n.keeper.View()
		if goesBy(v.ID, n.cfg.Name) || n.cfg.FormerName != "" && goesBy(v.ID, n.cfg.FormerName) {
			return nil
		}
		id, err := n.askName(ctx, v)
		switch {
		case err == nil:
			n.log.Info("has another name now", "member", id, "before", v.ID)
			return nil
		case ctx.Err() != nil:
			return nil
		case !told:
			n.log.Warn("is still called by its old name; an operator's node must be on to change that", "member", v.ID, "name", n.cfg.Name, "err", err)
			told = true
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(jitter(n.time.meta)):
		}
	}
	return nil
}

// keepWish writes down for keepName that a node which wished for one name has got that of a member it replaces.
func keepWish(d statedir.Dir, wish string, got member.ID) error {
	if !manifest.ValidName(wish) || goesBy(got, wish) {
		return statedir.Remove(d.Path(overruledFile))
	}
	return statedir.Save(d.Path(overruledFile), wish)
}

// askName asks the operators' nodes for the configured name, until one gives it.
func (n *Node) askName(ctx context.Context, v *verified.View) (member.ID, error) {
	if n.operator != nil {
		return n.rename(ctx, n.key(), n.cfg.Name)
	}
	err := errors.New("node: the swarm has no operator's node")
	for _, m := range v.Roster.Members {
		if m.Role != member.Operator || m.Revoked {
			continue
		}
		var answer []byte
		if answer, err = n.ask(ctx, m.Key, renameProtocol, []byte(n.cfg.Name), maxNameBytes); err == nil {
			return member.ID(answer), nil
		}
		if errors.Is(err, p2p.ErrRefused) {
			err = fmt.Errorf("%s renames nobody: update starling there: %w", m.ID, err)
		}
	}
	return "", err
}

// answerRename gives a member another name; admit has made sure that it is one.
func (n *Node) answerRename(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	id, err := n.rename(ctx, peer, string(request))
	return []byte(id), err
}

// rename signs a roster in which the member with this key has the name, or that with a
// number if another one has it.
func (n *Node) rename(ctx context.Context, key envelope.Key, name string) (id member.ID, err error) {
	if !manifest.ValidName(name) {
		return "", fmt.Errorf("%w: name %q", ErrRequest, name)
	}
	err = n.asOperator(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByKey(key)
		if m == nil {
			return fmt.Errorf("%w: %s", ErrNoMember, key.Short())
		}
		if id = m.ID; goesBy(id, name) {
			return nil
		}
		if stays, err := n.operator.book.Overruled(key, name); stays || err != nil { // an older build asks all the same
			return err
		}
		next := nextRoster(v.Roster)
		id = freeName(v.Roster, name)
		next.Members[m.Index].ID = id
		if err := n.operator.signRoster(ctx, v, next); err != nil {
			return err
		}
		n.log.Info("member renamed", "member", id, "before", m.ID)
		n.note(Event{Kind: "renamed", Member: string(id), Text: fmt.Sprintf("%s is called %s now", m.ID, id)})
		return nil
	})
	return id, err
}
