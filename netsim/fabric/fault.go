package fabric

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A Fault describes a network failure as plain data. It is one of the types below. A fault is
// active from Apply until it is lifted, and several faults may overlap. On a multi-hop path, a
// fault affects each hop that it covers. If it covers only the two endpoints, it affects the path
// once.
type Fault interface {
	fmt.Stringer
	check() error
	// cover returns a predicate that reports whether the fault covers a directed pair of host
	// indexes.
	cover(n *Net) (func(from, to int) bool, error)
	// cuts reports whether the fault blocks all traffic, so that a mesh routes around it.
	cuts() bool
	// affect applies the fault to one covered hop of p. a is the fault's active instance.
	affect(p *path, a *activeFault)
}

// Links selects directed links by the names of their endpoints. An empty list matches every host,
// so the zero value selects all links.
type Links struct {
	From, To []string
	Both     bool // also select the reverse direction
}

func (l Links) String() string {
	arrow := "->"
	if l.Both {
		arrow = "<->"
	}
	return hostNames(l.From) + arrow + hostNames(l.To)
}

func hostNames(names []string) string {
	if len(names) == 0 {
		return "*"
	}
	return strings.Join(names, ",")
}

func (l Links) cover(n *Net) (func(from, to int) bool, error) {
	a, err := n.set(l.From)
	if err != nil {
		return nil, err
	}
	b, err := n.set(l.To)
	if err != nil {
		return nil, err
	}
	return func(from, to int) bool {
		return from != to && (a.has(from) && b.has(to) || l.Both && a.has(to) && b.has(from))
	}, nil
}

// A hostSet is a sorted list of host indexes. A nil set contains all hosts.
type hostSet []int

func (s hostSet) has(i int) bool {
	if s == nil {
		return true
	}
	_, ok := slices.BinarySearch(s, i)
	return ok
}

func (n *Net) set(names []string) (hostSet, error) {
	if len(names) == 0 {
		return nil, nil
	}
	var out hostSet
	for _, name := range names {
		h := n.named[name]
		if h == nil {
			return nil, fmt.Errorf("fabric: unknown host %q", name)
		}
		out = append(out, h.index)
	}
	slices.Sort(out)
	return out, nil
}

// Partition splits the hosts into groups that cannot reach each other. The hosts that are in no
// group form an additional group.
type Partition struct {
	Groups [][]string
	// OneWay blocks only the traffic that leaves the first group.
	OneWay bool
}

func (f Partition) String() string {
	groups := lists.Map(f.Groups, func(g []string) string { return strings.Join(g, ",") })
	if f.OneWay {
		return "partition one-way " + strings.Join(groups, " | ")
	}
	return "partition " + strings.Join(groups, " | ")
}

func (f Partition) check() error {
	if len(f.Groups) == 0 || slices.ContainsFunc(f.Groups, func(g []string) bool { return len(g) == 0 }) {
		return errors.New("fabric: a partition needs groups, each with at least one host")
	}
	return nil
}

func (f Partition) cover(n *Net) (func(from, to int) bool, error) {
	group := map[int]int{} // 1-based; 0 is the group of the remaining hosts
	for i, names := range f.Groups {
		s, err := n.set(names)
		if err != nil {
			return nil, err
		}
		for _, h := range s {
			if group[h] != 0 {
				return nil, fmt.Errorf("fabric: host %q is in two groups", n.hosts[h].name)
			}
			group[h] = i + 1
		}
	}
	return func(from, to int) bool {
		return group[from] != group[to] && (!f.OneWay || group[from] == 1)
	}, nil
}

func (Partition) cuts() bool                     { return true }
func (Partition) affect(p *path, _ *activeFault) { p.refuse(Blocked) }

// Clog holds all traffic on its links, and releases it when the fault is lifted.
type Clog struct{ On Links }

func (f Clog) String() string                                { return "clog " + f.On.String() }
func (f Clog) check() error                                  { return nil }
func (f Clog) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (Clog) cuts() bool                                      { return false }
func (Clog) affect(p *path, a *activeFault)                  { p.clog = a }

// Loss drops the fraction Share of the packets. Burst adds correlated losses.
type Loss struct {
	On    Links
	Share float64
	Burst Burst
}

func (f Loss) String() string {
	s := fmt.Sprintf("loss %s %g", f.On, f.Share)
	if f.Burst != (Burst{}) {
		s += fmt.Sprintf(" burst %g/%g/%g", f.Burst.Begin, f.Burst.End, f.Burst.Share)
	}
	return s
}

func (f Loss) check() error                                  { return errors.Join(checkShare(f.Share), f.Burst.validate()) }
func (f Loss) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Loss) cuts() bool                                    { return false }
func (f Loss) affect(p *path, a *activeFault) {
	p.losses = append(p.losses, probability{a.drawKey(p), f.Share})
	if f.Burst.Begin > 0 {
		p.bursts = append(p.bursts, burst{a.drawKey(p), f.Burst})
	}
}

// Bandwidth multiplies the rate of its links by Factor.
type Bandwidth struct {
	On     Links
	Factor float64 // must be positive; 0.1 leaves a tenth of the rate
}

func (f Bandwidth) String() string                                { return fmt.Sprintf("bandwidth %s x%g", f.On, f.Factor) }
func (f Bandwidth) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Bandwidth) cuts() bool                                    { return false }
func (f Bandwidth) affect(p *path, _ *activeFault) {
	for i := range p.slow {
		if p.hop < 0 || p.hop == i {
			p.slow[i] /= f.Factor
		}
	}
}
func (f Bandwidth) check() error {
	if !(f.Factor >= 1e-6 && f.Factor <= 1e6) {
		return fmt.Errorf("fabric: invalid bandwidth factor %g", f.Factor)
	}
	return nil
}

// Delay increases the latency by Add, plus a random delay whose mean is Jitter.
type Delay struct {
	On          Links
	Add, Jitter time.Duration
}

func (f Delay) String() string                                { return fmt.Sprintf("delay %s +%v ~%v", f.On, f.Add, f.Jitter) }
func (f Delay) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Delay) cuts() bool                                    { return false }
func (f Delay) affect(p *path, a *activeFault) {
	p.latency += f.Add
	if f.Jitter > 0 {
		p.jitter = append(p.jitter, jitter{a.drawKey(p), f.Jitter})
	}
}
func (f Delay) check() error { return checkTimes(f.Add, f.Jitter) }

// Duplicate delivers the fraction Share of the packets twice.
type Duplicate struct {
	On    Links
	Share float64
}

func (f Duplicate) String() string                                { return fmt.Sprintf("duplicate %s %g", f.On, f.Share) }
func (f Duplicate) check() error                                  { return checkShare(f.Share) }
func (f Duplicate) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Duplicate) cuts() bool                                    { return false }
func (f Duplicate) affect(p *path, a *activeFault) {
	p.copies = append(p.copies, probability{a.drawKey(p), f.Share})
}

// Reorder delays the fraction Share of the packets by By, so that later packets overtake them.
type Reorder struct {
	On    Links
	Share float64
	By    time.Duration
}

func (f Reorder) String() string                                { return fmt.Sprintf("reorder %s %g by %v", f.On, f.Share, f.By) }
func (f Reorder) check() error                                  { return errors.Join(checkShare(f.Share), checkTimes(f.By)) }
func (f Reorder) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Reorder) cuts() bool                                    { return false }
func (f Reorder) affect(p *path, a *activeFault) {
	p.late = append(p.late, late{probability{a.drawKey(p), f.Share}, f.By})
}

// Corrupt flips one bit in the fraction Share of the packets. Datagrams are delivered with the
// flipped bit. Streams detect the error and retransmit.
type Corrupt struct {
	On    Links
	Share float64
}

func (f Corrupt) String() string                                { return fmt.Sprintf("corrupt %s %g", f.On, f.Share) }
func (f Corrupt) check() error                                  { return checkShare(f.Share) }
func (f Corrupt) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f Corrupt) cuts() bool                                    { return false }
func (f Corrupt) affect(p *path, a *activeFault) {
	p.flips = append(p.flips, probability{a.drawKey(p), f.Share})
}

// MTU drops IP packets larger than Bytes. Streams reduce their packet size to fit.
type MTU struct {
	On    Links
	Bytes int
}

func (f MTU) String() string                                { return fmt.Sprintf("mtu %s %d", f.On, f.Bytes) }
func (f MTU) cover(n *Net) (func(from, to int) bool, error) { return f.On.cover(n) }
func (f MTU) cuts() bool                                    { return false }
func (f MTU) affect(p *path, _ *activeFault)                { p.mtu = min(p.mtu, f.Bytes) }
func (f MTU) check() error {
	if f.Bytes < minMTU {
		return fmt.Errorf("fabric: the MTU must be at least %d bytes (RFC 791), got %d", minMTU, f.Bytes)
	}
	return nil
}

func checkShare(v float64) error {
	if !isShare(v) {
		return fmt.Errorf("fabric: invalid probability %v: expected 0 to 1", v)
	}
	return nil
}

func checkTimes(all ...time.Duration) error {
	for _, d := range all {
		if d < 0 {
			return fmt.Errorf("fabric: invalid duration %v: must not be negative", d)
		}
	}
	return nil
}

// An activeFault is a fault that is currently applied to the network.
type activeFault struct {
	fault  Fault
	covers func(from, to int) bool
	key    uint64 // seeds the fault's random draws; derived from its description, not its start time

	packets []*packet     // held by a Clog, in order
	bytes   int           // total size of packets
	streams []*halfStream // held by a Clog, in order
}

// maxClogBytes limits the total size of the packets that a Clog holds. Further packets are dropped.
const maxClogBytes = 16 << 20

// drawKey returns a new random key for the effect of fault a on path p. Each affected hop gets its
// own key, and the keys do not depend on other faults.
func (a *activeFault) drawKey(p *path) uint64 {
	p.affected++
	return mix(a.key ^ p.affected<<48)
}

// Apply injects a fault into the network and returns the function lift, which removes the fault.
// Further calls of lift have no effect. Apply returns an error if the fault is invalid or names an
// unknown host.
func (n *Net) Apply(f Fault) (lift func(), err error) {
	if f == nil {
		return nil, fmt.Errorf("fabric: no fault")
	}
	if err := f.check(); err != nil {
		return nil, fmt.Errorf("apply %v: %w", f, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	covers, err := f.cover(n)
	if err != nil {
		return nil, fmt.Errorf("apply %v: %w", f, err)
	}
	text := fnv.New64a()
	_, _ = text.Write([]byte(f.String())) // never fails
	a := &activeFault{fault: f, covers: covers, key: mix(text.Sum64())}
	for slices.ContainsFunc(n.faults, func(o *activeFault) bool { return o.key == a.key }) {
		a.key = mix(a.key) // identical faults must draw independently
	}
	n.faults = append(n.faults, a)
	n.invalidatePaths()
	return func() { n.lift(a) }, nil
}

// lift removes the fault and releases the packets and streams that it held.
func (n *Net) lift(a *activeFault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.Index(n.faults, a)
	if i < 0 {
		return
	}
	n.faults = slices.Delete(n.faults, i, i+1)
	n.invalidatePaths()
	if n.ended {
		return
	}
	now := n.now()
	for _, p := range a.packets {
		if p.boot == p.link.from.boot {
			p.link.from.queue(now, p)
		}
	}
	for _, s := range a.streams {
		s.clogged = false
		s.trySend(now)
	}
	a.packets, a.streams = nil, nil
}

// hold queues p until the fault is lifted. It reports false if the queue is full.
func (a *activeFault) hold(p *packet) bool {
	if a.bytes += len(p.data); a.bytes > maxClogBytes {
		a.bytes -= len(p.data)
		return false
	}
	a.packets = append(a.packets, p)
	return true
}

// Faults returns the active faults, oldest first.
func (n *Net) Faults() []Fault {
	n.mu.Lock()
	defer n.mu.Unlock()
	return lists.Map(n.faults, func(a *activeFault) Fault { return a.fault })
}
