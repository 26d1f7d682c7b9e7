package consensus

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// signAhead is how many of the newest orders are signed one by one. Voters that fall
// further behind sign the newest ones only, and so meet each other again.
const signAhead = 16

// documentBeats is for how many heartbeats a document may be on its way before that is worth a warning.
const documentBeats = 3

// sign signs as this voter what it applied and could check.
func (r *Replica) sign(ctx context.Context) error {
	again := time.NewTicker(r.cfg.Heartbeat)
	defer again.Stop()
	told := uint64(0)   // the last index whose refusal was logged
	var lacks time.Time // since when every round has lacked a document
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wakeSign:
		case <-again.C: // the Checker may know more by now
		}
		todo := r.unsigned()
		since := cmp.Or(lacks, time.Now())
		lacks = time.Time{}
		for _, c := range todo {
			if ctx.Err() != nil {
				return nil
			}
			err := r.signOne(c)
			if errors.Is(err, ErrNotHere) {
				if lacks = since; time.Since(since) < documentBeats*r.cfg.Heartbeat {
					continue
				}
			}
			if err != nil && c.order.Index > told {
				told = c.order.Index
				r.log.Warn("order not signed", "index", c.order.Index, "err", err)
			}
		}
		if len(todo) > 0 {
			notify(r.wakeDeliver)
		}
	}
}

// Recheck says that the Checker knows more than before: what it has refused is looked at again
// now, not after H.
func (r *Replica) Recheck() { notify(r.wakeSign) }

// unsigned are the candidates that want this voter's signature, by ascending index.
func (r *Replica) unsigned() []candidate {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []candidate
	for _, c := range r.tally.waiting(signAhead) {
		if _, done := r.tally.signatureOf(r.self.Key, c.statement); done {
			continue
		}
		if r.tally.ledger.Electorate().Seat(r.self.Key) >= 0 || c.order.Electorate.Seat(r.self.Key) >= 0 {
			out = append(out, c)
		}
	}
	return out
}

// signOne checks, records in the signing log, signs and counts.
func (r *Replica) signOne(c candidate) error {
	r.mu.Lock()
	prev := r.tally.accepted
	r.mu.Unlock()
	if prev.Index >= c.state.Index {
		return nil // overtaken by a certificate, or by a later signature
	}
	if err := r.cfg.Checker(prev, c.state); err != nil {
		if errors.Is(err, ErrAhead) {
			r.mu.Lock()
			r.refusedForTime = max(r.refusedForTime, c.order.Index)
			r.mu.Unlock()
		}
		return err
	}
	if err := r.signingLog.record(c.statement); err != nil {
		if errors.Is(err, ErrVow) {
			r.log.Error("order not signed", "index", c.order.Index, "err", err)
		}
		return err
	}
	s := SignedStatement{Statement: c.statement, Signature: c.statement.Sign(r.cfg.Key)}
	r.updateTally(func(t *tally) error {
		_, err := t.add(s)
		t.signed(c)
		return err
	})
	return nil
}
