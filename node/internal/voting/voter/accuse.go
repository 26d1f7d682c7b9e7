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
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A voter that signs two different orders for one index (equivocation) is compromised, or two
// machines hold its key. One such voter cannot decide anything, but two could, so operators must
// learn of the first. A node that sees both signatures records them and forwards them to the other
// voters and to operators. The two signatures are sufficient proof.

const (
	// maxAccused limits the number of members whose proofs are kept. Further proofs are dropped.
	maxAccused   = 16
	accuseFormat = 1
	// maxAccuseBytes limits an encoded accusation: two statements and their framing.
	maxAccuseBytes = 2*consensus.MaxSignedBytes + 16
)

// errNoProof is returned for an accusation that does not prove equivocation.
var errNoProof = errors.New("node: the signatures do not prove that a voter signed conflicting states")

// An accusation is the request message of accuseProtocol.
type accusation struct {
	Format uint   `cbor:"0,keyasint"`
	A      []byte `cbor:"1,keyasint"` // encoded signed statements
	B      []byte `cbor:"2,keyasint"`
}

// verify checks that the accusation proves an equivocation: one key signed two different statements
// for the same order index in the given swarm. It returns that key and the first statement.
func (a *accusation) verify(swarm string) (envelope.Key, *consensus.SignedStatement, error) {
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

// accusations holds this node's proofs of equivocation, at most one per member.
type accusations struct {
	Cluster *cluster.State
	History *history.Log
	Log     *slog.Logger

	mu    sync.Mutex // guards proof
	proof map[envelope.Key][]byte
}

// add stores a proof of equivocation against the key k. It returns false if a proof against k is
// already stored, or if the table is full.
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

// proofs returns the proofs against members of v's roster that are not revoked.
func (ac *accusations) proofs(v *verified.View) [][]byte {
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

// collect records the equivocations that the replica has detected.
func (ac *accusations) collect(r *consensus.Replica) {
	for _, e := range r.Evidence() {
		a := &accusation{Format: accuseFormat, A: e.A.Encode(), B: e.B.Encode()}
		if err := ac.record(a); err != nil { // the voter has since left the roster
			ac.Log.Debug("cannot report a voter that signed conflicting swarm states", "member", e.Voter.Member, "err", err)
		}
	}
}

// record verifies an accusation against a member. If no earlier accusation against that member is
// stored, record stores the accusation and adds an event to the history.
func (ac *accusations) record(a *accusation) error {
	v := ac.Cluster.View()
	key, s, err := a.verify(v.Swarm)
	if err != nil {
		return err
	}
	m := v.Member(key)
	if m == nil {
		return nodeerr.ErrStranger
	}
	if !ac.add(key, canonical.Encode(a)) {
		return nil
	}
	text := fmt.Sprintf("%s signed two conflicting swarm states with index %d: it is compromised, its disk has lost data, or two machines share its key (%s)", m.ID, s.Statement.Index, key.Short())
	ac.Log.Error("a voter signed conflicting swarm states", "member", m.ID, "index", s.Statement.Index)
	ac.History.Record(model.Event{Kind: model.SignedTwiceEvent, Member: string(m.ID), Key: key.Short(), Text: text})
	return nil
}

// handleAccusation records an accusation that another member sent.
func (ac *accusations) handleAccusation(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var a accusation
	if err := canonical.DecodeFormat(request, maxAccuseBytes, "accusation", accuseFormat, &a); err != nil {
		return nil, err
	}
	return nil, ac.record(&a)
}

// PushAccusations forwards this node's proofs of equivocation to other members. It is called
// periodically, because an operator's node may come online later. Receivers ignore proofs that they
// already have.
func (vt *Voter) PushAccusations(ctx context.Context, g *errgroup.Group) {
	for _, proof := range vt.accusations.proofs(vt.Cluster.View()) {
		vt.RPC.Push(ctx, g, accuseProtocol, proof)
	}
}
