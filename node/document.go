package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// askWidth is how many members are asked for one document at a time: documents
	// are small beside what a robot loses by waiting for one that has gone silent.
	askWidth = 3
	// askMost is how many members are asked at all before the caller must try again,
	// which then asks others: their order is partly chance.
	askMost = 32
	// askShare of the time for a call is waited for one member before the next is
	// asked beside it.
	askShare = 10
	// prefetchShare of the time for a call is waited for a manifest that is already on its way.
	prefetchShare = 4
)

// answerDocument hands a member one document. A voter that is getting it waits for it, but not for
// another voter, who might be waiting for this one.
func (n *Node) answerDocument(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeDocumentRequest(request)
	if err != nil {
		return nil, err
	}
	if v := n.keeper.View(); n.large(v) && v.Votes() && v.Electorate.Seat(peer) < 0 {
		n.coming.await(ctx, q.Digest, n.time.call/askShare)
	}
	data, err := n.docs.Get(q.Kind, q.Digest)
	if errors.Is(err, verified.ErrNoDocument) {
		return nil, nil // an empty answer: not here
	}
	return data, err
}

// answerPacked is answerDocument, packed.
func (n *Node) answerPacked(ctx context.Context, from envelope.Key, request []byte) ([]byte, error) {
	data, err := n.answerDocument(ctx, from, request)
	if err != nil {
		return nil, err
	}
	return n.packer.Pack(data)
}

// callDocument asks a member for a document of at most limit bytes; nothing is that it
// has none. One that does not know how to pack is asked for it as it is.
func (n *Node) callDocument(ctx context.Context, to envelope.Key, request []byte, limit int) ([]byte, error) {
	answer, err := n.bulk.Query(ctx, to, join.PackedDocumentProtocol, request, join.MaxPackedBytes(limit))
	if errors.Is(err, p2p.ErrRefused) {
		return n.bulk.Query(ctx, to, join.DocumentProtocol, request, limit)
	}
	if err != nil {
		return nil, err
	}
	return n.packer.Unpack(answer, limit)
}

// document returns a document from here, or from the first member that has it. It
// is what the digest names, but not otherwise verified.
func (n *Node) document(ctx context.Context, k join.DocumentKind, d manifest.Digest) ([]byte, error) {
	if data, err := n.docs.Get(k, d); err == nil {
		return data, nil
	}
	if k == join.ManifestDocument {
		n.coming.await(ctx, d, n.time.call/prefetchShare)
		if data, err := n.docs.Get(k, d); err == nil { // it was being prefetched
			return data, nil
		}
	}
	defer n.coming.begin(d)()
	request := canonical.Encode(join.DocumentRequest{Format: join.MetaFormat, Kind: k, Digest: d})
	from := n.documentFrom(n.keeper.View())
	from = from[:min(len(from), askMost)]
	data, err := hedged(ctx, from, n.time.call/askShare, func(ctx context.Context, to envelope.Key) ([]byte, error) {
		return n.askDocument(ctx, to, k, d, request)
	})
	switch {
	case err == nil:
		return data, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return nil, fmt.Errorf("%w: %s %s, and %d members asked did not have it: %w", verified.ErrNoDocument, k, d.Short(), len(from), err)
}

// manifest returns the manifest with this digest, from here or from others.
func (n *Node) manifest(ctx context.Context, d manifest.Digest) (*manifest.Manifest, error) {
	data, err := n.document(ctx, join.ManifestDocument, d)
	if err != nil {
		return nil, err
	}
	return manifest.Decode(data)
}

// documentFrom lists whom to ask for a document. In a large swarm the voters come before the
// operators, robot by robot another one: they have it or are getting it, and
// the operator's node alone would be asked by all at once.
func (n *Node) documentFrom(v *verified.View) []envelope.Key {
	all := n.candidates()
	if !n.large(v) || v.Electorate == nil || v.Votes() {
		return all
	}
	var first []envelope.Key
	voters := v.Electorate.Voters
	for i := range voters {
		if to := voters[(int(v.Self)+i)%len(voters)]; slices.Contains(all, to.Key) { // it is there
			first = append(first, to.Key)
		}
	}
	return append(first, slices.DeleteFunc(all, func(k envelope.Key) bool { return slices.Contains(first, k) })...)
}

// hedged asks members for the same thing and returns the first answer: the next one
// when the last has failed, or has not answered after a while, and askWidth at once
// at most. Asks that lost are cancelled, and have ended when it returns. If all
// fail, the error has all of theirs; with nobody to ask it is ErrNoDocument.
func hedged[Member any](ctx context.Context, from []Member, after time.Duration, ask func(context.Context, Member) ([]byte, error)) (data []byte, err error) {
	if len(from) == 0 {
		return nil, verified.ErrNoDocument
	}
	ctx, cancel := context.WithCancel(ctx)
	type answer struct {
		data []byte
		err  error
	}
	answers := make(chan answer, askWidth) // never full: as deep as there are asks out
	out := 0
	defer func() {
		cancel()
		for ; out > 0; out-- {
			<-answers
		}
	}()
	next := time.NewTimer(0)
	defer next.Stop()
	var errs []error
	for len(from) > 0 || out > 0 {
		due := next.C
		if len(from) == 0 || out == askWidth {
			due = nil
		}
		select {
		case <-due:
			to := from[0]
			from = from[1:]
			out++
			go func() {
				data, err := ask(ctx, to)
				answers <- answer{data, err}
			}()
			next.Reset(after)
		case a := <-answers:
			out--
			if a.err == nil {
				return a.data, nil
			}
			errs = append(errs, a.err)
			next.Reset(0)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, errors.Join(errs...)
}

func (n *Node) askDocument(ctx context.Context, to envelope.Key, k join.DocumentKind, d manifest.Digest, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, n.time.call)
	defer cancel()
	data, err := n.callDocument(ctx, to, request, k.Limit())
	switch {
	case errors.Is(err, p2p.ErrFrame):
		n.blameDocument(to, fmt.Sprintf("answered with more than a %s may have", k))
	case errors.Is(err, join.ErrPacking):
		n.blameDocument(to, fmt.Sprintf("sent a %s that does not unpack: %v", k, err))
	}
	if err != nil {
		return nil, err
	}
	if len(data) == 0 {
		return nil, verified.ErrNoDocument
	}
	if got, err := k.Digest(data); err != nil || got != d {
		n.blameDocument(to, fmt.Sprintf("sent something else than the %s %s that was asked for", k, d.Short()))
		return nil, verified.ErrNoDocument
	}
	_, err = n.docs.Put(k, data)
	return data, err
}

// candidates lists the members that are worth asking: operators first, because they seed, then
// the other live members, nearest first. Suspects come last. After a fade of its own link a node
// suspects healthy members, and clearing that takes several probe intervals.
func (n *Node) candidates() []envelope.Key {
	if !n.taking() {
		return nil // nobody is known before gossip
	}
	v := n.keeper.View()
	operators, others := n.membersIn(v, gossip.Alive)
	all := append(operators, byRoundTrip(others)...)
	operators, others = n.membersIn(v, gossip.Suspect)
	return append(append(all, operators...), byRoundTrip(others)...)
}

// operatorsThere lists the operators' nodes that are alive, but for this one.
func (n *Node) operatorsThere(v *verified.View) []envelope.Key {
	operators, _ := n.membersIn(v, gossip.Alive)
	return operators
}

// membersIn lists the other members that gossip holds in a state.
func (n *Node) membersIn(v *verified.View, state gossip.State) (operators []envelope.Key, others []distance) {
	for _, m := range n.gossip.Members() {
		if m.State != state || m.Index == v.Self {
			continue
		}
		switch key := v.KeyOf(m.Index); {
		case key.IsZero():
		case v.Roster.At(m.Index).Role == member.Operator:
			operators = append(operators, key)
		default:
			others = append(others, distance{key, n.gossip.RoundTrip(m.Index)})
		}
	}
	return operators, others
}
