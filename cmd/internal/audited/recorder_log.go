package audited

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

// clockSlack is how far a recorder's times may go back without a word: records of one batch are not sorted.
const clockSlack = time.Minute

// known is what a recorder had verified at one record, verified again.
type known struct {
	sets      []*trust.Set // oldest first
	roster    *member.Roster
	rosterRef manifest.Digest
	formerly  bool // the roster is signed by keys that no longer counted
	genesis   *order.Genesis
	order     order.Proven
	halt      *halt.Token
	haltBy    []Signer
	haltAt    time.Time
}

// An entry is a record, with what was known after it.
type entry struct {
	audit.Record
	*known
	carried bool
}

// A witness is the segments of one recorder.
type witness struct {
	*swarm
	key   envelope.Key
	name  string
	parts []*Part

	begins, opened time.Time // of its first segment here, and of the one that covers the time
	before, after  []entry   // the time that is asked for; nothing is before it if the audit begins later
	seated         map[envelope.Key]bool
	faults         []string

	ledger *order.Ledger
}

// read goes through a recorder's segments. What does not hold is left out, and named among the faults.
func (s *swarm) read(key envelope.Key, parts []*Part, at time.Time) *witness {
	w := &witness{swarm: s, key: key, parts: parts, seated: map[envelope.Key]bool{}}
	slices.SortFunc(parts, func(a, b *Part) int { return cmp.Compare(a.Head.Segment, b.Head.Segment) })
	type identity struct {
		kind audit.Kind
		name string
		at   int64
		sum  manifest.Digest
	}
	met, k := map[identity]bool{}, &known{}
	var last manifest.Digest
	var number uint64
	var latest time.Time
	for _, p := range parts {
		all, end, unreadable := audit.Parse(p.Data)
		var o audit.Opening
		if len(all) == 0 || all[0].Kind != audit.Opened || canonical.DecodeFormat(all[0].Data, audit.MaxOpeningBytes, "audit", audit.Format, &o) != nil ||
			o.Root != s.trust.Root() || o.Number != p.Head.Segment {
			w.fault("segment %d is damaged, of another swarm, or of a newer Starling", p.Head.Segment)
			continue
		}
		if number != 0 && o.Number == number+1 && o.Previous != last {
			w.fault("segment %d does not go on where segment %d ends: records were removed or damaged", o.Number, number)
		}
		if unreadable > 0 {
			w.fault("%d bytes after %s cannot be read: it lost its power while writing, or they are damaged", unreadable, stamp(all[len(all)-1].Time, at))
		}
		if number == 0 {
			w.begins = all[0].Time
		}
		if last, number = end, o.Number; !all[0].Time.After(at) {
			w.opened = all[0].Time
			w.before, w.after = append(w.before, w.after...), nil // its clock was ahead, and has been set right
		}
		for i, r := range all {
			e := entry{Record: r, carried: i > 0 && uint(i) <= o.Carried}
			id := identity{r.Kind, r.Name, r.Time.UnixMilli(), manifest.Sum(r.Data)}
			if e.carried && met[id] {
				continue
			}
			met[id] = true
			var err error
			if k, err = w.learn(k, r, id.sum); err != nil {
				w.fault("a record of %s is not believed: %v", stamp(r.Time, at), err)
				continue
			}
			if !e.carried {
				if r.Time.Before(latest.Add(-clockSlack)) {
					w.fault("its clock was set back from %s to %s", stamp(latest, at), stamp(r.Time, at))
				}
				latest = r.Time
			}
			if e.known = k; len(w.after) > 0 || !e.carried && r.Time.After(at) {
				w.after = append(w.after, e)
			} else {
				w.before = append(w.before, e)
			}
		}
	}
	return w
}

// maxFaults bounds what is said of one recorder.
const maxFaults = 5

func (w *witness) fault(format string, args ...any) {
	if len(w.faults) < maxFaults {
		w.faults = append(w.faults, fmt.Sprintf(format, args...))
	} else if len(w.faults) == maxFaults {
		w.faults = append(w.faults, "it has more such faults")
	}
}

// learn returns what is known after a record.
func (w *witness) learn(was *known, r audit.Record, sum manifest.Digest) (*known, error) {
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
		k.formerly, err = signed(k.sets, func(roles order.Roles) error {
			roster, e, err := member.OpenRoster(r.Data, w.swarm.name, roles.Roster)
			if err == nil {
				k.roster, k.rosterRef = roster, e.Digest()
			}
			return err
		})
	case audit.Genesis:
		_, err = signed(k.sets, func(roles order.Roles) error {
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
		_, err = signed(k.sets, func(roles order.Roles) (err error) {
			k.halt, err = halt.Open(r.Data, w.swarm.name, roles)
			return err
		})
		if err == nil {
			k.haltAt = r.Time
			_, k.haltBy, err = signedBy(k.sets, r.Data, envelope.Halt, envelope.SwarmScope(w.swarm.name), func(roles order.Roles) envelope.Keys {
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
			w.seated[v.Key] = true
		}
	}
	return &k, nil
}

func (w *witness) accept(data []byte) error {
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
		return errors.New("a decision without the start of the swarm")
	}
	if err := w.ledger.Accept(order.Proven{Order: o, Certificate: c}); !errors.Is(err, order.ErrOld) {
		return err
	}
	return nil
}

// then is what it knew at the time; nil if its audit begins later.
func (w *witness) then() *known {
	if len(w.before) == 0 || w.before[len(w.before)-1].roster == nil {
		return nil
	}
	return w.before[len(w.before)-1].known
}

// listening reports whether it recorded at the time: it wrote something afterwards, without having started
// anew or missed anything in between.
func (w *witness) listening(at time.Time) bool {
	if w.then() == nil {
		return false
	}
	if len(w.after) == 0 {
		return !w.lastWritten().Before(at)
	}
	next := w.after[0].Kind
	return next != audit.Started && next != audit.Missed && next != audit.Opened
}

// lastWritten is when it last wrote before the time.
func (w *witness) lastWritten() time.Time {
	for _, e := range slices.Backward(w.before) {
		if !e.carried {
			return e.Time
		}
	}
	return time.Time{}
}
