package voter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/history"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// A voter that signs two orders for one index is in the wrong hands, or two machines
// hold its key. One such voter can decide nothing, a second one could, so people must
// learn of the first. Whoever sees both signatures notes it and hands them on, to other
// voters and to operators: they prove themselves.

const (
	// maxAccused bounds the members whose proofs are kept; the first ones stay.
	maxAccused   = 16
	accuseFormat = 1
	// maxAccuseBytes bounds an encoded accusation: two statements and their frame.
	maxAccuseBytes = 2*consensus.MaxSignedBytes + 16
)

// errNoProof is returned to whoever accuses a voter without proof.
var errNoProof = errors.New("node: these signatures prove nothing")

// accusation is a request of accuseProtocol.
type accusation struct {
	Format uint   `cbor:"0,keyasint"`
	A      []byte `cbor:"1,keyasint"` // encoded signed statements
	B      []byte `cbor:"2,keyasint"`
}

// proven is the key that signed both statements of an accusation, which are about one
// index of swarm.
func (a *accusation) proven(swarm string) (envelope.Key, *consensus.SignedStatement, error) {
	first, err := consensus.DecodeSigned(a.A)
	if err != nil {
		return envelope.Key{}, nil, err
	}
	second, err := consensus.DecodeSigned(a.B)
	if err != nil {
		return envelope.Key{}, nil, err
	}
	s, t := &first.Statement, &second.Statement
	one := s.Swarm == swarm && t.Swarm == swarm && s.Generation == t.Generation && s.Index == t.Index && first.Signature.Key == second.Signature.Key
	if !one || *s == *t || !s.Verify(first.Signature) || !t.Verify(second.Signature) {
		return envelope.Key{}, nil, errNoProof
	}
	return first.Signature.Key, &first, nil
}

// accusations are the proofs that this node has, one for each member.
type accusations struct {
	Cluster *cluster.State
	History *history.Log
	Log     *slog.Logger

	mu    sync.Mutex // guards proof
	proof map[envelope.Key][]byte
}

// add keeps a proof, and reports whether it is the first of its member.
func (ac *accusations) add(k envelope.Key, proof []byte) bool {
	ac.mu.Lock()
	defer ac.mu.Unlock()
	if ac.proof[k] != nil || len(ac.proof) >= maxAccused {
		return false
	}
	if ac.proof == nil {
		ac.proof = map[envelope.Key][]byte{}
	}
	ac.proof[k] = proof
	return true
}

// of are the proofs against those that v still has in the roster.
func (ac *accusations) of(v *verified.View) [][]byte {
	ac.mu.Lock()
	defer ac.mu.Unlock()
	var out [][]byte
	if v.Roster == nil {
		return nil
	}
	for i := range v.Roster.Members {
		if m := &v.Roster.Members[i]; !m.Revoked && ac.proof[m.Key] != nil {
			out = append(out, ac.proof[m.Key])
		}
	}
	return out
}

// collect notes what a replica has found.
func (ac *accusations) collect(r *consensus.Replica) {
	for _, e := range r.Evidence() {
		a := &accusation{Format: accuseFormat, A: e.A.Encode(), B: e.B.Encode()}
		if err := ac.convict(a); err != nil { // it has left the roster meanwhile
			ac.Log.Debug("a voter that signed twice is not accused", "member", e.Voter.Member, "err", err)
		}
	}
}

// convict notes an accusation, if it is a proof against a member and new.
func (ac *accusations) convict(a *accusation) error {
	v := ac.Cluster.View()
	key, s, err := a.proven(v.Swarm)
	if err != nil {
		return err
	}
	m := v.Member(key)
	if m == nil {
		return model.ErrStranger
	}
	if !ac.add(key, canonical.Encode(a)) {
		return nil
	}
	text := fmt.Sprintf("%s signed two different orders with the number %d: it is in the wrong hands, or its disk forgets, or two machines hold its key (%s)", m.ID, s.Statement.Index, key.Short())
	ac.Log.Error("a voter signed twice", "member", m.ID, "index", s.Statement.Index)
	ac.History.Record(model.Event{Kind: model.SignedTwiceEvent, Member: string(m.ID), Text: text})
	return nil
}

// handle takes an accusation from another member.
func (ac *accusations) handle(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var a accusation
	if err := canonical.DecodeFormat(request, maxAccuseBytes, "accusation", accuseFormat, &a); err != nil {
		return nil, err
	}
	return nil, ac.convict(&a)
}

// PushAccusations hands on what this node can prove. It does so again and again, since
// an operator may come back later; those who know take no note of it.
func (vt *Voter) PushAccusations(ctx context.Context, g *errgroup.Group) {
	for _, proof := range vt.accusations.of(vt.Cluster.View()) {
		vt.RPC.Push(ctx, g, accuseProtocol, proof)
	}
}
