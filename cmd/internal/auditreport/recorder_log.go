package auditreport

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/join"
)

// clockSlack is how far a recorder's timestamps may go backwards before the audit report mentions
// it. Small steps backwards are normal, because the records of one batch are not sorted.
const clockSlack = time.Minute

// verifiedState is the swarm state that a recorder knew at one record, verified again by this
// package.
type verifiedState struct {
	sets      []*trust.Set // oldest first
	roster    *member.Roster
	rosterRef manifest.Digest
	formerly  bool // the roster was signed by keys that were no longer valid
	genesis   *order.Genesis
	order     order.Proven
	halt      *halt.Token
	haltBy    []Signer
	haltAt    time.Time
}

// An entry is a record together with the state after it.
type entry struct {
	audit.Record
	*verifiedState
	carried bool
}

// A recorderLog holds the verified segments of one recorder.
type recorderLog struct {
	*swarm
	key   envelope.Key
	name  string
	parts []*Segment

	begins, opened time.Time // start of the first segment, and of the segment that covers the queried time
	before, after  []entry   // split at the queried time; before is empty if the log starts later
	voters         map[envelope.Key]bool
	faults         []string

	ledger *order.Ledger
}

// read replays the audit log segments of the member with the given key. Records that fail
// verification are skipped, and are listed in the faults field of the result.
func (s *swarm) read(key envelope.Key, parts []*Segment, at time.Time) *recorderLog {
	w := &recorderLog{swarm: s, key: key, parts: parts, voters: map[envelope.Key]bool{}}
	slices.SortFunc(parts, func(a, b *Segment) int { return cmp.Compare(a.Head.Segment, b.Head.Segment) })
	type identity struct {
		kind audit.Kind
		name string
		at   int64
		sum  manifest.Digest
	}
	met, k := map[identity]bool{}, &verifiedState{}
	var last manifest.Digest
	var number uint64
	var latest time.Time
	for _, p := range parts {
		all, end, unreadable := audit.Parse(p.Data)
		var o audit.Opening
		if len(all) == 0 || all[0].Kind != audit.Opened || canonical.DecodeFormat(all[0].Data, audit.MaxOpeningBytes, "audit", audit.Format, &o) != nil ||
			o.Root != s.trust.Root() || o.Number != p.Head.Segment {
			w.fault("segment %d is damaged, belongs to another swarm, or was written by a newer version of Starling", p.Head.Segment)
			continue
		}
		if number != 0 && o.Number == number+1 && o.Previous != last {
			w.fault("segment %d does not continue segment %d: records were removed or damaged", o.Number, number)
		}
		if unreadable > 0 {
			w.fault("%d bytes after %s cannot be read: the recorder lost power while writing, or the data is damaged", unreadable, stamp(all[len(all)-1].Time, at))
		}
		if number == 0 {
			w.begins = all[0].Time
		}
		if last, number = end, o.Number; !all[0].Time.After(at) {
			w.opened = all[0].Time
			w.before, w.after = append(w.before, w.after...), nil // the recorder's clock was ahead and has been corrected
		}
		for i, r := range all {
			e := entry{Record: r, carried: i > 0 && uint(i) <= o.Carried}
			id := identity{r.Kind, r.Name, r.Time.UnixMilli(), manifest.Sum(r.Data)}
			if e.carried && met[id] {
				continue
			}
			met[id] = true
			var err error
			if k, err = w.applyRecord(k, r, id.sum); err != nil {
				w.fault("the record at %s failed verification: %v", stamp(r.Time, at), err)
				continue
			}
			if !e.carried {
				if r.Time.Before(latest.Add(-clockSlack)) {
					w.fault("the recorder's clock was set back from %s to %s", stamp(latest, at), stamp(r.Time, at))
				}
				latest = r.Time
			}
			if e.verifiedState = k; len(w.after) > 0 || !e.carried && r.Time.After(at) {
				w.after = append(w.after, e)
			} else {
				w.before = append(w.before, e)
			}
		}
	}
	return w
}

// maxFaults limits the problems that are listed for one recorder.
const maxFaults = 5

func (w *recorderLog) fault(format string, args ...any) {
	if len(w.faults) < maxFaults {
		w.faults = append(w.faults, fmt.Sprintf(format, args...))
	} else if len(w.faults) == maxFaults {
		w.faults = append(w.faults, "more problems were found, but are not listed")
	}
}

// applyRecord verifies r and returns the state after it.
func (w *recorderLog) applyRecord(was *verifiedState, r audit.Record, sum manifest.Digest) (*verifiedState, error) {
	k := *was
	var err error
	switch r.Kind {
	case audit.Release, audit.Builder:
		w.byDigest[sum] = r.Data
		return was, nil
	case audit.Trust:
		var set *trust.Set
		set, err = w.open(r.Data)
		k.sets = append(slices.Clip(k.sets), set)
	case audit.Roster:
		k.formerly, err = verifyWithHistory(k.sets, func(roles order.Roles) error {
			roster, e, err := member.OpenRoster(r.Data, w.swarm.name, roles.Roster)
			if err == nil {
				k.roster, k.rosterRef = roster, e.Digest()
			}
			return err
		})
	case audit.Genesis:
		_, err = verifyWithHistory(k.sets, func(roles order.Roles) error {
			g, e, err := order.OpenGenesis(r.Data, w.swarm.name, roles.Genesis)
			if err == nil {
				w.ledger = order.NewLedger(g, e)
				k.genesis, k.order = g, w.ledger.Newest()
			}
			return err
		})
	case audit.Seats, audit.Order:
		if err = w.accept(r.Data); err == nil {
			k.order = w.ledger.Newest()
		}
	case audit.Halt:
		_, err = verifyWithHistory(k.sets, func(roles order.Roles) (err error) {
			k.halt, err = halt.Open(r.Data, w.swarm.name, roles)
			return err
		})
		if err == nil {
			k.haltAt = r.Time
			_, k.haltBy, err = w.signedBy(k.sets, r.Data, envelope.Halt, envelope.SwarmScope(w.swarm.name), func(roles order.Roles) envelope.Keys {
				if k.halt.Halted {
					return roles.Estop
				}
				return roles.EstopClear
			})
		}
	default:
		return was, nil
	}
	if err != nil {
		return was, err
	}
	if o := k.order.Order; o != nil {
		for _, v := range o.Electorate.Voters {
			w.voters[v.Key] = true
		}
	}
	return &k, nil
}

func (w *recorderLog) accept(data []byte) error {
	var p join.Proof
	if err := canonical.Decode(data, 2*(order.MaxBytes+order.MaxCertificateBytes), &p); err != nil {
		return err
	}
	o, err := order.Decode(p.Order)
	c, bad := order.DecodeCertificate(p.Certificate)
	if err = errors.Join(err, bad); err != nil {
		return err
	}
	if w.ledger == nil {
		return errors.New("the decision has no preceding bootstrap record")
	}
	if err := w.ledger.Accept(order.Proven{Order: o, Certificate: c}); !errors.Is(err, order.ErrOld) {
		return err
	}
	return nil
}

// stateAtTime returns the state at the queried time, or nil if the log starts later.
func (w *recorderLog) stateAtTime() *verifiedState {
	if len(w.before) == 0 || w.before[len(w.before)-1].roster == nil {
		return nil
	}
	return w.before[len(w.before)-1].verifiedState
}

// wasRecording reports whether the member was writing its audit log at the given time. As proof,
// the log must contain a later record. It must also show no restart or dropped record between the
// given time and that later record.
func (w *recorderLog) wasRecording(at time.Time) bool {
	if w.stateAtTime() == nil {
		return false
	}
	if len(w.after) == 0 {
		return !w.lastWritten().Before(at)
	}
	next := w.after[0].Kind
	return next != audit.Started && next != audit.Missed && next != audit.Opened
}

// lastWritten returns the time of the last record before the queried time.
func (w *recorderLog) lastWritten() time.Time {
	for _, e := range slices.Backward(w.before) {
		if !e.carried {
			return e.Time
		}
	}
	return time.Time{}
}
